import { describe, expect, test } from 'vitest'
import {
  idealDecisions,
  metricsOf,
  type RunReport,
} from '../../../../sim/studies/comparison/accuracy-metrics.ts'
import type { Architecture } from '../../../../sim/studies/comparison/architecture.ts'
import {
  centralStoreClosed,
  centralStoreOpen,
  localFullLimit,
  localSplitLimit,
  replicatedStoreLocal,
  replicatedStoreOpen,
} from '../../../../sim/studies/comparison/architectures/central-store.ts'
import { gossipOnly } from '../../../../sim/studies/comparison/architectures/gossip.ts'
import { hierarchical } from '../../../../sim/studies/comparison/architectures/hierarchical.ts'
import { centralStoreWithLeases } from '../../../../sim/studies/comparison/architectures/leases.ts'
import { weirFair, weirShare } from '../../../../sim/studies/comparison/architectures/weir.ts'
import { type Arrival, drawArrivals } from '../../../../sim/studies/comparison/workload.ts'

const N = 5
const [R, B] = [100, 100]
const usual = drawArrivals(1, N)
/** Fifteen times the limit of one key, spread evenly over all servers. */
const flood = Array.from({ length: 55 * 1_500 }, (_, index): Arrival => {
  return { atMs: Math.floor(index / 1.5), node: index % N, key: 'hot', cost: 1 }
})

function compare(architecture: Architecture, arrivals: readonly Arrival[] = usual): RunReport {
  const run = architecture.run({ seed: 1, nodes: N, arrivals })
  return metricsOf(arrivals, idealDecisions(arrivals), run)
}

describe('local buckets', () => {
  test('with the whole limit admit N times the limit in total', () => {
    const { healthy, split } = compare(localFullLimit, flood)
    expect(healthy.admittedOverIdeal).toBeCloseTo(N, 1)
    expect(split.overshoot).toBeGreaterThan((N - 1) * R * 19)
  })

  test('with 1/N never exceed the limit, and refuse wrongly if demand is uneven', () => {
    const even = compare(localSplitLimit, flood).healthy
    expect(even.overshoot).toBe(0)
    expect(even.accuracy).toBeGreaterThan(0.99)
    expect(compare(localSplitLimit).whole.wronglyRefused).toBeGreaterThan(0.05)
  })
})

describe('a central store', () => {
  const open = compare(centralStoreOpen)
  const closed = compare(centralStoreClosed)

  test('is exact while it responds, and needs one round trip per check', () => {
    expect(open.healthy.accuracy).toBeGreaterThan(0.995)
    expect(open.healthy.wronglyRefused).toBe(0)
    expect(open.healthy.p50Ms).toBeCloseTo(2, 0)
    expect(open.healthy.messagesPerCheck).toBeCloseTo(2, 1)
  })

  test('that is down admits everything if it fails open, and nothing if it fails closed', () => {
    expect(open.outage.failed).toBe(0)
    expect(open.outage.overshoot).toBeGreaterThan(1_000)
    expect(open.outage.p99Ms).toBe(50)
    expect(closed.outage.failed).toBeGreaterThan(0.99)
    expect(closed.outage.overshoot).toBe(0)
  })

  test('with leases exceeds the limit by at most one lease per server, and saves messages', () => {
    const { healthy, outage } = compare(centralStoreWithLeases)
    expect(healthy.overshoot).toBeLessThanOrEqual(N * 10)
    expect(healthy.messagesPerCheck).toBeLessThan(0.75 * open.healthy.messagesPerCheck)
    expect(outage.overshoot).toBeLessThanOrEqual(N * 10)
    expect(outage.failed).toBe(0)
  })
})

describe('a store with a replica', () => {
  test('that fails open has no limit for the 3 s of its failover', () => {
    const { healthy, outage } = compare(replicatedStoreOpen, flood)
    expect(healthy.accuracy).toBeGreaterThan(0.995)
    expect(outage.overshoot / ((1_500 - R) * 3)).toBeCloseTo(1, 1)
  })

  test('and local shares keeps the limit in a failover, and adds the smaller side in a split', () => {
    const { outage, split } = compare(replicatedStoreLocal, flood)
    expect(outage.failed).toBe(0)
    expect(outage.overshoot).toBeLessThanOrEqual(2 * B)
    expect(split.overshoot / ((2 / N) * (B + R * 20))).toBeCloseTo(1, 1)
  })
})

test.each([
  ['a hierarchy', hierarchical, 0.41],
  ['gossip alone', gossipOnly, 0.51],
])('%s decides immediately, and exceeds the limit by unknown admissions', (_, of, staleS) => {
  const { healthy, split } = compare(of, flood)
  expect(healthy.p99Ms).toBe(0)
  expect(healthy.overshoot).toBeGreaterThan(B)
  expect(healthy.overshoot).toBeLessThanOrEqual((N - 1) * (B + R * staleS))
  // Both sides apply the whole limit.
  expect(split.overshoot / (R * 20)).toBeCloseTo(1, 0)
})

describe('Weir', () => {
  const [fair, share] = [compare(weirFair), compare(weirShare)]

  test('is exact without faults, and answers every check while an owner is down', () => {
    for (const { healthy, outage } of [fair, share]) {
      expect(healthy.accuracy).toBeGreaterThan(0.995)
      expect(healthy.overshoot).toBeLessThan(1)
      expect(outage.failed).toBe(0)
      expect(outage.overshoot).toBeLessThanOrEqual(B)
    }
  })

  test('refuses the customer within the limit under shares, but never under fair', () => {
    expect(share.split.honestRefused).toBeGreaterThan(500)
    expect(fair.whole.honestRefused).toBe(0)
    expect(fair.outage.hotOverIdeal).toBeCloseTo(1, 1)
    expect(fair.split.hotOverIdeal).toBeLessThan(1.15)
    expect(fair.healed.hotOverIdeal).toBeGreaterThan(0.98)
  })

  test('admits in a split what its policy allows', () => {
    const unnoticed = (1 - 1 / N) * (B + R * 2) + 3 * R * 0.75
    expect(share.split.overshoot).toBeLessThanOrEqual(unnoticed)
  })
})

test('the metrics show the mistakes of limiters that always give the same answer', () => {
  const always = (result: 'allowed' | 'refused' | 'failed'): Architecture => ({
    name: result,
    description: '',
    splitBehaviour: '',
    run: ({ arrivals }) => ({
      answers: arrivals.map(({ atMs }) => ({ result, atMs: atMs + 3 })),
      admissions: result === 'allowed' ? arrivals : [],
      messages: {},
    }),
  })
  const refused = compare(always('refused'), flood).split
  expect(refused).toMatchObject({ accuracy: 0, overshoot: 0, failed: 0, p50Ms: 3 })
  expect(refused.wronglyRefused).toBeCloseTo(R / 1_500, 2)
  expect(compare(always('failed'), flood).split).toEqual({ ...refused, failed: 1 })
  const allowed = compare(always('allowed'), flood).split
  expect(allowed.overshoot / ((1_500 - R) * 20)).toBeCloseTo(1, 1)
  expect(allowed.admittedOverIdeal).toBeCloseTo(1_500 / R, 0)
  expect(allowed.wronglyRefused).toBe(0)
})
