import { describe, expect, it } from 'vitest'
import { redialDelayMs } from '../../../cluster/libp2p/discovery/redial-loop.ts'
import { DIAL_TIMEOUT_MS } from '../../../cluster/libp2p/resource-limits.ts'
import {
  JOIN_MS_MAX,
  JOIN_SETTLE_MS,
  JOIN_TIMEOUT_MS,
  JoinBarrier,
} from '../../../cluster/membership/join-barrier.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n2, n3 } from '../../support/core/nodes.ts'

const START_MS = 1_000
const noneSynced = () => false
const allSynced = () => true

describe('a joining node', () => {
  it('becomes active when every active member has answered its pull', () => {
    const barrier = new JoinBarrier(START_MS)
    barrier.onLinkUp(n2, START_MS)
    const pulled = new Set<NodeId>([n2])
    expect(barrier.isComplete([n2, n3], (peer) => pulled.has(peer), 0, START_MS)).toBe(false)
    pulled.add(n3)
    expect(barrier.isComplete([n2, n3], (peer) => pulled.has(peer), 0, START_MS)).toBe(true)
  })

  it('does not wait for a pull longer than the timeout', () => {
    const barrier = new JoinBarrier(START_MS)
    barrier.onLinkUp(n2, START_MS + 50)
    barrier.onLinkUp(n2, START_MS + 500)
    expect(barrier.isComplete([n2], noneSynced, 0, START_MS + 50 + JOIN_TIMEOUT_MS - 1)).toBe(false)
    expect(barrier.isComplete([n2], noneSynced, 0, START_MS + 50 + JOIN_TIMEOUT_MS)).toBe(true)
  })

  it('that finds only other joining nodes starts the cluster with them after a while', () => {
    const barrier = new JoinBarrier(START_MS)
    barrier.onLinkUp(n2, START_MS)
    expect(barrier.isComplete([], allSynced, 0, START_MS + JOIN_SETTLE_MS - 1)).toBe(false)
    expect(barrier.isComplete([], allSynced, 0, START_MS + JOIN_SETTLE_MS)).toBe(true)
  })

  it('that finds no other node continues alone', () => {
    const barrier = new JoinBarrier(START_MS)
    expect(barrier.isComplete([], allSynced, 0, START_MS + JOIN_TIMEOUT_MS - 1)).toBe(false)
    expect(barrier.isComplete([], allSynced, 0, START_MS + JOIN_TIMEOUT_MS)).toBe(true)
  })

  it('that is a seed waits for the longest pause between two dials of a peer, and for both dials', () => {
    const barrier = new JoinBarrier(START_MS, { isSeed: () => true })
    const dialledMs = START_MS + redialDelayMs(99, 1) + 2 * DIAL_TIMEOUT_MS
    expect(barrier.isComplete([], allSynced, 0, dialledMs - 1)).toBe(false)
    expect(barrier.isComplete([], allSynced, 0, dialledMs)).toBe(true)
  })

  it('does not count the time of look-ups as an unsuccessful search, up to a maximum', () => {
    let isPending = true
    const barrier = new JoinBarrier(START_MS, { isLookupPending: () => isPending })
    const at = (afterMs: number) => barrier.isComplete([], allSynced, 0, START_MS + afterMs)
    expect([at(5_000), at(5_100)]).toEqual([false, false])
    isPending = false
    expect([at(5_100 + JOIN_TIMEOUT_MS - 1), at(5_100 + JOIN_TIMEOUT_MS)]).toEqual([false, true])
    isPending = true
    expect([at(JOIN_MS_MAX - 1), at(JOIN_MS_MAX)]).toEqual([false, true])
  })

  it('does not count the time of its own stall as an unsuccessful search', () => {
    const barrier = new JoinBarrier(START_MS)
    barrier.compensateStall(5_000)
    const searchedMs = START_MS + 5_000 + JOIN_TIMEOUT_MS
    expect(barrier.isComplete([], allSynced, 0, searchedMs - 1)).toBe(false)
    expect(barrier.isComplete([], allSynced, 0, searchedMs)).toBe(true)
  })

  it('does not count the time of its own stall as a pull without progress', () => {
    const barrier = new JoinBarrier(START_MS)
    barrier.onLinkUp(n2, START_MS)
    barrier.compensateStall(5_000)
    const at = (afterMs: number) => barrier.isComplete([n2], noneSynced, 0, START_MS + afterMs)
    expect([5_000, 5_000 + JOIN_TIMEOUT_MS].map(at)).toEqual([false, true])
  })

  it('has more time for the pulls of 200 members', () => {
    const barrier = new JoinBarrier(START_MS)
    barrier.onLinkUp(n2, START_MS)
    const members = Array.from({ length: 200 }, (_, at) => `member-${at}` as NodeId)
    const at = (afterMs: number) =>
      barrier.isComplete(members, noneSynced, START_MS + afterMs, START_MS + afterMs)
    expect([200_000, 300_000].map(at)).toEqual([false, true])
  })

  it('waits for a pull that makes progress, but not forever', () => {
    const barrier = new JoinBarrier(START_MS)
    barrier.onLinkUp(n2, START_MS)
    const at = (afterMs: number, progressAfterMs: number) =>
      barrier.isComplete([n2], noneSynced, START_MS + progressAfterMs, START_MS + afterMs)
    expect(at(2 * JOIN_TIMEOUT_MS, JOIN_TIMEOUT_MS)).toBe(true)
    expect(at(2 * JOIN_TIMEOUT_MS, 2 * JOIN_TIMEOUT_MS - 1)).toBe(false)
    expect(at(JOIN_MS_MAX, JOIN_MS_MAX - 1)).toBe(true)
  })
})
