import { Server } from 'node:net'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { Redis } from 'ioredis'
import { RedisStore } from 'rate-limit-redis'

const redis = new Redis(process.env.REDIS_URL)
const limitOf = (prefix, limit, windowMs) =>
  rateLimit({
    limit,
    windowMs,
    keyGenerator: (request) => request.get('x-api-key'),
    store: new RedisStore({ prefix, sendCommand: (...words) => redis.call(...words) }),
  })

let isStopping = false
const app = express()
app.use((_request, response, next) => {
  if (isStopping) response.set('Connection', 'close')
  next()
})
app.use(limitOf('rate:', 100, 60_000), limitOf('quota:', 1000, 30 * 86_400_000))
app.get('/', (_request, response) => response.send('hello'))
const server = app.listen(process.env.PORT ?? 3000)

function stop() {
  isStopping = true
  // server.close() would also cut off connections whose request is on its way.
  Server.prototype.close.call(server, () => redis.quit().then(() => process.exit()))
  setTimeout(() => server.closeIdleConnections(), 500)
}
process.on('SIGTERM', stop).on('SIGINT', stop)
