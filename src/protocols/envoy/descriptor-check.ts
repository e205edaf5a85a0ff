import { BLOCKED, type LimitSet } from '../../rules/definition.ts'
import {
  type CountedLimit,
  type DescriptorLevel,
  type DescriptorLimit,
  type DescriptorNode,
  type DescriptorUnit,
  findDescriptorNode,
  periodMsOf,
} from '../../rules/envoy/descriptor-tree.ts'
import { REQUEST_LIMITS_RULE, windowOf } from '../../rules/envoy/windows.ts'
import type { ConfiguredCheck } from '../../rules/evaluation/rule-answer.ts'
import { keyOfValues } from '../../rules/matching/key-template.ts'
import type { RequestFacts } from '../../rules/matching/request-facts.ts'
import { RATE_NUMBER_MAX } from '../../rules/values/rate.ts'
import type { Descriptor, RateLimitError, RequestedLimit } from './protocol.ts'

/**
 * What is needed to answer one descriptor. Every object has all properties, even undefined ones, so
 * that V8 gives them one shape and reads them fast.
 */
export interface DescriptorCheck {
  /** Undefined if no limit applies, or if the rules of a rules file select the descriptor. */
  readonly check: ConfiguredCheck | undefined
  /** For a descriptor that the rules of a rules file select. */
  readonly facts: RequestFacts | undefined
  readonly hits: number
  /** Whether the hits are given back. */
  readonly isRefund: boolean
  /**
   * Whether hits above the limit are counted, too. Under a rules file they are counted only if the
   * descriptor states its hits, because these may be the cost of a request that is already
   * answered.
   */
  readonly countsExcess: boolean
  /** The limit that is configured, or in the call. */
  readonly counted: CountedLimit | undefined
  /**
   * The other settings of the limit, such as its path and the limits of the call that it replaces.
   */
  readonly limit: DescriptorLimit
  readonly isUnlimited: boolean
}

const NO_LIMIT: DescriptorLimit = { path: [], replaces: [] }

/** No limit applies. */
export const UNMATCHED: DescriptorCheck = {
  check: undefined,
  facts: undefined,
  hits: 0,
  isRefund: false,
  countsExcess: false,
  counted: undefined,
  limit: NO_LIMIT,
  isUnlimited: false,
}

/** Returns what is wrong with the limit of a call. */
export function findLimitError({
  unit,
  unitMultiplier,
}: RequestedLimit): RateLimitError | undefined {
  if (unit === 'UNKNOWN') return NO_UNIT
  if (unitMultiplier === 0) return NO_PERIOD
  return periodMsOf({ unit, unitMultiplier }) > RATE_NUMBER_MAX ? PERIOD_TOO_LONG : undefined
}

const NO_UNIT: RateLimitError = {
  error: 'INVALID_ARGUMENT',
  message: 'the limit of a descriptor has no unit: set one, such as MINUTE',
}
const NO_PERIOD: RateLimitError = {
  error: 'INVALID_ARGUMENT',
  message: 'unit_multiplier is 0: remove it, or set the number of units in the period',
}
const PERIOD_TOO_LONG: RateLimitError = {
  error: 'INVALID_ARGUMENT',
  message: `unit_multiplier gives a period above ${RATE_NUMBER_MAX} ms: lower it`,
}

/** A limit that is found, with the key that it counts. */
interface Found {
  readonly limit: DescriptorLimit
  readonly key: string
  /** Whether other values have the same key. */
  readonly isShared: boolean
}

/** Finds the limit of a descriptor, and prepares its check. */
export function prepareCheck(
  domain: string,
  level: DescriptorLevel,
  descriptor: Descriptor,
  hits: number,
): DescriptorCheck | RateLimitError {
  const { limit: requested, isNegativeHits = false } = descriptor
  const found = findLimit(domain, level, descriptor.entries)
  if (requested !== undefined) {
    const error = findLimitError(requested)
    return error ?? prepareRequested(domain, descriptor, requested, found, hits)
  }
  if (found === undefined) return UNMATCHED
  const { limit, key } = found
  if (limit.counted === undefined) return { ...UNMATCHED, isUnlimited: true, limit }
  return createCheck(limit.counted, limit, key, hits, isNegativeHits)
}

