import { expect, test } from 'vitest'
import {
  GOSSIP_LOSS_TIMEOUT_MS,
  GossipLossDetector,
} from '../../../cluster/gossip/gossip-loss-detector.ts'

const START_MS = 1_000_000

/** Checks with heartbeats that are far enough apart. */
class LossDetectorHarness {
  readonly gossip = new GossipLossDetector()
  #nowMs = START_MS

  /** Whether a frame up to this number was lost, after the time in which it may still arrive. */
  hasLost(announcedSequence: number): boolean {
    const before = this.gossip.detectLoss(announcedSequence, this.#nowMs)
    expect(before).toBe(false)
    this.#nowMs += GOSSIP_LOSS_TIMEOUT_MS
    const hasLost = this.gossip.detectLoss(announcedSequence, this.#nowMs)
    this.#nowMs += GOSSIP_LOSS_TIMEOUT_MS
    return hasLost
  }
}

/** After a first heartbeat that announced 10 frames. */
function after10(): LossDetectorHarness {
  const harness = new LossDetectorHarness()
  expect(harness.hasLost(10)).toBe(false)
  return harness
}

test('frames in any order, duplicates, and frames without a number do not count as lost', () => {
  const harness = after10()
  for (const sequence of [12, 0, 11, 11, 14, 13, 0]) harness.gossip.onFrame(sequence)
  expect(harness.hasLost(13)).toBe(false)
  expect(harness.hasLost(14)).toBe(false)
  expect(harness.hasLost(14)).toBe(false)
})

test('a missing frame counts as lost once', () => {
  const harness = after10()
  harness.gossip.onFrame(11)
  harness.gossip.onFrame(13)
  expect(harness.hasLost(13)).toBe(true)
  expect(harness.hasLost(13)).toBe(false)
  harness.gossip.onFrame(12)
  harness.gossip.onFrame(14)
  expect(harness.hasLost(14)).toBe(false)
})

test('frames that arrive before the first heartbeat are counted', () => {
  const harness = new LossDetectorHarness()
  harness.gossip.onFrame(11)
  expect(harness.hasLost(10)).toBe(false)
  expect(harness.hasLost(11)).toBe(false)
})

test('a frame may arrive after the heartbeat that announces it, and after several delayed ones', () => {
  const { gossip } = after10()
  const nowMs = START_MS + 10_000
  expect(gossip.detectLoss(11, nowMs)).toBe(false)
  expect(gossip.detectLoss(12, nowMs + 1)).toBe(false)
  gossip.onFrame(11)
  expect(gossip.detectLoss(12, nowMs + GOSSIP_LOSS_TIMEOUT_MS)).toBe(false)
  gossip.onFrame(12)
  expect(gossip.detectLoss(12, nowMs + 2 * GOSSIP_LOSS_TIMEOUT_MS)).toBe(false)
})

test('a peer with arbitrary numbers causes neither much work nor much memory', () => {
  const harness = after10()
  for (let sequence = 20; sequence < 10_000; sequence++) harness.gossip.onFrame(sequence)
  expect(harness.hasLost(Number.MAX_SAFE_INTEGER)).toBe(true)
  expect(harness.hasLost(Number.MAX_SAFE_INTEGER)).toBe(false)
})
