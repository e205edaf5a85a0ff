import type { QuotaKey, QuotaLimits } from '../../../core/node/allotments/envoy-quota.ts'
import type { Matched } from '../../../rules/book/find-limits.ts'
import type { MissingKey, RuleBook } from '../../../rules/book/rule-book.ts'
import {
  type DescriptorLevel,
  findDescriptorNode,
  findDomain,
} from '../../../rules/envoy/descriptor-tree.ts'
import { formerRequest } from '../../../rules/evaluation/former-keys.ts'
import { prepareCheck } from '../descriptor-check.ts'
import { factsOf } from '../envoy-limits.ts'
import type { BucketId } from '../quota-protocol.ts'

/** A key whose limits apply to a bucket. */
export interface CountedKey extends QuotaKey {
  /** The name in the rules file. */
  readonly name: string
}

export interface BucketLimits {
  readonly limits: QuotaLimits<CountedKey>
  /** All rules that select the bucket, and those of them in shadow mode. */
  readonly matched: readonly Matched[]
  readonly shadowed: readonly Matched[]
}

/**
 * The limits of a bucket: those of a descriptor with the same entries, in any order. `isShadow`: all
 * rules are in shadow mode.
 */
export function findBucketLimits(
  book: RuleBook,
  domain: string,
  bucket: BucketId,
  isShadow: boolean,
  nowMs: number,
): BucketLimits {
  const level = findDomain(book.definition, domain)
  const found: Found =
    level === undefined
      ? book.resolve({ ...factsOf(domain, { entries: bucket }), hasUnorderedKeys: true }, nowMs)
      : matchConfigured(book, domain, level, bucket, nowMs)
  const { matched, missing = [] } = found
  const isEnforced = ({ rule }: Pick<Matched, 'rule'>) => {
    return rule.mode === 'enforce' && !isShadow && !found.isShadow
  }
  const enforced = matched.filter(isEnforced)
  const shadowed = matched.filter((one) => !isEnforced(one))
  if (missing.some(isEnforced) || enforced.some(({ isBlocked }) => isBlocked))
    return { limits: 'deny', matched, shadowed }
  const keys = enforced.flatMap((one): CountedKey[] => {
    const {
      rule: { name },
      counter,
      key,
      exactKey,
      limits,
    } = one
    if (counter === undefined) return []
    const ofRegion = book.regionCounters.get(counter)
    const inRegion = ofRegion === undefined ? [] : [{ name, rule: ofRegion, key }]
    return [{ name, rule: counter, key, limits }, ...inRegion].flatMap((counted) => {
      const former = formerRequest(book, { ...counted, formerKey: exactKey, cost: 0 })
      return former === undefined ? counted : [counted, { ...counted, key: former.key }]
    })
  })
  return { limits: keys.length === 0 ? 'allow' : keys, matched, shadowed }
}

interface Found {
  readonly matched: readonly Matched[]
  readonly missing?: readonly MissingKey[]
  /** Whether the configured limit is in shadow mode. */
  readonly isShadow?: boolean
}

function matchConfigured(
  book: RuleBook,
  domain: string,
  level: DescriptorLevel,
  bucket: BucketId,
  nowMs: number,
): Found {
  const entries = inConfiguredOrder(level, bucket, { left: SEARCH_STEPS_MAX })
  const prepared = entries && prepareCheck(domain, level, { entries }, 1)
  if (prepared === undefined || 'error' in prepared || prepared.check === undefined)
    return { matched: [] }
  const { rule, key, configured } = prepared.check
  const matched = book.named(rule, key, () => undefined, nowMs, undefined, { configured })
  const isCounted = matched !== undefined && matched.rule.mode !== 'off'
  return { matched: isCounted ? [matched] : [], isShadow: prepared.counted?.mode === 'shadow' }
}

/**
 * Bounds the search for the order of the entries. With wildcards every order may match some levels
 * of a configuration, and 10 entries have more than 3 million orders.
 */
const SEARCH_STEPS_MAX = 1_000

/**
 * A bucket id has no order, but a configuration has one. Returns the first order of the entries
 * that leads to a limit.
 */
function inConfiguredOrder(
  level: DescriptorLevel,
  entries: BucketId,
  steps: { left: number },
): BucketId | undefined {
  for (const entry of entries) {
    if (steps.left-- <= 0) return undefined
    const node = findDescriptorNode(level, entry.key, entry.value)
    const others = entries.filter((other) => other !== entry)
    if (others.length === 0) return node?.limit && [entry]
    const rest = node?.next && inConfiguredOrder(node.next, others, steps)
    if (rest !== undefined) return [entry, ...rest]
  }
  return undefined
}
