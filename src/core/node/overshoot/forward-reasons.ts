import { ruleOfLimitsName } from '../../limiter/tables/limits-name.ts'

/**
 * Why a node has not admitted a check of a rule with `overshoot` at once.
 *
 * - `request`: the check asks for `usage`, costs 0, may wait, reserves tokens, or follows an adjustment. Or it
 *   has limits on which `overshoot` has no effect.
 * - `headers`: only the owner knows the numbers for the answer.
 * - `overflow`: the owner has too many near keys to list them.
 * - `change`: the key has just got another owner, or the members or the rules have changed.
 * - `near_limit`: the key is near a limit.
 * - `cap`: the check costs more than this node may still admit of the key.
 * - `no_cap`: the total has fewer tokens than there are nodes, and this node has none.
 * - `key_limits`: the owner has not decided the key by these limits yet.
 * - `partition`: this side of a split has only a share of the limits.
 */
export const FORWARD_REASONS = [
  'request',
  'headers',
  'overflow',
  'change',
  'near_limit',
  'cap',
  'no_cap',
  'key_limits',
  'partition',
] as const
export type ForwardReason = (typeof FORWARD_REASONS)[number]

/** Counts the forwarded checks since the start of the node. */
export class ForwardCounts {
  /** By the name of the counter, or of its rule. */
  readonly byRule = new Map<string, Map<ForwardReason, number>>()

  add(name: string, reason: ForwardReason, checks = 1): void {
    const rule = ruleOfLimitsName(name)
    const counts = this.byRule.get(rule) ?? new Map<ForwardReason, number>()
    this.byRule.set(rule, counts.set(reason, (counts.get(reason) ?? 0) + checks))
  }

  /** Moves the counts of each counter to its rule. Without a rule, they end. */
  regroup(ruleOf: (counter: string) => string | undefined): void {
    const counters = [...this.byRule]
    this.byRule.clear()
    for (const [counter, counts] of counters) {
      const rule = ruleOf(counter)
      if (rule !== undefined) for (const [reason, checks] of counts) this.add(rule, reason, checks)
    }
  }
}
