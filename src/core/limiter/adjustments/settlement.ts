import type { KeyHash } from '../key-hash.ts'
import { SLOTS_RULE } from '../modifiers/slot-record.ts'
import type { Rule } from '../policy.ts'

/**
 * Maximum time between reservation and settlement, in milliseconds. A settlement is remembered for
 * this long.
 */
export const RESERVATION_MS_MAX = 3_600_000

/**
 * Counts settlements: one token per reservation, for as long as the reservation could be settled
 * again.
 */
export const SETTLEMENT_RULE: Rule = {
  name: '~settled',
  limits: [
    {
      rate: { count: 1, periodMs: RESERVATION_MS_MAX },
      burst: 1,
      algorithm: { type: 'sliding-window' },
      // A reservation is still valid in the millisecond in which it expires.
      keepsWholeSlices: true,
    },
  ],
  // A side of a partition cannot know whether the other side has settled the reservation. It
  // settles it, because the tokens were taken.
  onPartition: 'open',
  isInternal: true,
}

/**
 * Counts the resets of each key, under the hash of the key, so that both have the same owner. A
 * decision from before a reset can then be recognised afterwards, without comparing clocks.
 */
export const RESET_RULE: Rule = {
  name: '~reset',
  limits: [
    {
      rate: { count: 1_000_000, periodMs: 24 * RESERVATION_MS_MAX },
      burst: 1_000_000,
      algorithm: { type: 'sliding-window' },
    },
  ],
  onPartition: 'open',
  isInternal: true,
}

/** Adds the rules that every node needs for itself: for settlements, resets and slots. */
export function withInternalRules(rules: readonly Rule[]): readonly Rule[] {
  return [...rules, SETTLEMENT_RULE, RESET_RULE, SLOTS_RULE]
}

/** The key that a settlement uses up. Its owner is the owner of the reservation's key. */
export function settlementKey({
  key,
  nonce,
}: {
  readonly key: KeyHash
  readonly nonce: number
}): KeyHash {
  return { hi: key.hi, lo: nonce }
}
