import type { Account, UsedLimit } from '../../../crdt/account.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { AskAgain, RefusalReason } from './decision.ts'
import type { KeyHash } from './key-hash.ts'
import type { LimitPolicy } from './policy.ts'

/**
 * Changes of a key that no limit refuses: give tokens back (`refund`), give back tokens taken at a
 * known time (`undo`), take tokens even without room (`penalise`), or give everything back
 * (`reset`).
 */
export const ADJUSTMENTS = ['refund', 'undo', 'penalise', 'reset'] as const
export type Adjustment = (typeof ADJUSTMENTS)[number]

/**
 * Rules can also `drain` a key: empty the limits that have refused a check. The cost of a drain is
 * that of the check.
 */
export type CounterAdjustment = Adjustment | 'drain'

/** A request to the limiter. */
export interface CheckRequest {
  readonly rule: string
  /** The limited identity: any string of 1 to `KEY_BYTES_MAX` bytes in UTF-8. */
  readonly key: string
  /** Tokens to take: an integer from 0 (only ask) to the rule's smallest burst. */
  readonly cost: number
  /** How long ago the tokens were taken. Default for `undo`: just now. For `refund`: unknown. */
  readonly ageMs?: number | undefined
  /** For `undo`: the work was done, so only permits return, as by a refund. See `permits.ts`. */
  readonly isSettlement?: true | undefined
  /** The limits of this key. Default: those of the rule. */
  readonly limits?: readonly LimitPolicy[] | undefined
  /** How long the caller waits for the answer to a check, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined
  /**
   * How long the work may wait for its slot, up to `MAX_WAIT_MS`. The answer then has `delayMs`.
   * Default: it starts now or never.
   */
  readonly maxWaitMs?: number | undefined
  /** While an adaptive limit is lowered, `low` is refused first. */
  readonly priority?: 'low' | 'normal' | 'high' | undefined
  readonly account?: Account | undefined
}

export const MAX_WAIT_MS = 60_000
/** About 50 days. */
export const AGE_MS_MAX = 2 ** 32 - 1

/** How much of an adaptive limit applies. */
export interface Adaptation {
  /** From 1 to 100. */
  readonly percent: number
  /** Such as "70 % of the limit since 14:02: p95 is 900 ms, wanted 500 ms". Absent if all is well. */
  readonly text?: string
}

/** A check that the evaluation of rules sends to the node. */
export interface BackendCheck extends CheckRequest {
  /** If true, a check gets no cached refusal and is not admitted at once. */
  readonly needsOwner?: boolean | undefined
  /** A check that may be undone brings an empty receipt. Its `undo` names it by the same receipt. */
  readonly receipt?: Receipt | undefined
}

/** Says where a check has taken its tokens, so that its undo gives them back there. */
export interface Receipt {
  /** The node that has decided in place of the owner, if any. */
  fallback: NodeId | undefined
}

/** What a node knows about the key of a check without asking another node. */
export interface KeyEstimate {
  readonly hash: KeyHash
  /** The tokens left by this node's counts, which lack the latest use. Undefined if it is no replica. */
  readonly remaining: number | undefined
  /**
   * Who will probably decide: this node, a `peer`, a peer in a `distant` region, or a lease, an
   * allotment or the overshoot (`prepaid`). These three answer no check with cost 0.
   */
  readonly decider: 'self' | 'peer' | 'distant' | 'prepaid'
}

/**
 * What a node knows about a check without asking another node:
 *
 * - The answer, if the owner has given it within the last gossip interval, it took no tokens, and it still holds.
 * - `lacks_room`: the check will be refused, unless tokens were given back.
 * - `was_refused`: the wait of a refusal has just ended, so the checks of all nodes compete for a few tokens.
 */
export type Recollection = Answer | 'lacks_room' | 'was_refused' | undefined

/** Like `CheckRequest`, for a key whose text is not known at this node. */
export interface HashedCheckRequest {
  readonly rule: string
  readonly key: KeyHash
  readonly cost: number
  /** For `undo`: how long ago the tokens were taken. Default: just now. */
  readonly ageMs?: number | undefined
  /** For `undo`: the work was done, so only permits return, as by a refund. See `permits.ts`. */
  readonly isSettlement?: true | undefined
  readonly account?: Account | undefined
}

