import { expect, test } from 'vitest'
import { incarnationAt, type NodeId } from '../../../crdt/node-id.ts'
import { summaryOf } from '../../../crdt/summary.ts'
import type { Limiter } from '../../../src/core/limiter/limiter.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { check, limiterOf, sendCounts } from '../../support/core/limiters.ts'

// A node has only the counts of a key: after a restart, a restore or a crash, or from a node with another policy.

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

/** 100 in the period, and a time shortly before the end of a slice. */
function bucketOf(periodMs: number): { readonly rule: Rule; readonly nowMs: number } {
  const rule = { name: 'rule', limits: [{ rate: { count: 100, periodMs }, burst: 100 }] }
  return { rule, nowMs: 100 * periodMs - 1_000 }
}

function admitted(limiter: Limiter, nowMs: number): number {
  let count = 0
  while (check(limiter, 1, nowMs).type === 'allowed') count += 1
  return count
}

test.each([
  ['30 days', 30 * DAY_MS],
  ['a day', DAY_MS],
])('a bucket of 100 in %s has 10 left after 90 at an old process', (_, periodMs) => {
  const { rule, nowMs } = bucketOf(periodMs)
  const former = limiterOf([rule], 'n1', { incarnation: incarnationAt(nowMs - periodMs, 0) })
  const next = limiterOf([rule], 'n2', { incarnation: incarnationAt(nowMs, 0) })
  check(former, 90, nowMs)
  sendCounts(former, next, nowMs)
  expect(admitted(next, nowMs)).toBe(10)
})

test('restored tokens of a faster bucket count from the start of their cluster', () => {
  const { rule, nowMs } = bucketOf(HOUR_MS)
  const range = { fromMs: nowMs - 5_000, toMs: nowMs, isRestored: true }
  const { node, incarnation } = summaryOf(range, { node: 'n1' as NodeId, incarnation: 1 })
  const restored = limiterOf([rule], node, { incarnation })
  const next = limiterOf([rule], 'n2', { incarnation: incarnationAt(nowMs, 0) })
  check(restored, 90, nowMs)
  sendCounts(restored, next, nowMs)
  expect(admitted(next, nowMs)).toBe(10)
})
