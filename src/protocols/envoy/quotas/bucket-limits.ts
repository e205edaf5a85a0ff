import type { CheckRequest } from '../../../core/limiter/check.ts'
import {
  type DescriptorLevel,
  findDescriptorNode,
  findDomain,
} from '../../../rules/envoy/descriptor-tree.ts'
import type { Matched } from '../../../rules/find-limits.ts'
import type { RuleBook } from '../../../rules/rule-book.ts'
import { prepareCheck } from '../descriptor-check.ts'
import { factsOf } from '../envoy-limits.ts'
import type { BucketId } from '../quota-protocol.ts'

/** A key whose limits apply to a bucket. `rule` is the name of its counter. */
export interface CountedKey extends Pick<CheckRequest, 'rule' | 'key' | 'limits'> {
  /** The name in the rules file. */
  readonly name: string
}

/** The limits of a bucket: those of a descriptor with the same entries, in any order. */
export function findBucketLimits(
  book: RuleBook,
  domain: string,
  bucket: BucketId,
  nowMs: number,
): readonly CountedKey[] | 'allow' | 'deny' {
  const level = findDomain(book.definition, domain)
  const { matched, missing = [] } =
    level === undefined
      ? book.resolve({ ...factsOf(domain, { entries: bucket }), hasUnorderedKeys: true }, nowMs)
      : { matched: matchConfigured(book, domain, level, bucket, nowMs) }
  const enforced = matched.filter(({ rule }) => rule.mode === 'enforce')
  const isDenied = missing.some(({ rule }) => rule.mode === 'enforce')
  if (isDenied || enforced.some(({ isBlocked }) => isBlocked)) return 'deny'
  const keys = enforced.flatMap(({ rule: { name }, counter, key, limits }): CountedKey[] => {
    if (counter === undefined) return []
    const ofRegion = book.regionCounters.get(counter)
    const inRegion = ofRegion === undefined ? [] : [{ name, rule: ofRegion, key }]
    return [{ name, rule: counter, key, limits }, ...inRegion]
  })
  return keys.length === 0 ? 'allow' : keys
}

function matchConfigured(
  book: RuleBook,
  domain: string,
  level: DescriptorLevel,
  bucket: BucketId,
  nowMs: number,
): Matched[] {
  const entries = inConfiguredOrder(level, bucket, { left: SEARCH_STEPS_MAX })
  const prepared = entries && prepareCheck(domain, level, { entries }, 1)
  if (prepared === undefined || 'error' in prepared || prepared.check === undefined) return []
  if (prepared.counted?.mode === 'shadow') return []
  const { rule, key, configured } = prepared.check
  const matched = book.named(rule, key, () => undefined, nowMs, undefined, { configured })
  return matched === undefined ? [] : [matched]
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
