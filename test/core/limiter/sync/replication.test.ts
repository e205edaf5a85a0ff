import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { inspectKey } from '../../../../src/core/limiter/inspect-key.ts'
import type { Limit } from '../../../../src/core/limiter/limit.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { Rule } from '../../../../src/core/limiter/policy.ts'
import { NO_ROW } from '../../../../src/core/limiter/store/key-table.ts'
import {
  type Admission,
  GossipingLimiters,
  steps,
} from '../../../support/core/gossiping-limiters.ts'
import {
  adjust,
  check,
  limiterOf,
  limitOf,
  liveCounts,
  NOW_MS,
  rowOf,
  stateOf,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import { limitBy, policyOf, ruleOf, SLIDING } from '../../../support/core/policies.ts'
import { sampledRuns } from '../../../support/quick-sample.ts'

const RULES = [
  ruleOf(policyOf(100, 1_000, 100)),
  ruleOf(policyOf(7, 60_000, 7)),
  ruleOf(policyOf(50, 1_000, 10), policyOf(120, 60_000, 60)),
]
const rules = fc.constantFrom(...RULES)

/** The admissions of an actor that are in a replica's counts. */
function admissionsIn(
  replica: Limiter,
  admissions: readonly Admission[],
  key: string,
  nowMs: number,
  index: number,
): Admission[] {
  const state = stateOf(replica)
  const view = inspectKey(state, replica.actors, state.hash(key), nowMs)[index]
  if (view === undefined) return []
  return view.counts.flatMap(({ slice, actor, tokens }) => {
    let left = tokens
    return admissions.filter((admission) => {
      if (`n${admission.by}` !== actor.node || admission.key !== key || left <= 0) return false
      if (Math.floor(admission.atMs / view.limit.sliceMs) !== slice) return false
      left -= admission.tokens
      return left >= 0
    })
  })
}

/** The exact level, in units, after these admissions. */
function trueLevel(limit: Limit, admissions: readonly Admission[], nowMs: number): number {
  let level = 0
  let cursorMs = 0
  for (const { atMs, tokens } of [...admissions].sort((a, b) => a.atMs - b.atMs)) {
    level = Math.max(0, level - limit.drainPerMs * (atMs - cursorMs)) + tokens * limit.tokenUnits
    cursorMs = atMs
  }
  return Math.max(0, level - limit.drainPerMs * (nowMs - cursorMs))
}

describe('replicas that exchange their counts', () => {
  it('become equal when all messages have arrived, in whatever order and how often', async () => {
    const property = fc.property(rules, steps, (rule, history) => {
      const group = new GossipingLimiters(rule).play(history, false)
      group.deliverAll()
      expect(group.live(1)).toEqual(group.live(0))
      expect(group.live(2)).toEqual(group.live(0))
    })
    await fc.assert(property, { numRuns: sampledRuns(150) })
  })

  it('become equal by repairs, whatever was lost, and then have nothing left to repair', async () => {
    const property = fc.property(rules, steps, (rule, history) => {
      const group = new GossipingLimiters(rule).play(history)
      group.repair(0, 1)
      group.repair(1, 2)
      group.repair(0, 1)
      expect(group.live(1)).toEqual(group.live(0))
      expect(group.live(2)).toEqual(group.live(0))
      expect(group.repair(0, 2)).toBe(0)
      expect(group.repair(2, 1)).toBe(0)
    })
    await fc.assert(property, { numRuns: sampledRuns(150) })
  })
})

describe('digests', () => {
  it('are equal if and only if the counts are', async () => {
    const property = fc.property(rules, steps, (rule, history) => {
      const group = new GossipingLimiters(rule, 2).play(history)
      const [a, b] = group.limiters as [Limiter, Limiter]
      const digest = a.digest(Number.POSITIVE_INFINITY, group.nowMs)
      const oldest = digest.map(({ from }) => from)
      const coveredCounts = (at: number) =>
        group.live(at).filter((line) => {
          const [, limit, slice] = line.split(' ').map(Number) as [number, number, number]
          return slice >= (oldest[limit] as number)
        })
      const equal = JSON.stringify(coveredCounts(0)) === JSON.stringify(coveredCounts(1))
      expect(b.differingBuckets(digest).length === 0).toBe(equal)
    })
    await fc.assert(property, { numRuns: sampledRuns(200) })
  })

  it('show a difference in any slice that does not expire soon', () => {
    const a = limiterOf([ruleOf(policyOf(100, 1_000, 100))], 'n1')
    const { slices, sliceMs } = limitOf(a)
    for (let age = 0; age < slices - 1; age++) {
      const b = limiterOf([ruleOf(policyOf(100, 1_000, 100))], 'n2')
      check(b, 1, NOW_MS - age * sliceMs)
      expect(a.differingBuckets(b.digest(Number.POSITIVE_INFINITY, NOW_MS))).toHaveLength(1)
      expect(b.differingBuckets(a.digest(Number.POSITIVE_INFINITY, NOW_MS))).toHaveLength(1)
    }
  })

  it('cover only slices that ended before the given time', () => {
    const [a, b] = twoLimiters(RULES[0] as Rule)
    check(b)
    expect(a.differingBuckets(b.digest(NOW_MS + 124, NOW_MS + 500))).toEqual([])
    expect(a.differingBuckets(b.digest(NOW_MS + 125, NOW_MS + 500))).toHaveLength(1)
  })
})

describe('the counts of a replica', () => {
  it('never give a lower level than the actual events', async () => {
    const property = fc.property(rules, steps, (rule, history) => {
      const group = new GossipingLimiters(rule).play(history)
      for (const limiter of group.limiters) {
        const { store } = stateOf(limiter)
        for (const key of group.keys) {
          const row = rowOf(limiter, key)
          if (row === NO_ROW) continue
          store.limits.forEach((limit, index) => {
            const events = admissionsIn(limiter, group.admissions, key, group.nowMs, index)
            const exact = trueLevel(limit, events, group.nowMs)
            expect(store.replicatedLevel(row, index, group.nowMs)).toBeGreaterThanOrEqual(exact)
            expect(store.conservativeLevel(row, index, group.nowMs)).toBeGreaterThanOrEqual(exact)
          })
        }
      }
    })
    await fc.assert(property, { numRuns: sampledRuns(200) })
  })

  it('contain exactly the admissions of each actor', async () => {
    const withoutTime = steps.map((all) => all.filter(({ type }) => type !== 'pass'))
    const property = fc.property(rules, withoutTime, (rule, history) => {
      const group = new GossipingLimiters(rule).play(history)
      for (const [at, limiter] of group.limiters.entries()) {
        const state = stateOf(limiter)
        for (const key of group.keys) {
          const admitted = group.admissions.filter(({ by, key: of }) => by === at && of === key)
          for (const view of inspectKey(state, limiter.actors, state.hash(key), group.nowMs)) {
            const own = view.counts.filter(({ actor }) => actor.node === `n${at}`)
            expect(total(own)).toBe(total(admitted))
          }
        }
      }
    })
    await fc.assert(property, { numRuns: sampledRuns(100) })
  })
})

function total(admitted: readonly { readonly tokens: number }[]): number {
  return admitted.reduce((sum, { tokens }) => sum + tokens, 0)
}

it('accepts counts in a late message whose credits have expired', () => {
  const [one, other] = twoLimiters(ruleOf(limitBy(SLIDING, 10, 1_000)))
  const { slices, sliceMs } = limitOf(one)
  const startMs = Math.ceil(NOW_MS / sliceMs) * sliceMs
  check(one, 10, startMs)
  adjust(one, 'refund', 10, startMs)
  check(one, 9, startMs)
  check(one, 1, startMs + sliceMs)
  const lateMs = startMs + slices * sliceMs
  for (const message of one.deltas.take(0, startMs + sliceMs)) {
    expect(other.merge(message, undefined, lateMs)).toMatchObject({ violations: 0 })
  }
  expect(liveCounts(other, ['key'], lateMs)).not.toEqual([])
})

it('shows the tokens that an actor has admitted before those that it has given back, at every node', () => {
  const [one, other] = twoLimiters(ruleOf(policyOf(60, 60_000, 60)))
  check(one, 20, NOW_MS)
  adjust(one, 'refund', 1, NOW_MS)
  for (const message of one.deltas.take(0, NOW_MS)) other.merge(message, undefined, NOW_MS)
  for (const limiter of [one, other]) {
    const state = stateOf(limiter)
    const [view] = inspectKey(state, limiter.actors, state.hash('key'), NOW_MS)
    expect(view?.counts).toMatchObject([
      { tokens: 20, isReturned: false },
      { tokens: 1, isReturned: true },
    ])
  }
})
