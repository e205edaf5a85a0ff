import { describe, expect, test } from 'vitest'
import { demoRule } from '../../../sim/scenarios/scenario.ts'
import { convergenceStudy, sizesUpTo } from '../../../sim/studies/propagation/convergence-study.ts'
import { delayFindings } from '../../../sim/studies/propagation/delay-findings.ts'
import {
  hopCount,
  pushRounds,
  serfRounds,
} from '../../../sim/studies/propagation/epidemic-model.ts'
import { gossipStudy } from '../../../sim/studies/propagation/gossip-study.ts'
import {
  fullPropagationMs,
  meanMs,
  measurePropagation,
  shareOf,
} from '../../../sim/studies/propagation/propagation.ts'
import { recoveryTimeMs } from '../../../sim/studies/propagation/recovery.ts'
import { mean, quantile } from '../../../sim/studies/statistics.ts'
import { columnOf, runStudy } from './study-samples.ts'

const load = { seed: 1, nodes: 8, keysPerS: 25 }

describe('gossip about an admission', () => {
  const spread = measurePropagation(load)
  const times = fullPropagationMs(spread)

  test('reaches all nodes after half an interval on average, and about one at most', () => {
    expect(times.length).toBeGreaterThan(295)
    expect(mean(times)).toBeGreaterThan(200)
    expect(mean(times)).toBeLessThan(310)
    expect(times.at(-1)).toBeLessThan(1.1 * 500 + 10 + 4 * 2)
    expect(shareOf(spread, 'sent')).toBe(1)
  })

  test('needs few hops, even while older gossip is in flight', () => {
    const dense = measurePropagation({ ...load, keysPerS: 333 })
    for (const { networkMs } of dense.deliveries) expect(networkMs).toBeLessThan(12)
  })

  test('takes longer with loss, and anti-entropy delivers the rest', () => {
    const lossy = measurePropagation({ ...load, network: { gossipLoss: 0.3 } })
    expect(shareOf(lossy, 'missing')).toBe(0)
    expect(shareOf(lossy, 'repaired')).toBeGreaterThan(0.5)
    expect(mean(fullPropagationMs(lossy))).toBeGreaterThan(mean(times) + 50)
  })
})

// Ten nodes wait until their ring has settled, and compare with three peers in each interval.
test.each([
  [8, 1_000],
  [10, 1_500],
])('%i nodes differ in a split, and are equal within %i ms after it', (nodes, withinMs) => {
  const ms = recoveryTimeMs(1, nodes) ?? Number.NaN
  expect(ms).toBeGreaterThan(0)
  expect(ms).toBeLessThan(withinMs)
})

test('epidemic formulas give their known results', () => {
  const known = [1.2, 2.4, 3.6, 4.9, 7.3]
  for (const [at, nodes] of [3, 10, 30, 100, 1_000].entries()) {
    expect(pushRounds(nodes)).toBeCloseTo(known[at] ?? 0, 0.8)
  }
  // 3.5 s for 3 nodes and 5.4 s for 1,000, with rounds of 0.5 s.
  expect(serfRounds(3) / 2).toBeCloseTo(3.5, 1)
  expect(serfRounds(1_000) / 2).toBeCloseTo(5.4, 1)
  // One in a full mesh, the logarithm in a sparse one, half of the nodes in a ring.
  expect(hopCount(3)).toBe(1)
  expect(hopCount(1_000)).toBeCloseTo(10, 1)
  expect(hopCount(30, 2)).toBe(15)
})

test('quantiles are by nearest rank', () => {
  expect(quantile([1, 2, 3, 4], 0.5)).toBe(2)
  expect(quantile([1, 2, 3, 4], 0.99)).toBe(4)
  expect(quantile([], 0.5)).toBe(0)
})

