import { describe, expect, it } from 'vitest'
import { CLOCK_OFFSET_WINDOW_MS, ClockOffsets } from '../../../cluster/membership/clock-offsets.ts'
import type { NodeId } from '../../../crdt/node-id.ts'

const peer = 'n2' as NodeId

describe('the clock offset of a peer', () => {
  it('makes no frame late while all frames take equally long, whatever the clock says', () => {
    const clocks = new ClockOffsets()
    for (const nowMs of [1_000, 1_500, 2_000]) {
      expect(clocks.recordFrame(peer, nowMs - 3_600_000, nowMs)).toBe(0)
    }
  })

  it('shows how much longer than the fastest frame another one took', () => {
    const clocks = new ClockOffsets()
    clocks.recordFrame(peer, 1_000, 1_050)
    clocks.recordFrame(peer, 2_000, 2_001)
    expect(clocks.recordFrame(peer, 3_000, 3_101)).toBe(100)
  })

  it('is the offset of the fastest recent frame, minus its delay', () => {
    const clocks = new ClockOffsets()
    expect(clocks.offsetMs(peer)).toBeUndefined()
    clocks.recordFrame(peer, 1_300, 1_000)
    clocks.recordFrame(peer, 2_100, 2_000)
    expect(clocks.offsetMs(peer)).toBe(300)
    for (const laterMs of [
      CLOCK_OFFSET_WINDOW_MS,
      2 * CLOCK_OFFSET_WINDOW_MS,
      3 * CLOCK_OFFSET_WINDOW_MS,
    ]) {
      clocks.recordFrame(peer, laterMs + 1_500, laterMs + 2_000)
      clocks.recordFrame(peer, laterMs + 1_501, laterMs + 2_001)
    }
    expect(clocks.offsetMs(peer)).toBe(-500)
    clocks.forget(peer)
    expect(clocks.offsetMs(peer)).toBeUndefined()
  })

  it('shows the age of each frame that a network partition delayed', () => {
    const clocks = new ClockOffsets()
    clocks.recordFrame(peer, 1_000, 1_001)
    expect(clocks.recordFrame(peer, 2_000, 32_001)).toBeGreaterThan(29_000)
    expect(clocks.recordFrame(peer, 31_990, 32_001)).toBeLessThan(20)
  })

  it('from before a partition applies to all frames that it delayed, however long it was', () => {
    const clocks = new ClockOffsets()
    for (let nowMs = 0; nowMs <= 60_000; nowMs += 500) clocks.recordFrame(peer, nowMs, nowMs + 1)
    const healedMs = 660_000
    for (let sentMs = 60_500; sentMs < 659_000; sentMs += 500) {
      expect(clocks.recordFrame(peer, sentMs, healedMs)).toBeGreaterThan(900)
    }
    expect(clocks.recordFrame(peer, healedMs, healedMs + 1)).toBe(0)
  })

  it('is replaced after two windows if the clock loses time', () => {
    const clocks = new ClockOffsets()
    const lostMs = 3_000
    clocks.recordFrame(peer, 1_000, 1_000)
    let nowMs = 1_500
    for (; clocks.recordFrame(peer, nowMs - lostMs, nowMs) > 0; nowMs += 500)
      expect(nowMs).toBeLessThan(25_000)
    expect(nowMs).toBeGreaterThan(CLOCK_OFFSET_WINDOW_MS)
  })

  it('is measured again after a new link', () => {
    const clocks = new ClockOffsets()
    clocks.recordFrame(peer, 10_000, 1_000)
    expect(clocks.recordFrame(peer, 2_000, 2_000)).toBeGreaterThan(8_000)
    clocks.forget(peer)
    expect(clocks.recordFrame(peer, 2_500, 2_500)).toBe(0)
  })
})
