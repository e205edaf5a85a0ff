import { once } from 'node:events'
import { request } from 'node:http'
import express from 'express'
import { expect, test } from 'vitest'
import { createGuard } from '../../../src/sdk/fetch/rate-limit.ts'
import { Preflights } from '../../../src/sdk/guard/preflights.ts'
import { rateLimit } from '../../../src/sdk/middleware/express.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { openClient, serveHttp, startServers } from '../../support/http/test-servers.ts'

const PREFLIGHT = {
  method: 'OPTIONS',
  headers: { origin: 'https://app.test', 'access-control-request-method': 'POST' },
}
const CORS = { 'access-control-allow-origin': '*' }
/** The rule allows three requests. */
const COUNTED = [200, 200, 200, 429]

/** All responses have a field of CORS, and the handler takes all methods. */
function startApp(handler: express.RequestHandler): Promise<string> {
  const limit = rateLimit({ node: buildServers().node, rule: 'per-user' })
  const cors: express.RequestHandler = (_request, response, next) => {
    response.set(CORS)
    next()
  }
  return serveHttp(express().use(cors, limit, handler))
}

async function fourStatuses(send: () => Promise<Response>): Promise<number[]> {
  const statuses: number[] = []
  for (let sent = 0; sent < 4; sent++) statuses.push((await send()).status)
  return statuses
}

test.each([
  ['', [200, 200, 200, 200]],
  ['work', COUNTED],
])('preflights with the content %j and no type get %j', async (content, expected) => {
  const url = await startApp((_request, response) => void response.end(content))
  expect(await fourStatuses(() => fetch(url, PREFLIGHT))).toEqual(expected)
})

test('weir/fetch counts preflights that get content without a type', async () => {
  const client = openClient((await startServers()).url)
  const guard = createGuard({ client, rule: 'per-user', key: () => 'a' })
  const handler = () => new Response(new Uint8Array(4), { headers: CORS })
  const send = () => guard(new Request('http://app.test/', PREFLIGHT), handler)
  expect(await fourStatuses(send)).toEqual(COUNTED)
})

test('preflights count if their client leaves before a handler sends content', async () => {
  let leave = (): unknown => undefined
  const url = await startApp((_request, response) => {
    response.once('close', () => setImmediate(() => response.json('work')))
    leave()
  })
  const statuses: unknown[] = []
  for (let sent = 0; sent < 4; sent++) {
    const call = request(url, { ...PREFLIGHT, agent: false }).end()
    leave = () => call.destroy()
    const [response] = await once(call, 'response').catch(() => [])
    statuses.push(response?.resume().statusCode)
  }
  expect(statuses).toEqual([undefined, undefined, undefined, 429])
})

test('a preflight with a long key is checked, so that the key is not kept', async () => {
  const step = { rule: 'per-user', key: 'k'.repeat(16_000) }
  expect(await new Preflights().admit(step, () => undefined)).toBeUndefined()
})
