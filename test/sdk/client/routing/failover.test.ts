import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import type { Client } from '../../../../src/sdk/client/index.ts'
import { CIRCUIT_FAILURES } from '../../../../src/sdk/client/routing/circuit-breaker.ts'
import type { Script } from '../../../support/http/scripted-server.ts'
import {
  openClient,
  serveHttp,
  startScripted,
  startServers,
} from '../../../support/http/test-servers.ts'
import { usePatientTimers } from '../../../support/patient-clock.ts'
import { CHECK, DEADLINE_MS, DECISION } from '../sample-check.ts'

/** Nothing listens there, so the connection fails at once. */
const NO_SERVER = `unix:${join(tmpdir(), 'weir-test-no-such-folder', 'weir.sock')}`
const decide: Script = () => ({ status: 200, body: DECISION })
const drain: Script = () => ({ status: 503, body: { code: 'draining', detail: 'Leaving.' } })

beforeEach(usePatientTimers)

describe('if a node fails, the next one answers', () => {
  test.each<[string, Script]>([
    ['the connection breaks', () => 'reset'],
    ['it shuts down', drain],
    ['it has a defect', () => ({ status: 500, body: { code: 'internal', detail: 'A bug.' } })],
    ['it lacks the rule', () => ({ status: 503, body: { code: 'rule_not_loaded' } })],
    ['it is not a node', () => ({ status: 200, body: '<h1>Welcome</h1>' })],
  ])('%s', async (_, script) => {
    const [failing, healthy] = [await startScripted(script), await startScripted(decide)]
    const answer = await openClient([failing.url, healthy.url]).check(CHECK)
    expect(answer).toMatchObject({ reason: 'under_limit' })
    expect(failing.asked).toEqual([CHECK])
    expect(healthy.asked).toEqual([CHECK])
  })

  test('nothing listens at its address', async () => {
    const healthy = await startScripted(decide)
    const startMs = performance.now()
    const asking = openClient([NO_SERVER, healthy.url])
    expect(await asking.check(CHECK)).toMatchObject({ reason: 'under_limit' })
    expect(performance.now() - startMs).toBeLessThan(2_000)
  })

  test('it does not respond: no check loses its answer, and soon none waits', async () => {
    const [silent, healthy] = [await startScripted(() => 'silence'), await startScripted(decide)]
    const asking = openClient([silent.url, healthy.url], { deadlineMs: DEADLINE_MS })
    for (let checks = 0; checks < 4 * CIRCUIT_FAILURES; checks++) {
      expect(await asking.check(CHECK)).toMatchObject({ reason: 'under_limit' })
    }
    expect(silent.asked.length).toBeLessThanOrEqual(CIRCUIT_FAILURES + 1)
  })
})

test('onFailure answers if all nodes fail, and later without asking them', async () => {
  const asking = openClient([NO_SERVER, NO_SERVER], { onFailure: 'closed' })
  const codes: unknown[] = []
  for (let checks = 0; checks <= CIRCUIT_FAILURES; checks++) {
    const { allowed, failure } = await asking.check(CHECK)
    expect(allowed).toBe(false)
    codes.push(failure?.code)
  }
  expect(codes).toEqual([...Array(CIRCUIT_FAILURES).fill('unreachable'), 'circuit_open'])
})

test('an error of the caller is not sent to another node', async () => {
  const body = { code: 'invalid_cost', detail: 'the cost is too high' }
  const wrong = await startScripted(() => ({ status: 400, body }))
  const other = await startScripted(decide)
  await expect(openClient([wrong.url, other.url]).check(CHECK)).rejects.toThrow('invalid_cost')
  expect(other.asked).toEqual([])
})

test('a key that is not a text is an error of the caller, also with several nodes', async () => {
  const { url } = await startServers()
  const check = { rule: 'per-user' } as unknown as typeof CHECK
  await expect(openClient([url, url]).check(check)).rejects.toThrow('invalid_request')
})

test('a slow response is accepted after the next node was asked', async () => {
  let respond = (): unknown => undefined
  const slowUrl = await serveHttp((request, response) => {
    request.resume()
    respond = () => response.end(JSON.stringify(DECISION))
  })
  const silent = await startScripted(() => {
    respond()
    return 'silence'
  })
  const answer = await openClient([slowUrl, silent.url], { deadlineMs: 1_000 }).check(CHECK)
  expect(answer).toMatchObject({ reason: 'under_limit' })
  expect(silent.asked).toEqual([CHECK])
})

test('after a silent node, the last one has to answer well before the deadline', async () => {
  const silent = await startScripted(() => 'silence')
  const timeoutsMs: number[] = []
  const url = await serveHttp((request, response) => {
    timeoutsMs.push(Number(request.resume().headers['weir-timeout-ms']))
    response.end(JSON.stringify(DECISION))
  })
  await openClient([silent.url, url], { deadlineMs: 400 }).check(CHECK)
  await openClient([NO_SERVER, url], { deadlineMs: 400 }).check(CHECK)
  expect(timeoutsMs[0]).toBeLessThanOrEqual(100)
  expect(timeoutsMs[1]).toBeGreaterThan(300)
})

describe('a request that would count twice', () => {
  const calls: [string, (asking: Client) => Promise<unknown>][] = [
    ['reserve', (asking) => asking.reserve(CHECK)],
    ['refund', (asking) => asking.refund(CHECK)],
    ['penalty', (asking) => asking.penalty(CHECK)],
  ]

  test.each(calls)('%s is not repeated if a node may have executed it', async (_, call) => {
    const other = await startScripted(decide)
    for (const script of [() => 'silence', () => 'reset'] satisfies Script[]) {
      const failing = await startScripted(script)
      const answer = await call(openClient([failing.url, other.url], { deadlineMs: DEADLINE_MS }))
      expect(answer).toMatchObject({ failure: { code: expect.any(String) } })
    }
    expect(other.asked).toEqual([])
  })

  test.each(calls)('%s is repeated if no node has executed it', async (_, call) => {
    const [leaving, other] = [await startScripted(drain), await startScripted(decide)]
    expect(await call(openClient([leaving.url, other.url]))).toMatchObject(DECISION)
    expect(await call(openClient([NO_SERVER, other.url]))).toMatchObject(DECISION)
    expect(other.asked).toEqual([CHECK, CHECK])
  })

  test('settle is always repeated, because only the first settlement counts', async () => {
    const [silent, other] = [await startScripted(() => 'silence'), await startScripted(decide)]
    const settlement = { reservation: 'r', cost: 1 }
    const asking = openClient([silent.url, other.url], { deadlineMs: DEADLINE_MS })
    expect(await asking.settle(settlement)).toMatchObject(DECISION)
    expect(other.asked).toEqual([settlement])
  })
})