test('the convergence study measures what its formulas say, at all sizes up to the maximum', () => {
  expect([sizesUpTo(), sizesUpTo(50), sizesUpTo(3)]).toEqual([
    [3, 8, 10, 30, 100],
    [3, 8, 10, 30, 50],
    [3],
  ])
  const report = runStudy(convergenceStudy, { seed: 1, nodes: 10, seeds: 1 })
  const measured = columnOf(report, 'Time until all nodes know', 'mean')
  const formula = columnOf(report, 'Time until all nodes know', 'g/2 + hδ')
  expect(columnOf(report, 'Time until all nodes know', 'holders')).toEqual([3, 8, 3])
  expect(measured[2]).toBeGreaterThan(1.7 * Number(measured[1]))
  for (const [row, ms] of measured.slice(0, 2).entries()) {
    expect(Math.abs(Number(ms) - Number(formula[row]))).toBeLessThan(30)
  }
})

test('the gossip study measures what its formulas say, and stays within its bounds', () => {
  const report = runStudy(gossipStudy, { seed: 1, nodes: 5, seeds: 1 })
  const column = (label: string) => columnOf(report, 'Measured and formula', label).map(Number)
  const [known, intervals] = [column('all know, ms'), column('interval, ms')]
  const [frames, formula] = [column('frames/s'), column('(N - 1)·(1 + p·F)/g')]
  expect(intervals).toHaveLength(20)
  for (const [row, intervalMs] of intervals.entries()) {
    expect((known[row] ?? 0) / intervalMs).toBeGreaterThan(0.85)
    expect((known[row] ?? 0) / intervalMs).toBeLessThan(1.3)
    expect((frames[row] ?? 0) / (formula[row] ?? 0)).toBeGreaterThan(0.95)
    expect((frames[row] ?? 0) / (formula[row] ?? 0)).toBeLessThan(1.5)
  }
  const table = 'Overshoot when an owner dies, and its bound'
  const bounds = columnOf(report, table, 'bound').map(Number)
  expect(bounds).toEqual([10, 15, 100, 100])
  for (const label of ['100 ms', '500 ms', '2,000 ms']) {
    const overshoots = columnOf(report, table, label).map(Number)
    for (const [row, bound] of bounds.entries()) {
      expect(overshoots[row]).toBeLessThanOrEqual(bound + 1)
    }
    expect(overshoots[3]).toBeGreaterThan(90)
  }
})

test('in a busy large cluster, the time grows with the size and falls with the fanout', () => {
  const busy = (nodes: number, fanout: number) =>
    meanMs(measurePropagation({ seed: 1, nodes, fanout, keysPerS: 20 * nodes }))
  const usual = busy(24, 3)
  expect(usual).toBeGreaterThan(1.7 * busy(12, 3))
  expect(usual).toBeGreaterThan(1.7 * busy(24, 6))
})

test('more loss of gossip causes more comparisons, which repair a missed count sooner', () => {
  const low = measurePropagation({ ...load, network: { gossipLoss: 0.1 } })
  const high = measurePropagation({ ...load, network: { gossipLoss: 0.3 } })
  const repairMs = (run: typeof low) =>
    meanMs({ ...run, deliveries: run.deliveries.filter(({ outcome }) => outcome === 'repaired') })
  expect(high.comparisonsPerS).toBeGreaterThan(2 * low.comparisonsPerS)
  expect(repairMs(high)).toBeLessThan(repairMs(low))
})

test('the counts of a short limit can expire before their turn, and are not missing', () => {
  const run = measurePropagation({ seed: 1, nodes: 30, keysPerS: 400, rule: demoRule('share') })
  expect(shareOf(run, 'missing')).toBe(0)
  expect(delayFindings([run])[1]?.text).toContain('expire on their way')
})

test('each check that is admitted at once is followed through its report', () => {
  const rule = { ...demoRule('share'), overshoot: { tokens: 40 } }
  const requests = Array.from({ length: 60 }, (_, at) => ({ atMs: 50 * at, key: `${at % 3}` }))
  const run = measurePropagation({ ...load, rule, repeated: { requests, periodMs: 3_000 } })
  expect(shareOf(run, 'sent')).toBeGreaterThan(0.99)
  expect(mean(run.deliveries.map(({ reportMs }) => reportMs))).toBeGreaterThan(50)
})
