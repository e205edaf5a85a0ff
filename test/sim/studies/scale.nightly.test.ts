import { describe, expect, it } from 'vitest'
import { measureReplicationTraffic } from '../../../sim/studies/scale/replication-traffic.ts'
import { measureScale } from '../../../sim/studies/scale/scale-run.ts'
import { scaleStudy } from '../../../sim/studies/scale/scale-study.ts'
import { columnOf, runStudy } from './study-samples.ts'

const small = { seed: 1, nodes: 4, keys: 20, checksPerNodePerS: 2_000, loadMs: 1_000 }

describe('a cluster under load', () => {
  it('is exact without faults, and nearly exact when a node dies', () => {
    const { healthy, withNodeFailure, checks } = measureScale(small)
    expect(checks).toBeGreaterThan(6_000)
    expect(healthy.ideal).toBe(20 * 60)
    expect(healthy.share).toBeGreaterThan(0.999)
    expect(healthy.overshoot).toBeLessThan(1)
    expect(withNodeFailure.share).toBeGreaterThan(0.95)
  })

  it('is equal for equal seeds, and answers quickly', () => {
    const once = measureScale(small)
    expect(measureScale(small)).toEqual(once)
    expect(once.bytesPerNodePerS).toBeGreaterThan(once.messagesPerNodePerS)
    expect(once.p99Ms).toBeGreaterThanOrEqual(once.p50Ms)
    expect(once.p99Ms).toBeLessThan(10)
  })
})

describe('the traffic of a node for its own keys', () => {
  it('grows with the cluster while all nodes hold every key, but not if three nodes do', () => {
    const told = [4, 8, 9, 16].map((nodes) =>
      measureReplicationTraffic({ seed: 1, nodes, keysPerNode: 40 }),
    )
    expect(told.map(({ replicas }) => replicas)).toEqual([4, 8, 3, 3])
    const [four, eight, nine, more] = told.map(({ countBytesPerS }) => countBytesPerS)
    expect(eight).toBeGreaterThan(1.6 * (four as number))
    expect(nine).toBeLessThan((eight as number) / 5)
    // Only the headers of frames to seven more peers.
    expect(more).toBeLessThan((nine as number) + 7 * 2 * HEAD_BYTES_MAX)
  }, 120_000)
})

/** With one key each, a frame on a stream is hardly larger than its header. */
const HEAD_BYTES_MAX = 100

describe('the scale study', () => {
  it('shows every size up to the requested one, with its expected accuracy', () => {
    const report = runStudy(scaleStudy, { seed: 1, nodes: 2 })
    expect(columnOf(report, 'Sizes', 'nodes')).toEqual([1, 2])
    expect(columnOf(report, 'Sizes', 'expected')).toEqual(['100.00%', ''])
  })
})