/**
 * Who decided: the key's owner (`owner`), this node with a lease from the owner (`lease`), a
 * fallback for the owner (`replica`), an earlier answer of the owner (`cache`), this node if it
 * has no linked peer or counts nothing (`local`), the holder in this node's region (`region`), or this
 * node within the `overshoot` of the rule (`at_once`).
 */
export type DecidedBy = 'owner' | 'lease' | 'replica' | 'cache' | 'local' | 'region' | 'at_once'

/**
 * How reliable the answer is: `exact` from the owner; `degraded` from a fallback while the owner is
 * unreachable; `partitioned` while members that may be alive are unreachable. A rule with
 * `overshoot` has `bounded` in place of `exact`, which is no fault.
 */
export type Consistency = 'exact' | 'bounded' | 'degraded' | 'partitioned'

/** All possible reasons; also a metric label. */
export type Reason = 'under_limit' | RefusalReason

/** The answer to a check: the decision, who made it, and how far it can be off. */
export interface Answer {
  readonly type: 'answer'
  readonly allowed: boolean
  readonly rule: string
  /** The burst of the limit that the numbers describe. */
  readonly limit: number
  readonly remaining: number
  /**
   * 0 if allowed. Otherwise, the milliseconds after which the same check is allowed if no other
   * check takes tokens.
   */
  readonly retryAfterMs: number
  readonly resetMs: number
  readonly reason: Reason
  readonly decidedBy: DecidedBy
  readonly consistency: Consistency
  /**
   * Maximum number of tokens that may have been admitted above the limit under the conditions of
   * this answer.
   */
  readonly overshootBound: number
  /**
   * The share of the limits that this side of the network may admit, from 0 to 1; 1 while all
   * members are reachable.
   */
  readonly weight: number
  /** Names of the key's owner and of the answering node. */
  readonly owner: string
  readonly node: string
  /**
   * The limit of the rule that the numbers describe. Used for response headers, not part of the
   * JSON.
   */
  readonly limitIndex: number
  /**
   * For a leaky bucket, or a check with `maxWaitMs`: milliseconds to wait before starting the work, so
   * that it runs at the rate.
   */
  readonly delayMs?: number | undefined
  /** Only for a rule with `adapt`. */
  readonly adapt?: Adaptation | undefined
  /**
   * True if the check has taken a permit of a `concurrency` limit, otherwise absent. When the work ends,
   * return it with a refund of the same rule, key and cost and its `ageMs`, or settle the reservation.
   */
  readonly permit?: boolean | undefined
  /**
   * Only if the check asks for its usage: the tokens in use of the limit that the numbers describe. Unlike
   * `limit - remaining`, it does not depend on a lease, a lowered limit or the share of a split.
   */
  readonly used?: number | undefined
  /** With `used`: the state of each limit. Not part of the JSON. */
  readonly limitStates?: readonly LimitState[] | undefined
}

/** An answer as the core gives it. No client sees `askAgain`. */
export interface ProvisionalAnswer extends Answer {
  readonly askAgain?: AskAgain | undefined
}

export interface LimitState extends UsedLimit {
  readonly policy: LimitPolicy
}

/**
 * Why the limiter cannot process a check. Stable codes, listed in docs/reference/errors.md.
 * `rule_not_loaded`: this node does not have the rule, but other nodes have other rules and may have
 * this one. `overloaded`: this node has no time for checks of the rule, whose priority is low.
 */
export type RejectionCode =
  | 'unknown_rule'
  | 'rule_not_loaded'
  | 'overloaded'
  | 'invalid_cost'
  | 'invalid_key'
  | 'invalid_wait'
  | 'invalid_steps'
  | 'limits_not_accepted'
  | 'invalid_limits'
  | 'too_many_limits'
  | 'invalid_billing_day'

/** The request cannot be decided. Nothing was counted. */
export interface Rejection {
  readonly type: 'rejected'
  readonly code: RejectionCode
  /** What is wrong, where, and how to fix it. */
  readonly detail: string
}

/** Maximum length of a key, in bytes of UTF-8. */
export const KEY_BYTES_MAX = 256
