import { describe, expect, it } from 'vitest'
import { FailureDetector } from '../../../cluster/membership/failure-detector.ts'
import {
  HEARTBEAT_TIMEOUT_INTERVALS,
  SUSPECT_MISSED_HEARTBEATS,
  SUSPICION_TIMEOUT_MS,
} from '../../../cluster/timing.ts'
import { n1 } from '../../support/core/nodes.ts'

const GOSSIP_MS = 500
const SUSPECT_AFTER_MS = SUSPECT_MISSED_HEARTBEATS * GOSSIP_MS

describe('the failure detector', () => {
  it('suspects a member after three missed heartbeats, and declares it dead later', () => {
    const detector = new FailureDetector(GOSSIP_MS, { isLarge: false })
    detector.recordContact(n1, 0)
    expect(detector.checkLiveness(n1, SUSPECT_AFTER_MS)).toBe('alive')
    expect(detector.checkLiveness(n1, SUSPECT_AFTER_MS + 1)).toBe('suspect')
    expect(detector.checkLiveness(n1, SUSPECT_AFTER_MS + SUSPICION_TIMEOUT_MS)).toBe('suspect')
    expect(detector.checkLiveness(n1, SUSPECT_AFTER_MS + SUSPICION_TIMEOUT_MS + 1)).toBe('dead')
  })

  it('reports a missed heartbeat only for members that it has heard', () => {
    const detector = new FailureDetector(GOSSIP_MS, { isLarge: false })
    expect(detector.hasMissedHeartbeat(n1, 1_000_000)).toBe(false)
    detector.recordContact(n1, 0)
    expect(detector.hasMissedHeartbeat(n1, HEARTBEAT_TIMEOUT_INTERVALS * GOSSIP_MS)).toBe(false)
    expect(detector.hasMissedHeartbeat(n1, HEARTBEAT_TIMEOUT_INTERVALS * GOSSIP_MS + 1)).toBe(true)
  })

  it('marks a suspect member alive as soon as it is heard', () => {
    const detector = new FailureDetector(GOSSIP_MS, { isLarge: false })
    detector.recordContact(n1, 0)
    detector.recordContact(n1, 60_000)
    expect(detector.checkLiveness(n1, 60_000)).toBe('alive')
    expect(detector.lastContactMs(n1)).toBe(60_000)
  })

  it('measures the silence of an unheard member from the first check', () => {
    const detector = new FailureDetector(GOSSIP_MS, { isLarge: false })
    expect(detector.lastContactMs(n1)).toBeUndefined()
    expect(detector.checkLiveness(n1, 1_000_000)).toBe('alive')
    expect(detector.checkLiveness(n1, 1_000_000 + SUSPECT_AFTER_MS + 1)).toBe('suspect')
  })

  it('does not count its own stall as silence of others', () => {
    const detector = new FailureDetector(GOSSIP_MS, { isLarge: false })
    detector.recordContact(n1, 0)
    detector.compensateStall(10_000, 10_000)
    expect(detector.checkLiveness(n1, 10_000 + SUSPECT_AFTER_MS)).toBe('alive')
    expect(detector.checkLiveness(n1, 10_000 + SUSPECT_AFTER_MS + 1)).toBe('suspect')
  })

  it('does not credit a stall to members that were heard after it', () => {
    const detector = new FailureDetector(GOSSIP_MS, { isLarge: false })
    detector.recordContact(n1, 10_000)
    detector.compensateStall(9_000, 10_000)
    expect(detector.checkLiveness(n1, 10_000 + SUSPECT_AFTER_MS + 1)).toBe('suspect')
  })

  it('keeps nothing about a forgotten member', () => {
    const detector = new FailureDetector(GOSSIP_MS, { isLarge: false })
    detector.recordContact(n1, 0)
    detector.forget(n1)
    expect(detector.lastContactMs(n1)).toBeUndefined()
    expect(detector.checkLiveness(n1, 60_000)).toBe('alive')
  })
})

describe('a list of contacts', () => {
  /** A node that has last heard n1 at this time, in a heartbeat that was sent at `sentMs`. */
  function heardAt(atMs: number, sentMs = atMs): FailureDetector {
    const detector = new FailureDetector(GOSSIP_MS, { isLarge: false })
    detector.recordContact(n1, atMs)
    detector.recordHeartbeat(n1, sentMs)
    return detector
  }
  const relay = (from: FailureDetector, to: FailureDetector, atMs: number, delayMs = 0) =>
    to.mergeContacts(from.listContacts(atMs), atMs + delayMs, () => undefined)

  it.each([0, 2 ** 20 - 100])('gives a later contact its true age, at any clock: %i', (clockMs) => {
    const [one, other] = [heardAt(0, clockMs), heardAt(500, clockMs + 500)]
    relay(other, one, 900)
    expect(one.lastContactMs(n1)).toBe(500)
  })

  it('does not keep a dead member alive by going back and forth on a slow network', () => {
    const [one, other] = [heardAt(0), heardAt(0)]
    for (let atMs = 0; atMs < 10_000; atMs += 600) {
      relay(one, other, atMs, 300)
      relay(other, one, atMs + 300, 300)
    }
    expect([one.lastContactMs(n1), other.lastContactMs(n1)]).toEqual([0, 0])
  })
})
