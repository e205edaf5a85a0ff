import { test } from 'vitest'
import { expectExactMonths } from './billing-months/play.ts'
import { TIMEOUT_MS } from './run-oracle.ts'

test(
  'with overshoot, quotas and invoices add up around the change of clocks, and each mail is sent once',
  () =>
    expectExactMonths({
      seed: 2,
      nodes: 3,
      customers: 124,
      firstDay: '2027-03-23',
      days: 10,
      overshoot: 4,
    }),
  TIMEOUT_MS,
)
