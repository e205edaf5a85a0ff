import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { PartitionLimit } from '../../../../src/core/limiter/admission.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { Algorithm } from '../../../../src/core/limiter/policy.ts'
import { adjust, limiterOf, NOW_MS, sendCounts, stateOf } from '../../../support/core/limiters.ts'
import {
  BUCKET_AND_WINDOWS,
  CONCURRENCY,
  LEAKY,
  limitBy,
  ruleOf,
} from '../../../support/core/policies.ts'
import { sampledRuns } from '../../../support/quick-sample.ts'

// A job takes a token and gives it back when it is done.

const ALGORITHMS = [...BUCKET_AND_WINDOWS, LEAKY, CONCURRENCY]
const BURST = 10
/** The hour of this time has just begun, so that no token refills during a test. */
const START_MS = Math.ceil(NOW_MS / 3_600_000) * 3_600_000

const WHOLE: PartitionLimit = { type: 'unpartitioned' }
const FULL: PartitionLimit = { type: 'full' }

function shareOf(reached: number, members: number): PartitionLimit {
  return { type: 'share', share: { reached, members } }
}

function limiterFor(algorithm: Algorithm, node = 'n1'): Limiter {
  return limiterOf([ruleOf(limitBy(algorithm, BURST, 3_600_000))], node)
}

function take(limiter: Limiter, limit: PartitionLimit, cost = 1): boolean {
  const state = stateOf(limiter)
  return state.decide(state.hash('key'), cost, START_MS, limit).type === 'allowed'
}

function giveBack(limiter: Limiter, cost = 1): void {
  adjust(limiter, 'undo', cost, START_MS)
}

function remaining(limiter: Limiter, limit = WHOLE): number {
  const state = stateOf(limiter)
  return state.decide(state.hash('key'), 0, START_MS, limit).remaining
}

/** What a replica knows that has received all counts. */
function remainingAtReplica(limiter: Limiter, algorithm: Algorithm): number {
  const other = limiterFor(algorithm, 'n2')
  sendCounts(limiter, other, START_MS)
  return remaining(other)
}

describe.each(ALGORITHMS)('jobs, %j', (algorithm) => {
  test.each([
    ['one at a time', 1],
    ['three at a time', 3],
  ])('%s during a partition leave everything free, during and after it', (_jobs, jobs) => {
    for (const share of [shareOf(2, 3), shareOf(1, 2), shareOf(3, 5), shareOf(4, 5)]) {
      const limiter = limiterFor(algorithm)
      const free = remaining(limiterFor(algorithm), share)
      for (let round = 0; round < 50; round++) {
        for (let job = 0; job < jobs; job++) expect(take(limiter, share)).toBe(true)
        for (let job = 0; job < jobs; job++) giveBack(limiter)
      }
      expect(take(limiter, share)).toBe(true)
      giveBack(limiter)
      expect(remaining(limiter, share)).toBeGreaterThanOrEqual(free)
      expect(remaining(limiter)).toBe(BURST)
      expect(remainingAtReplica(limiter, algorithm)).toBe(BURST)
    }
  })

  test('that began before, during and after a partition return their token once', () => {
    const limiter = limiterFor(algorithm)
    const share = shareOf(1, 2)
    for (let job = 0; job < 3; job++) take(limiter, WHOLE)
    for (let job = 0; job < 2; job++) take(limiter, share)
    giveBack(limiter)
    giveBack(limiter)
    expect(remaining(limiter)).toBe(BURST - 3)
    take(limiter, WHOLE)
    giveBack(limiter)
    giveBack(limiter)
    expect(remaining(limiter)).toBe(BURST - 2)
    expect(remainingAtReplica(limiter, algorithm)).toBe(BURST - 2)
    giveBack(limiter)
    giveBack(limiter)
    expect(remaining(limiter)).toBe(BURST)
    expect(remainingAtReplica(limiter, algorithm)).toBe(BURST)
  })

  test('that end after this side has got the full limit leave everything free', () => {
    const limiter = limiterFor(algorithm)
    for (let job = 0; job < 4; job++) take(limiter, shareOf(2, 3))
    for (let job = 0; job < 2; job++) take(limiter, FULL)
    for (let job = 0; job < 6; job++) giveBack(limiter)
    expect(remaining(limiter, FULL)).toBe(BURST)
    expect(remaining(limiter)).toBe(BURST)
  })

  test('on all sides of a partition never have more tokens together than the limit', async () => {
    const steps = fc.array(
      fc.tuple(fc.nat(2), fc.constantFrom('take', 'give back'), fc.integer({ min: 1, max: 4 })),
      { maxLength: 80 },
    )
    await fc.assert(
      fc.property(fc.integer({ min: 0, max: BURST }), steps, (before, all) => {
        const sides = ['n1', 'n2', 'n3'].map((node) => limiterFor(algorithm, node))
        const [first] = sides as [Limiter]
        if (before > 0) take(first, WHOLE, before)
        const counts = first.deltas.take(0, START_MS)
        for (const side of sides.slice(1)) {
          for (const message of counts) side.merge(message, first.actors.self.node, START_MS)
        }
        const weights = [shareOf(1, 2), shareOf(1, 4), shareOf(1, 4)]
        let inUse = before
        for (const [at, what, cost] of all) {
          const [side, share] = [sides[at] as Limiter, weights[at] as PartitionLimit]
          // An empty side may always admit one check, which then takes longer than its share.
          if (what === 'take' && cost <= remaining(side, share)) {
            if (take(side, share, cost)) inUse += cost
          } else if (what === 'give back') {
            const returned = Math.min(inUse, cost)
            if (returned > 0) giveBack(side, returned)
            inUse -= returned
          }
          expect(inUse).toBeLessThanOrEqual(BURST)
        }
      }),
      { numRuns: sampledRuns(300) },
    )
  })
})
