import { expect, test } from 'vitest'
import type { ForwardedCheck } from '../../../cluster/message.ts'
import { AbandonedChecks } from '../../../cluster/routing/abandoned-checks.ts'
import { n2 } from '../../support/core/nodes.ts'

const check: ForwardedCheck = {
  id: 1,
  action: 'check',
  rule: 'demo',
  hashHi: 1,
  hashLo: 2,
  cost: 1,
  hops: 1,
}

test.for([
  { laterMs: 4_500, isKept: true },
  { laterMs: 10_000, isKept: false },
])(
  'a reply that blocked event loops delay by $laterMs ms finds its check: $isKept',
  ({ laterMs, isKept }) => {
    const abandoned = new AbandonedChecks()
    abandoned.add(1, { check, target: n2, sentMs: 0 }, 150)
    abandoned.add(2, { check, target: n2, sentMs: laterMs - 150 }, laterMs)
    expect(abandoned.take(1, n2) !== undefined).toBe(isKept)
  },
)
