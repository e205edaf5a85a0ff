import type { Answer } from '../limiter/check.ts'
import type { CountedCheck } from './counted-check.ts'
import type { PendingAnswer } from './pending-checks.ts'

/**
 * How the checks of one rule get their answers. `Node` chooses it once for each rule, so a check never
 * tests for a feature that its rule lacks. A way that cannot answer passes the check to the next one, and
 * the last one is always `OwnerWay`.
 */
export interface Way {
  answer(check: CountedCheck): Answer | PendingAnswer
}
