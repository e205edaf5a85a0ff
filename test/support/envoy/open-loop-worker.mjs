// The thread of open-loop.ts: plain JavaScript, because a worker thread starts from a file.

import { setTimeout as after } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { Pool } from 'undici'

const TURN_MS = 5
/** After a stall of the machine, at most so many of the delayed requests are sent at once. */
const BURST_MAX = 5

const { url, users, requestsPerS } = workerData
const pool = new Pool(url)
let log = []
let turn = 0
/** One clock for all threads. */
const now = () => performance.timeOrigin + performance.now()

async function request() {
  const user = users[turn++ % users.length]
  const sentMs = now()
  const options = { method: 'GET', path: '/', headers: { 'x-user': user } }
  const { statusCode: status, headers, body } = await pool.request(options)
  await body.dump()
  const isDecided = headers['x-ratelimit-limit'] !== undefined
  const decision = headers['x-decision']
  log.push({ user, sentMs, doneMs: now(), status, cost: 1, isDecided, decision })
}

parentPort.on('message', () => {
  parentPort.postMessage(log)
  log = []
})
const startMs = now()
for (let sent = 0; ; await after(TURN_MS)) {
  const due = ((now() - startMs) / 1_000) * requestsPerS
  sent = Math.max(sent, due - BURST_MAX)
  for (; sent < due; sent++) void request()
}
