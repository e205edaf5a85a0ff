import { describe, expect, test } from 'vitest'
import type { Calendar } from '../../../crdt/calendar.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { calendarNamed } from '../../../src/rules/values/calendar.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { settledCluster, VirtualCluster } from '../../support/core/virtual-cluster.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
const KEYS = Array.from({ length: 20 }, (_, index) => `key-${index}`)
const LIMIT = 10

const per = (periodMs: number) => ({ rate: { count: LIMIT, periodMs }, burst: LIMIT })
const rulesOf = (...limits: Rule['limits']): Rule[] => [{ name: 'demo', limits }]

/** Asks until each key is refused. Returns the most that one key has got. */
function mostAdmitted(cluster: VirtualCluster, id: NodeId): number {
  const admitted = KEYS.map((key) => {
    let tokens = 0
    while (tokens < 3 * LIMIT && cluster.check(id, { key }).allowed) tokens += 1
    return tokens
  })
  return Math.max(...admitted)
}

const calendar = calendarNamed('month UTC') as Calendar
const MONTHLY = { ...per(30 * DAY_MS), algorithm: { type: 'calendar-window', calendar } } as const
const SLIDING = { algorithm: { type: 'sliding-window' } } as const
const END_OF_MONTH_MS = Date.UTC(2027, 1)

const ENDS = {
  leaves: (cluster: VirtualCluster) => cluster.leave(n3),
  crashes: (cluster: VirtualCluster) => cluster.kill(n3),
}

/** As if n3 had followed its wall clock against all others, like a node of release 0.8.0. */
function jump(cluster: VirtualCluster, byMs: number): void {
  cluster.clockOffsetsMs.set(n3, byMs)
  cluster.node(n3).replica.clockOffsets.onClockJump(byMs)
  cluster.advance(2_000)
}

function useUpAndEnd(cluster: VirtualCluster, end: keyof typeof ENDS): void {
  expect(mostAdmitted(cluster, n1)).toBe(LIMIT)
  cluster.advance(600)
  ENDS[end](cluster)
  cluster.advance(500)
}

describe.each(['leaves', 'crashes'] as const)('used-up keys stay so if a member %s', (end) => {
  test.each([
    ['30 s', 30_000, 3, [per(MINUTE_MS)]],
    ['30 s, in a large cluster', 30_000, 12, [per(MINUTE_MS)]],
    ['4 minutes', 4 * MINUTE_MS, 3, [per(MINUTE_MS)]],
    ['30 s, with a sliding window', 30_000, 3, [{ ...per(MINUTE_MS), ...SLIDING }]],
    ['9 hours', 9 * 60 * MINUTE_MS, 3, [per(DAY_MS)]],
    ['an hour, with a quota', 60 * MINUTE_MS, 3, [{ ...per(1_000), ...SLIDING }, MONTHLY]],
  ])('whose time is ahead by %s', (_, aheadMs, nodes, limits) => {
    const cluster = settledCluster({ nodes, rules: rulesOf(...limits) })
    jump(cluster, aheadMs)
    useUpAndEnd(cluster, end)
    expect(mostAdmitted(cluster, n1)).toBe(0)
  })

  test('whose time is in the next month', () => {
    const cluster = settledCluster({ rules: rulesOf(MONTHLY), startMs: END_OF_MONTH_MS - 20_000 })
    jump(cluster, 30_000)
    useUpAndEnd(cluster, end)
    expect(mostAdmitted(cluster, n1)).toBe(0)
  })

  test.each([
    [30_000, 3],
    [30_000, 2],
    [30_000, 12],
    [-30_000, 3],
    [365 * DAY_MS, 3],
  ])('whose wall clock was set by %i ms, among %i nodes', (byMs, nodes) => {
    const cluster = settledCluster({ nodes, rules: rulesOf(per(MINUTE_MS)), hasWallClocks: true })
    const last = cluster.ids[Math.min(nodes, 3) - 1] as NodeId
    cluster.advance(2_000)
    cluster.clockOffsetsMs.set(last, byMs)
    cluster.advance(12_000)
    expect(Math.abs(cluster.aheadMs(last))).toBeLessThan(100)
    expect(mostAdmitted(cluster, n1)).toBe(LIMIT)
    cluster.advance(600)
    if (end === 'leaves') cluster.leave(last)
    else cluster.kill(last)
    cluster.advance(500)
    expect(mostAdmitted(cluster, n1)).toBe(0)
  })

  test.each([
    [3_000, 3],
    [30_000, 3],
    [30_000, 12],
  ])('that has started with a clock %i ms behind, among %i nodes', (behindMs, nodes) => {
    const cluster = settledCluster({ nodes, rules: rulesOf(per(MINUTE_MS)), hasWallClocks: true })
    cluster.leave(n3)
    cluster.advance(behindMs)
    cluster.clockOffsetsMs.set(n3, -behindMs)
    cluster.start(n3)
    cluster.settle()
    expect(Math.abs(cluster.aheadMs(n3))).toBeLessThan(100)
    useUpAndEnd(cluster, end)
    expect(mostAdmitted(cluster, n1)).toBe(0)
  })
})

