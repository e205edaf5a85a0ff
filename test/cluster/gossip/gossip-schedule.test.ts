import { describe, expect, it } from 'vitest'
import { EARLY_FLUSH_MS, GossipSchedule } from '../../../cluster/gossip/gossip-schedule.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { DELTA_KEYS_PER_TICK } from '../../../cluster/timing.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { check, limiterOf, liveCounts, NOW_MS, stateOf } from '../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../support/core/policies.ts'

const GOSSIP_MS = 500
const RULE = ruleOf(policyOf(100, 1_000, 100))

function createSchedule(seed = 1) {
  const limiter = limiterOf([RULE], 'n1')
  const schedule = new GossipSchedule(limiter, seededRandom(seed), GOSSIP_MS, NOW_MS)
  const admit = (tokens: number, nowMs: number) => check(limiter, tokens, nowMs)
  return { limiter, schedule, admit }
}

/** The counts of another node that gets only the frames of this round. */
function receivedCounts(schedule: GossipSchedule, nowMs: number, rules = [RULE]): string[] {
  const other = limiterOf(rules, 'n2')
  for (const counts of schedule.takeDelta(nowMs)) other.merge(counts, 'n1' as NodeId, nowMs)
  return liveCounts(other, ['key'], nowMs)
}

describe('the gossip schedule', () => {
  it('starts a round every gossip interval ±10 %, at a different time on each node', () => {
    const ticksMs = (seed: number) => {
      const { schedule } = createSchedule(seed)
      const atMs: number[] = []
      for (let nowMs = NOW_MS; nowMs < NOW_MS + 60_000; nowMs++) {
        if (!schedule.isGossipDue(nowMs)) continue
        atMs.push(nowMs)
        schedule.takeDelta(nowMs)
      }
      return atMs
    }
    const timesMs = ticksMs(1)
    expect(timesMs[0]).toBeLessThan(NOW_MS + GOSSIP_MS)
    const pausesMs = timesMs.slice(1).map((nowMs, at) => nowMs - (timesMs[at] as number))
    expect(Math.min(...pausesMs)).toBeGreaterThanOrEqual(450)
    expect(Math.max(...pausesMs)).toBeLessThanOrEqual(550)
    expect(new Set(pausesMs).size).toBeGreaterThan(20)
    expect(ticksMs(2)).not.toEqual(timesMs)
    expect(ticksMs(1)).toEqual(timesMs)
  })

  it("flushes early when a tenth of a key's burst is unsent, but not too often", () => {
    const { schedule, admit } = createSchedule()
    admit(10, NOW_MS + 60)
    expect(schedule.isFlushDue(NOW_MS + 60)).toBe(false)
    admit(1, NOW_MS + 60)
    expect(schedule.isFlushDue(NOW_MS + EARLY_FLUSH_MS - 1)).toBe(false)
    expect(schedule.isFlushDue(NOW_MS + 60)).toBe(true)
    expect(schedule.takeDelta(NOW_MS + 60)).toHaveLength(1)
    expect(schedule.isFlushDue(NOW_MS + 60 + EARLY_FLUSH_MS)).toBe(false)
    admit(11, NOW_MS + 61)
    expect(schedule.isFlushDue(NOW_MS + 60 + EARLY_FLUSH_MS - 1)).toBe(false)
    expect(schedule.isFlushDue(NOW_MS + 60 + EARLY_FLUSH_MS)).toBe(true)
  })

  it('sends no counts of unchanged keys', () => {
    const { schedule, admit } = createSchedule()
    admit(1, NOW_MS)
    expect(schedule.takeDelta(NOW_MS + 500)).toHaveLength(1)
    expect(schedule.takeDelta(NOW_MS + 1_000)).toEqual([])
  })

  it('replaces a lost frame with the next one', () => {
    const { limiter, schedule, admit } = createSchedule()
    for (let nowMs = NOW_MS; nowMs < NOW_MS + 500; nowMs += 50) admit(1, nowMs)
    schedule.takeDelta(NOW_MS + 500)
    for (let nowMs = NOW_MS + 500; nowMs < NOW_MS + 1_000; nowMs += 50) admit(1, nowMs)
    const received = receivedCounts(schedule, NOW_MS + 1_000)
    expect(received).toEqual(liveCounts(limiter, ['key'], NOW_MS + 1_000))
    expect(received).toHaveLength(8)
  })
})

describe('rounds without changes', () => {
  it('do not prevent a later frame from replacing a lost one', () => {
    const { limiter, schedule, admit } = createSchedule()
    admit(3, NOW_MS + 100)
    schedule.takeDelta(NOW_MS + 500)
    for (const nowMs of [1_000, 1_500]) expect(schedule.takeDelta(NOW_MS + nowMs)).toEqual([])
    admit(4, NOW_MS + 1_600)
    const received = receivedCounts(schedule, NOW_MS + 2_000)
    expect(received).toEqual(liveCounts(limiter, ['key'], NOW_MS + 2_000))
    expect(received).toHaveLength(2)
  })
})

describe('a round with many keys', () => {
  it('is sent completely, in parts of one per tick, without repeating a key', () => {
    const keys = 2 * DELTA_KEYS_PER_TICK + 5
    const limiter = limiterOf([RULE], 'n1', { keysMax: 4 * keys })
    for (let key = 0; key < keys; key++) check(limiter, 1, NOW_MS, `k${key}`)
    const schedule = new GossipSchedule(limiter, seededRandom(1), 500, NOW_MS)
    const sentKeys: number[] = []
    do {
      const entries = schedule.takeDelta(NOW_MS).flatMap(({ blocks }) => blocks[0]?.entries ?? [])
      sentKeys.push(entries.length / 6)
    } while (schedule.isRoundInProgress)
    expect(sentKeys).toEqual([DELTA_KEYS_PER_TICK, DELTA_KEYS_PER_TICK, 5])
    expect(limiter.dirtyKeys).toBe(0)
  })

  it('replaces a lost frame after a round that had nothing to send', () => {
    const short = { ...ruleOf(policyOf(1, 1_000, 1)), name: 'short' }
    const limiter = limiterOf([RULE, short], 'n1')
    const schedule = new GossipSchedule(limiter, seededRandom(1), GOSSIP_MS, NOW_MS)
    const [own, returned] = [stateOf(limiter), stateOf(limiter, 'short')]
    const key = own.hash('key')
    returned.decide(returned.hash('key'), 1, NOW_MS)
    schedule.takeDelta(NOW_MS + 500)
    own.decide(key, 1, NOW_MS + 1_700)
    schedule.takeDelta(NOW_MS + 1_900)
    // The returned token expires before the next round.
    returned.adjust('refund', returned.hash('key'), 1, NOW_MS + 1_950)
    expect(schedule.takeDelta(NOW_MS + 2_400)).toEqual([])
    own.decide(key, 1, NOW_MS + 2_500)
    expect(receivedCounts(schedule, NOW_MS + 2_900, [RULE, short])).toHaveLength(2)
  })
})
