import express from 'express'
import { Redis } from 'ioredis'
import { RateLimiterRedis, RateLimiterUnion } from 'rate-limiter-flexible'

const storeClient = new Redis(process.env.REDIS_URL)
const limiter = new RateLimiterUnion(
  new RateLimiterRedis({ storeClient, keyPrefix: 'rate', points: 100, duration: 60 }),
  new RateLimiterRedis({ storeClient, keyPrefix: 'quota', points: 1000, duration: 30 * 86_400 }),
)

let isStopping = false
const app = express()
app.use((_request, response, next) => {
  if (isStopping) response.set('Connection', 'close')
  next()
})
app.use((request, response, next) => {
  limiter.consume(request.get('x-api-key')).then(
    () => next(),
    () => response.sendStatus(429),
  )
})
app.get('/', (_request, response) => response.send('hello'))
const server = app.listen(process.env.PORT ?? 3000)

function stop() {
  isStopping = true
  setTimeout(() => server.close(() => storeClient.quit().then(() => process.exit())), 250)
}
process.on('SIGTERM', stop).on('SIGINT', stop)
