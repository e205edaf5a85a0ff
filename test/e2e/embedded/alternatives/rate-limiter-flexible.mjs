import { Server } from 'node:net'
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
  // server.close() would also cut off connections whose request is on its way.
  Server.prototype.close.call(server, () => storeClient.quit().then(() => process.exit()))
  setTimeout(() => server.closeIdleConnections(), 500)
}
process.on('SIGTERM', stop).on('SIGINT', stop)
