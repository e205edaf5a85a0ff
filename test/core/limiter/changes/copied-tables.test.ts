import { expect, test } from 'vitest'
import type { Counts } from '../../../../crdt/counts.ts'
import { ALL_BUCKETS } from '../../../../crdt/slice-digest.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import type { ScanCursor } from '../../../../src/core/limiter/sync/repair-scan.ts'
import { check, limiterOf, NOW_MS, sendCounts, stateOf } from '../../../support/core/limiters.ts'
import { n3 } from '../../../support/core/nodes.ts'
import { policyOf, ruleOf } from '../../../support/core/policies.ts'

const DAILY = ruleOf(policyOf(10, 86_400_000, 10))
const KEYS = Array.from({ length: 20 }, (_, index) => `key-${index}`)
const BUCKETS = [{ rule: 'rule', bits: ALL_BUCKETS }]
const FIRST_ROW: ScanCursor = { rule: 0, row: 0 }
const ROWS_MAX = 6

/** It has got 7 tokens of each key from a peer, and only then their limits. */
function copyingLimiter(): Limiter {
  const peer = limiterOf([DAILY], 'n1')
  const limiter = limiterOf([ruleOf(policyOf(10, 3_600_000, 10))], 'n2')
  for (const key of KEYS) check(peer, 7, NOW_MS, key)
  sendCounts(peer, limiter)
  limiter.changeRules([DAILY], NOW_MS)
  expect(stateOf(limiter).store.table.keyCount).toBe(0)
  return limiter
}

type Read = (from: Limiter, at: ScanCursor) => { counts: Counts[]; next: ScanCursor | undefined }

const repair: Read = (from, at) => from.nextRepairBatch(BUCKETS, at, ROWS_MAX, NOW_MS)
const handOver: Read = (from, at) => {
  const { counts, next } = from.nextCountsByRecipient(() => [n3], at, ROWS_MAX, NOW_MS)
  return { counts: counts.get(n3) ?? [], next }
}

test.each([
  ['snapshot', () => FIRST_ROW, repair],
  ['repair', (from: Limiter) => from.startRepair(BUCKETS), repair],
  ['hand-over', () => FIRST_ROW, handOver],
])('the scan for a %s has the keys that are not copied yet', (_, start, read) => {
  const [from, to] = [copyingLimiter(), limiterOf([DAILY], n3)]
  for (let cursor: ScanCursor | undefined = start(from); cursor !== undefined;) {
    const batch = read(from, cursor)
    for (const counts of batch.counts) to.merge(counts, undefined, NOW_MS)
    cursor = batch.next
  }
  expect(KEYS.map((key) => check(to, 0, NOW_MS, key).remaining)).toEqual(KEYS.map(() => 3))
})
