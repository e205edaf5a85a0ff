import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import { utf8Length } from '../../../crdt/utf8.ts'
import {
  AGE_MS_MAX,
  type CheckRequest,
  KEY_BYTES_MAX,
  MAX_WAIT_MS,
  type Rejection,
  type RejectionCode,
} from './check.ts'

/**
 * Returns what is wrong with a check of a rule whose checks cost at most `costMax`; undefined if it
 * is valid.
 */
export function validateCheck(request: CheckRequest, costMax: number): Rejection | undefined {
  if (request.maxWaitMs !== undefined) {
    const rejection = validateWait(request.maxWaitMs)
    if (rejection !== undefined) return rejection
  }
  return isWholeNumber(request.cost, costMax)
    ? validateKey(request)
    : costRejection(request, costMax)
}

export function validateWait(maxWaitMs: number | undefined): Rejection | undefined {
  if (maxWaitMs === undefined || isWholeNumber(maxWaitMs, MAX_WAIT_MS)) return undefined
  const detail = `maxWaitMs ${costText(maxWaitMs)} must be a whole number from 0 to ${MAX_WAIT_MS}`
  return createRejection('invalid_wait', detail)
}

function costRejection({ cost, rule }: CheckRequest, costMax: number): Rejection {
  return createRejection(
    'invalid_cost',
    `cost ${costText(cost)} of rule "${rule}" must be a whole number from 0 (ask only) to ${costMax}, its smallest burst: a larger cost could never be allowed`,
  )
}

/** JavaScript applications can pass text, which looks like a valid number without quotes. */
function costText(cost: unknown): string {
  return typeof cost === 'string' ? JSON.stringify(cost) : String(cost)
}

/** Validates an adjustment. No limit refuses adjustments, so its cost may exceed the burst. */
export function validateAdjustment(request: CheckRequest): Rejection | undefined {
  const { cost, rule, ageMs = 0 } = request
  if (!isWholeNumber(ageMs, AGE_MS_MAX)) {
    const detail = `ageMs ${costText(ageMs)} must be a whole number from 0 to ${AGE_MS_MAX}`
    return createRejection('invalid_cost', detail)
  }
  if (isWholeNumber(cost, COUNT_MAX)) return validateKey(request)
  return createRejection(
    'invalid_cost',
    `cost ${costText(cost)} of rule "${rule}" must be a whole number from 0 to ${COUNT_MAX}`,
  )
}

/** Most keys are so short that their bytes need not be counted. */
function validateKey({ key }: CheckRequest): Rejection | undefined {
  const isShort = typeof key === 'string' && key.length > 0 && key.length * 3 <= KEY_BYTES_MAX
  return isShort ? undefined : validateUnusualKey(key)
}

function validateUnusualKey(key: unknown): Rejection | undefined {
  if (typeof key !== 'string') {
    return createRejection('invalid_key', `the key must be a string, not ${typeof key}`)
  }
  if (key === '') {
    return createRejection(
      'invalid_key',
      `the key is empty: say who is limited, in 1 to ${KEY_BYTES_MAX} bytes of UTF-8`,
    )
  }
  if (utf8Length(key) <= KEY_BYTES_MAX) return undefined
  return createRejection(
    'invalid_key',
    `the key must be 1 to ${KEY_BYTES_MAX} bytes of UTF-8, this one has ${utf8Length(key)}: hash longer identities first`,
  )
}

function isWholeNumber(cost: number, max: number): boolean {
  return Number.isInteger(cost) && cost >= 0 && cost <= max
}

/** The rejection of a request that names an unknown rule. */
export function unknownRuleRejection(rule: string, known: readonly string[]): Rejection {
  const named = known.slice(0, RULES_LISTED_MAX).join(', ')
  return createRejection(
    'unknown_rule',
    `rule ${JSON.stringify(rule)} is not defined (known: ${named})`,
  )
}

/** The rejection of a check whose limits need another key table than those of the rule. */
export function tooManyLimitsRejection(rule: string): Rejection {
  return createRejection(
    'too_many_limits',
    `the limits of this key of rule "${rule}" cannot be counted: the rule already has keys with ${SHARED_TABLES_MAX} different periods or refill times, or this key has too many long limits: use fewer`,
  )
}

/** The rejection of an unknown rule while the rules of the nodes differ. */
export function ruleNotLoadedRejection(rule: string): Rejection {
  return createRejection(
    'rule_not_loaded',
    `rule ${JSON.stringify(rule)} is not defined on this node, but other nodes have other rules: give all nodes the same rules`,
  )
}

/**
 * Maximum number of tables for individual limits of one rule. Each serves all limits with the same
 * slices, so for buckets there is one for each power of two of the refill time.
 */
export const SHARED_TABLES_MAX = 64
/** Maximum number of rules listed in an error. */
const RULES_LISTED_MAX = 10

function createRejection(code: RejectionCode, detail: string): Rejection {
  return { type: 'rejected', code, detail }
}