test('a joiner gets the counts that a former member has written ahead of time', () => {
  const cluster = settledCluster({ rules: rulesOf(per(MINUTE_MS)) })
  jump(cluster, 30_000)
  useUpAndEnd(cluster, 'crashes')
  cluster.kill(n2)
  cluster.advance(100)
  cluster.start(n2)
  cluster.settle()
  expect(mostAdmitted(cluster, n2)).toBe(0)
})

test('counts of a year ahead block no key', () => {
  const cluster = settledCluster({ rules: rulesOf({ ...per(MINUTE_MS), ...SLIDING }) })
  jump(cluster, 365 * DAY_MS)
  useUpAndEnd(cluster, 'crashes')
  expect(mostAdmitted(cluster, n1)).toBe(LIMIT)
})

test.each([2, 3, 12])('%i nodes follow if most of their wall clocks are set forward', (nodes) => {
  const cluster = settledCluster({ nodes, hasWallClocks: true })
  cluster.advance(2_000)
  for (const id of cluster.ids.slice(0, Math.floor(nodes / 2) + 1))
    cluster.clockOffsetsMs.set(id, DAY_MS)
  cluster.advance(25_000)
  for (const id of cluster.ids) expect(Math.abs(cluster.aheadMs(id) - DAY_MS)).toBeLessThan(100)
})

test('a node that is cut off while it slows down stops at the right time', () => {
  const cluster = settledCluster({ hasWallClocks: true })
  cluster.advance(2_000)
  for (const id of cluster.ids) cluster.clockOffsetsMs.set(id, -3_000)
  cluster.advance(5_000)
  for (const id of [n1, n2]) cluster.network.cut(id, n3)
  cluster.advance(5 * MINUTE_MS)
  expect(Math.abs(cluster.aheadMs(n3) + 3_000)).toBeLessThan(200)
})

describe('a cluster keeps its counts and debts while its nodes are replaced', () => {
  const SEPTEMBER_2039_MS = 2 ** 41
  test.each([
    ['before 7 September 2039', SEPTEMBER_2039_MS - DAY_MS],
    ['across that date', SEPTEMBER_2039_MS - 3_000],
    ['after it', SEPTEMBER_2039_MS + DAY_MS],
    ['in the year 9999', Date.UTC(9999, 0)],
  ])('%s', (_, startMs) => {
    const cluster = new VirtualCluster({ rules: rulesOf(per(DAY_MS)), startMs })
    cluster.settle()
    expect(mostAdmitted(cluster, n1)).toBe(LIMIT)
    for (const id of [n1, n2, n3]) {
      cluster.adjust(id, 'penalise', { key: `debtor of ${id}`, cost: 2 * LIMIT })
      cluster.advance(1_500)
      cluster.kill(id)
      cluster.advance(100)
      cluster.start(id)
      cluster.settle()
    }
    expect(mostAdmitted(cluster, n2)).toBe(0)
    expect(cluster.check(n2, { key: 'debtor of n3' }).retryAfterMs).toBeGreaterThan(DAY_MS)
    expect(cluster.check(n3, { key: 'new' })).toMatchObject({ allowed: true, consistency: 'exact' })
  })
})

test('a node that is refused for its clock repeats the last refusals when it loses its peers', () => {
  const rules = rulesOf(per(DAY_MS)).map((rule): Rule => ({ ...rule, onPartition: 'fair' }))
  const cluster = settledCluster({ nodes: 2, rules })
  cluster.clockOffsetsMs.set(n3, 365 * DAY_MS)
  cluster.start(n3)
  cluster.advance(2_000)
  expect(cluster.node(n3).replica.refusals.isRefused).toBe(true)
  // By its time, the counts in the replies have expired.
  expect(mostAdmitted(cluster, n3)).toBe(LIMIT)
  cluster.network.isolate(n3)
  for (const peer of [n1, n2]) cluster.hangUp(n3, peer)
  // The cached refusals end.
  cluster.advance(1_000)
  expect(mostAdmitted(cluster, n3)).toBe(0)
})
