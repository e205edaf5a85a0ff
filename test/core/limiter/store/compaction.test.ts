import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { incarnationAt } from '../../../../crdt/node-id.ts'
import { ALL_BUCKETS } from '../../../../crdt/slice-digest.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { Rule } from '../../../../src/core/limiter/policy.ts'
import { compactKey } from '../../../../src/core/limiter/store/compaction.ts'
import {
  adjust,
  check,
  limiterOf,
  NOW_MS,
  rowOf,
  sendRepair,
  stateOf,
} from '../../../support/core/limiters.ts'
import { sampledRuns } from '../../../support/quick-sample.ts'

const LIMIT = 1_000
const RULE: Rule = {
  name: 'rule',
  limits: [{ rate: { count: LIMIT, periodMs: 30 * 86_400_000 }, burst: LIMIT }],
}

const startedAt = (ms: number) => limiterOf([RULE], `n${ms}`, { incarnation: incarnationAt(ms, 7) })
const send = (from: Limiter, to: Limiter) =>
  sendRepair(from, to, [{ rule: 'rule', bits: ALL_BUCKETS }])
const used = (limiter: Limiter) => LIMIT - check(limiter, 0).remaining
const rows = (limiter: Limiter) => stateOf(limiter).store.table.rowCount

function compact(limiter: Limiter, fromMs: number, toMs: number): void {
  compactKey(
    stateOf(limiter).store,
    rowOf(limiter),
    (scope) => (scope.fromMs >= fromMs && scope.toMs <= toMs ? { fromMs, toMs } : undefined),
    NOW_MS,
  )
}

/** A replica with the counts of ended processes. Each has used as many tokens as the time of its start. */
function replicaOf(startsMs: readonly number[], ownStartMs = 100): Limiter {
  const replica = startedAt(ownStartMs)
  for (const startMs of startsMs) {
    const former = startedAt(startMs)
    check(former, startMs)
    send(former, replica)
  }
  return replica
}

test('a summary replaces the rows in its range, and frees their actors', () => {
  const replica = replicaOf([1, 2, 3, 9])
  const actors = replica.actors.scopes().length
  compact(replica, 1, 5)
  expect([rows(replica), replica.actors.scopes().length, used(replica)]).toEqual([
    2,
    actors - 2,
    15,
  ])
})

test.each([false, true])(
  'an owner with an incomplete summary gets the rest. Sent as a summary: %s',
  (isCompact) => {
    const [owner, complete] = [replicaOf([4, 5]), replicaOf([3, 4, 5], 101)]
    check(owner, 100)
    compact(owner, 1, 10)
    if (isCompact) compact(complete, 1, 8)
    for (let times = 0; times < 2; times++) send(complete, owner)
    expect([used(owner), rows(owner)]).toEqual([112, 2])
  },
)

test('refunds and debts outlast their processes', () => {
  const [first, second, plain, compacted] = [startedAt(1), startedAt(2), startedAt(8), startedAt(9)]
  check(first, 900)
  adjust(first, 'penalise', 500)
  send(first, second)
  adjust(second, 'refund', 100)
  for (const replica of [plain, compacted]) send(second, replica)
  compact(compacted, 1, 5)
  send(second, compacted)
  expect(check(compacted)).toMatchObject({ ...check(plain), type: 'refused' })
})

test('a process that runs in the range of a summary does not make it grow', () => {
  const [replica, running] = [replicaOf([3, 4]), startedAt(5)]
  compact(replica, 1, 10)
  check(running, 5)
  for (let round = 0; round < 5; round++) {
    send(replica, running)
    send(running, replica)
  }
  expect(used(running)).toBe(12)
})

test('replicas keep the sum and get equal digests, whichever ranges each one compacts', async () => {
  const index = fc.integer({ min: 0, max: 2 })
  const ms = fc.integer({ min: 1, max: 8 })
  await fc.assert(
    fc.property(fc.array(fc.tuple(index, index, ms, ms), { maxLength: 8 }), (steps) => {
      const replicas = [100, 101, 102].map((own) => replicaOf([1, 2, 3, 4, 5, 6, 7, 8], own))
      for (const [from, to, fromMs, forMs] of steps) {
        compact(replicas[from] as Limiter, fromMs, fromMs + forMs)
        send(replicas[from] as Limiter, replicas[to] as Limiter)
      }
      for (const from of replicas) for (const to of replicas) send(from, to)
      const digests = replicas.map((one) => one.digest(Number.POSITIVE_INFINITY, NOW_MS))
      expect(digests.slice(1)).toEqual([digests[0], digests[0]])
      expect(replicas.map(used)).toEqual([36, 36, 36])
    }),
    { numRuns: sampledRuns(200) },
  )
})
