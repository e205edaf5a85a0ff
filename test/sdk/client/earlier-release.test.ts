import { expect, test } from 'vitest'
import type { ScriptedReply } from '../../support/http/scripted-server.ts'
import { openClient, startScripted, startServers } from '../../support/http/test-servers.ts'
import { CHECK } from './sample-check.ts'

/** How a node of release 0.3.0 rejects a field that it does not know. */
function unknownField(pointer: string): ScriptedReply {
  const errors = [{ in: 'body', pointer, detail: 'unknown property: remove it' }]
  return { status: 400, body: { code: 'invalid_request', detail: 'body: is not valid', errors } }
}

const ALLOWED = { status: 200, body: { allowed: true, reason: 'under_limit', retryAfterMs: 0 } }
const REFUSED = { status: 200, body: { allowed: false, reason: 'over_limit', retryAfterMs: 5 } }
const TOO_OLD = { name: 'WeirRequestError', code: 'node_too_old' }
const all = [CHECK]

test('`all` and `costs` are errors of the caller, although onFailure is open', async () => {
  const old = await startScripted(() => unknownField('/all'))
  const client = openClient(old.url)
  await expect(client.check({ all })).rejects.toMatchObject(TOO_OLD)
  await expect(client.slot({ all, maxWaitMs: 100 })).rejects.toMatchObject(TOO_OLD)
  await expect(client.reserve({ all, maxWaitMs: 100 })).rejects.toThrow(
    '"all", which needs release',
  )
  old.script = () => unknownField('/checks/1/all')
  await expect(client.checkAll([CHECK, { all }])).rejects.toMatchObject(TOO_OLD)
  old.script = () => unknownField('/costs')
  await expect(client.settle({ reservation: 'x', costs: {} })).rejects.toMatchObject(TOO_OLD)
})

test('`all` goes on to a node that knows it', async () => {
  const old = await startScripted(() => unknownField('/all'))
  const client = openClient([old.url, (await startServers()).url])
  expect(await client.reserve({ all })).toMatchObject({ allowed: true, remaining: 2 })
  expect(old.asked).toHaveLength(1)
})

test('`all` is an error also if the other node is down', async () => {
  const old = await startScripted(() => unknownField('/all'))
  const stopped = await startScripted(() => 'reset')
  const client = openClient([old.url, stopped.url])
  await stopped.stop()
  await expect(client.check({ all })).rejects.toMatchObject(TOO_OLD)
})

test('`all` is a failure if a node before the old one may have counted it', async () => {
  const broken = await startScripted(() => ({ status: 502, body: {} }))
  const old = await startScripted(() => unknownField('/all'))
  const answer = await openClient([broken.url, old.url]).check({ all })
  expect(answer).toMatchObject({ allowed: true, failure: { detail: expect.stringMatching('502') } })
  expect(old.asked).toHaveLength(1)
})

test('a reservation that waits is repeated without maxWaitMs until it is allowed', async () => {
  const replies = [unknownField('/maxWaitMs'), REFUSED]
  const old = await startScripted(() => replies.shift() ?? ALLOWED)
  const waiting = { ...CHECK, maxWaitMs: 60_000 }
  expect(await openClient(old.url).reserve(waiting)).toMatchObject({ reason: 'under_limit' })
  expect(old.asked).toEqual([waiting, CHECK, CHECK])
})

test('a reservation that one node cannot read is settled at the next one', async () => {
  const old = await startScripted(() => ({ status: 400, body: { code: 'invalid_reservation' } }))
  const { url } = await startServers()
  const { reservation } = await openClient(url).reserve({ all })
  const client = openClient([old.url, url])
  expect(await client.settle({ reservation, cost: 0 })).toMatchObject({ again: false })
  expect(old.asked).toHaveLength(1)
  const invalid = client.settle({ reservation: 'x', cost: 0 })
  await expect(invalid).rejects.toMatchObject({ code: 'invalid_reservation' })
})
