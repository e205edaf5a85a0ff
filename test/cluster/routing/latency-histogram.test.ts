import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { LatencyHistogram } from '../../../cluster/routing/latency-histogram.ts'
import {
  FORWARD_TIMEOUT_MS_MAX,
  FORWARD_TIMEOUT_MS_MIN,
} from '../../../cluster/routing/resource-limits.ts'

const TIMEOUT_MS_MAX = FORWARD_TIMEOUT_MS_MAX

function timeoutAfter(answers: readonly number[]): number {
  const latency = new LatencyHistogram()
  for (const latencyMs of answers) latency.record(latencyMs)
  return latency.timeoutMs(TIMEOUT_MS_MAX)
}

function times(count: number, latencyMs: number): number[] {
  return Array.from({ length: count }, () => latencyMs)
}

describe('the forward timeout', () => {
  it('is the maximum until there are enough measurements', () => {
    expect(timeoutAfter([])).toBe(TIMEOUT_MS_MAX)
    expect(timeoutAfter(times(63, 1))).toBe(TIMEOUT_MS_MAX)
    expect(timeoutAfter(times(64, 1))).toBe(FORWARD_TIMEOUT_MS_MIN)
  })

  it('is three times the 99th percentile, which one slow answer in a hundred does not change', () => {
    expect(timeoutAfter(times(320, 10))).toBe(30)
    expect(timeoutAfter([...times(318, 10), 100, 100])).toBe(30)
    expect(timeoutAfter([...times(310, 10), ...times(10, 40)])).toBe(120)
  })

  it('is always within its bounds, whatever is measured', async () => {
    const anyLatency = fc.double({ min: -5, max: 10_000, noNaN: true })
    const property = fc.property(fc.array(anyLatency, { maxLength: 300 }), (answers) => {
      const timeoutMs = timeoutAfter(answers)
      expect(timeoutMs).toBeGreaterThanOrEqual(FORWARD_TIMEOUT_MS_MIN)
      expect(timeoutMs).toBeLessThanOrEqual(TIMEOUT_MS_MAX)
    })
    await fc.assert(property)
  })

  it('adapts when a peer becomes slower or faster', () => {
    const slow = times(5_000, 40)
    const fast = times(5_000, 2)
    expect(timeoutAfter([...fast, ...slow])).toBe(120)
    expect(timeoutAfter([...slow, ...fast, ...fast])).toBe(FORWARD_TIMEOUT_MS_MIN)
  })

  it('is at most the configured maximum, even if that is below the minimum', () => {
    const latency = new LatencyHistogram()
    for (const latencyMs of times(200, 50)) latency.record(latencyMs)
    expect(latency.timeoutMs(5)).toBe(5)
  })
})
