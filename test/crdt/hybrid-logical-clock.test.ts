import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  compareTimestamps,
  HYBRID_EPOCH,
  HybridLogicalClock,
  type HybridTimestamp,
  LOGICAL_MAX,
} from '../../crdt/hybrid-logical-clock.ts'

const AHEAD_MS_MAX = 100

describe('a hybrid logical clock', () => {
  it('follows the wall clock while no timestamp is ahead of it', () => {
    const clock = new HybridLogicalClock(AHEAD_MS_MAX)
    expect(clock.tick(1_000)).toEqual({ wallMs: 1_000, logical: 0 })
    expect(clock.tick(1_001.7)).toEqual({ wallMs: 1_001, logical: 0 })
  })

  it('counts events in the same millisecond, and events while the wall clock is behind', () => {
    const clock = new HybridLogicalClock(AHEAD_MS_MAX)
    clock.tick(1_000)
    expect(clock.tick(1_000)).toEqual({ wallMs: 1_000, logical: 1 })
    expect(clock.tick(400)).toEqual({ wallMs: 1_000, logical: 2 })
  })

  it('moves past a received timestamp, by its own time, the received time or the larger counter', () => {
    const cases: [HybridTimestamp, HybridTimestamp, number, HybridTimestamp][] = [
      [{ wallMs: 10, logical: 4 }, { wallMs: 12, logical: 7 }, 11, { wallMs: 12, logical: 8 }],
      [{ wallMs: 12, logical: 4 }, { wallMs: 10, logical: 7 }, 11, { wallMs: 12, logical: 5 }],
      [{ wallMs: 12, logical: 4 }, { wallMs: 12, logical: 7 }, 11, { wallMs: 12, logical: 8 }],
      [{ wallMs: 12, logical: 4 }, { wallMs: 10, logical: 7 }, 13, { wallMs: 13, logical: 0 }],
    ]
    for (const [last, received, nowMs, timestamp] of cases) {
      const clock = new HybridLogicalClock(AHEAD_MS_MAX, last)
      expect(clock.receive(received, nowMs)).toEqual({ type: 'received', timestamp })
    }
  })

  it('rejects a timestamp too far in the future, and does not change', () => {
    const clock = new HybridLogicalClock(AHEAD_MS_MAX)
    const { last } = clock
    const received = { wallMs: 1_101, logical: 0 }
    expect(clock.receive(received, 1_000)).toEqual({ type: 'ahead', aheadMs: 101 })
    expect(clock.last).toEqual(last)
    expect(clock.receive(received, 1_001).type).toBe('received')
  })

  it('carries a full counter into the next millisecond', () => {
    const clock = new HybridLogicalClock(AHEAD_MS_MAX)
    clock.receive({ wallMs: 1_000, logical: LOGICAL_MAX }, 1_000)
    expect(clock.last).toEqual({ wallMs: 1_001, logical: 0 })
  })

  it('continues after the timestamps of an earlier incarnation', () => {
    const earlier = { wallMs: 5_000, logical: 3 }
    const clock = new HybridLogicalClock(AHEAD_MS_MAX, earlier)
    expect(compareTimestamps(clock.tick(4_000), earlier)).toBeGreaterThan(0)
  })

  it('preserves causality, whatever the wall clocks say', async () => {
    const steps = fc.array(
      fc.record({ at: fc.nat(2), receiveFrom: fc.option(fc.nat(2)), nowMs: fc.nat(80) }),
      { maxLength: 50 },
    )
    const causal = fc.property(steps, (events) => {
      const clocks = [0, 1, 2].map(() => new HybridLogicalClock(AHEAD_MS_MAX))
      let latestNowMs = 0
      for (const { at, receiveFrom, nowMs } of events) {
        latestNowMs = Math.max(latestNowMs, nowMs)
        const clock = clocks[at] as HybridLogicalClock
        const before = clock.last
        const received = (clocks[receiveFrom ?? at] as HybridLogicalClock).last
        if (receiveFrom === null) clock.tick(nowMs)
        else expect(clock.receive(received, nowMs).type).toBe('received')
        expect(compareTimestamps(clock.last, before)).toBeGreaterThan(0)
        expect(compareTimestamps(clock.last, received)).toBeGreaterThan(0)
        expect(clock.last.wallMs).toBeGreaterThanOrEqual(nowMs)
        expect(clock.last.wallMs).toBeLessThanOrEqual(latestNowMs)
      }
    })
    await fc.assert(causal, { numRuns: 300 })
  })

  it('starts before every event', () => {
    expect(new HybridLogicalClock(AHEAD_MS_MAX).last).toEqual(HYBRID_EPOCH)
  })
})
