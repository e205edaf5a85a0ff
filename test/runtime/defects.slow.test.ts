import { AsyncLocalStorage } from 'node:async_hooks'
import { pino } from 'pino'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { RuleAnswer } from '../../src/rules/evaluation/rule-answer.ts'
import { defineQuery } from '../../src/runtime/cluster/cluster-queries.ts'
import { startTestNode, type TestNode } from '../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { PatientClock } from '../support/patient-clock.ts'
import { metricOf } from '../support/telemetry/metric-values.ts'

// Vitest fails the run if an exception or a rejection reaches the process.

const RULES = [{ name: 'api', limits: [{ rate: '1000/d' }] }]
const PATIENTLY = { timeout: PATIENCE_MS }

function fail(): never {
  throw new Error('planted')
}

async function start(name: string, seeds: readonly string[] = []) {
  const errors: { event: string; err: { message: string } }[] = []
  const log = pino({ level: 'error' }, { write: (line) => errors.push(JSON.parse(line)) })
  const clock = new PatientClock()
  const cluster = { listen: ['127.0.0.1:0'], seeds }
  const node = await startTestNode(
    { name, rules: RULES, log, clock, cluster },
    { survivesDefects: true },
  )
  onTestFinished(() => node.close())
  await expect.poll(() => node.readiness().ready, PATIENTLY).toBe(true)
  const { driver, queries } = node.runs.current.runtime
  const countDefects = async () =>
    metricOf(await node.runs.current.metrics.exposition(), 'rate_limiter_internal_errors_total')
  return { node, driver, queries, clock, errors, countDefects }
}

/** `request` has a key of `owner`. */
async function startPair() {
  const owner = await start('owner')
  const asked = await start('asked', owner.node.peerAddresses)
  await expect.poll(() => keyOf('owner', asked.node), PATIENTLY).toBeDefined()
  return { owner, asked, request: { rule: 'api', key: keyOf('owner', asked.node) as string } }
}

function keyOf(owner: string, node: TestNode): string | undefined {
  return Array.from({ length: 100 }, (_, number) => `${number}`).find((key) => {
    const inspection = node.inspect('api', key)
    return 'owners' in inspection && inspection.owners[0] === owner
  })
}

test('a tick that always fails is counted each time, is logged once, and stops no other work', async () => {
  const { owner, asked, request } = await startPair()
  const startMs = performance.now()
  asked.driver.onTick(fail)
  await expect.poll(asked.countDefects, PATIENTLY).toBeGreaterThan(3)
  expect(asked.errors[0]).toMatchObject({ event: 'internal_error', err: { message: 'planted' } })
  expect(asked.errors.length).toBeLessThanOrEqual(1 + (performance.now() - startMs) / 10_000)
  expect(await asked.node.check(request)).toMatchObject({ allowed: true })
  await asked.node.close()
  expect(await owner.node.check(request)).toMatchObject({ remaining: 998 })
})

test('a check whose reply cannot be processed is decided at the asked node', async () => {
  const { asked, request } = await startPair()
  const receive = vi.spyOn(asked.driver.core, 'receive').mockImplementation(fail)
  expect(await asked.node.check(request)).toMatchObject({ allowed: true, decidedBy: 'replica' })
  await expect.poll(asked.countDefects, PATIENTLY).toBeGreaterThan(0)
  receive.mockRestore()
  const decidedBy = async () => ((await asked.node.check(request)) as RuleAnswer).decidedBy
  await expect.poll(decidedBy, PATIENTLY).toBe('owner')
})

test('a check that the core has lost is refused, and does not wait for ever', async () => {
  const { asked, request } = await startPair()
  const drain = vi.spyOn(asked.driver.core, 'drain').mockImplementation(fail)
  const refusal = { allowed: false, reason: 'overloaded', rule: 'api' }
  expect(await asked.node.check(request)).toMatchObject(refusal)
  drain.mockRestore()
  expect(await asked.node.check(request)).toMatchObject({ allowed: true })
})

test('a question of a peer that fails stays without a report', async () => {
  const { owner, asked } = await startPair()
  const isAny = (_: unknown): _ is null => true
  const query = defineQuery({ subject: 'planted', isQuestion: isAny, isReport: isAny })
  owner.queries.answer(query, fail)
  expect(await asked.queries.ask(query, null)).toEqual({ reports: [], missing: ['owner'] })
  await expect.poll(owner.countDefects, PATIENTLY).toBe(1)
})

test('while its clock throws, a node pauses between its attempts, and afterwards it goes on', async () => {
  const { asked, request } = await startPair()
  const startMs = performance.now()
  const nowMs = vi.spyOn(asked.clock, 'nowMs').mockImplementation(fail)
  await expect.poll(() => nowMs.mock.calls.length, PATIENTLY).toBeGreaterThan(20)
  expect(nowMs.mock.calls.length).toBeLessThan(20 + performance.now() - startMs)
  nowMs.mockRestore()
  await new Promise((resolve) => asked.driver.onTick(resolve))
  expect(await asked.node.check(request)).toMatchObject({ allowed: true })
})

test('ticks do not keep the context of the request that has planned one', async () => {
  const { asked, request } = await startPair()
  const requests = new AsyncLocalStorage<string>()
  const contexts: unknown[] = []
  asked.driver.onTick(() => contexts.push(requests.getStore()))
  await requests.run('a request', async () => {
    for (let check = 0; check < 20; check++) await asked.node.check(request)
  })
  const ticks = contexts.length
  await expect.poll(() => contexts.length, PATIENTLY).toBeGreaterThan(ticks + 2)
  expect(contexts).not.toContain('a request')
})