function createCheck(
  counted: CountedLimit,
  limit: DescriptorLimit,
  key: string,
  hits: number,
  isRefund: boolean,
): DescriptorCheck {
  const { rule, limits = null, currentLimit } = counted
  const { requestsPerUnit } = currentLimit
  // A refund never leaves more than the limit.
  const cost = isRefund ? Math.min(hits, requestsPerUnit) : hits
  const configured: LimitSet | null = requestsPerUnit === 0 ? BLOCKED : limits
  const check = { rule, key, cost, configured }
  return {
    check,
    facts: undefined,
    hits: cost,
    isRefund,
    countsExcess: !isRefund,
    counted,
    limit,
    isUnlimited: false,
  }
}

/**
 * A valid limit in the call has precedence over the configured one, and uses its counts if the
 * periods are equal. It is never shared by several values.
 */
function prepareRequested(
  domain: string,
  { entries, isNegativeHits = false }: Descriptor,
  limit: RequestedLimit,
  found: Found | undefined,
  hits: number,
): DescriptorCheck {
  const { requestsPerUnit } = limit
  const unit = limit.unit as DescriptorUnit
  const unitMultiplier = limit.unitMultiplier === 1 ? undefined : limit.unitMultiplier
  const limits = windowOf(requestsPerUnit, unit, unitMultiplier)
  const currentLimit = { requestsPerUnit, unit, unitMultiplier }
  const requested = { currentLimit, limits, mode: 'enforce' } as const
  const configured = found?.isShared === false ? found.limit.counted : undefined
  const isSamePeriod = configured?.currentLimit.unit === unit && unitMultiplier === undefined
  if (found !== undefined && configured !== undefined && isSamePeriod) {
    const counted = { ...requested, rule: configured.rule }
    const own = { path: found.limit.path, replaces: [] }
    return createCheck(counted, own, found.key, hits, isNegativeHits)
  }
  const period = `${unitMultiplier ?? ''}${unit}`
  const key = keyOfValues([domain, period, ...entries.flatMap(({ key, value }) => [key, value])])
  const counted = { ...requested, rule: REQUEST_LIMITS_RULE }
  const path = found?.limit.path ?? entries.map((entry) => entry.key)
  return createCheck(counted, { path, replaces: [] }, key, hits, isNegativeHits)
}

/** Finds a limit level by level. The descriptor must end where the limit is. */
function findLimit(
  domain: string,
  first: DescriptorLevel,
  entries: Descriptor['entries'],
): Found | undefined {
  let level: DescriptorLevel | undefined = first
  let limit: DescriptorLimit | undefined
  let isShared = false
  const values: string[] = []
  for (const { key, value } of entries) {
    const node: DescriptorNode | undefined = level && findDescriptorNode(level, key, value)
    if (node === undefined) return undefined
    limit = node.limit
    level = node.next
    if (node.countsKey) values.push(key)
    if (node.sharedValue === undefined) values.push(value)
    else isShared = true
  }
  if (limit === undefined) return undefined
  if (limit.counted?.countsKeys) {
    const { unit } = limit.counted.currentLimit
    return { limit, key: keyWithNames([domain, unit], first, entries), isShared }
  }
  // The key of a rule that counts all values together is its name, as with the template `{rule}`.
  const key = values.length > 0 ? keyOfValues(values) : (limit.counted?.rule ?? '')
  return { limit, key, isShared }
}

/**
 * The key for a counter that several sequences of descriptor keys share. It contains the names of
 * the entries besides their values, in the same form as the keys of `prepareRequested`.
 */
function keyWithNames(
  context: readonly string[],
  first: DescriptorLevel,
  entries: Descriptor['entries'],
): string {
  let level: DescriptorLevel | undefined = first
  const parts = entries.flatMap(({ key, value }) => {
    const node: DescriptorNode | undefined = level && findDescriptorNode(level, key, value)
    level = node?.next
    return [key, node?.sharedValue ?? value]
  })
  return keyOfValues([...context, ...parts])
}
