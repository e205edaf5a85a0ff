import type { DescriptorValues, Id } from '../../base/descriptor-values.ts'
import type { LoadReport } from '../../control/adaptive/controller/load-totals.ts'
import type { LimitsInput, OtherDecision } from '../../rules/evaluation/rule-answer.ts'
import type {
  BatchAnswer,
  ClientAnswer,
  Decided,
  FailedAdjustment,
  ReserveAnswer,
  SettledReservation,
  UsageAnswer,
} from './answer.ts'
import type { KeysAnswer } from './keys-answer.ts'
import type { Priority } from './priority.ts'

/** One check. `Rule`: the names of the rules, if the compiler knows them. */
export interface Check<Key extends Id = string, Rule extends string = string> {
  readonly rule: Rule
  /** Who is limited: text or an id. If it is empty or has more than 256 bytes, its SHA-256 is sent. */
  readonly key: Key
  /**
   * Tokens to take, a whole number from 0 (take none, only check) to the rule's smallest burst.
   * Default: the cost of the rule.
   */
  readonly cost?: number | undefined
  /** Names and values by which the rule can choose its tier and billing day. */
  readonly descriptors?: DescriptorValues | undefined
  /**
   * The limits of this key, such as `[{ rate: '5000/m', burst: 500 }]`. The rule must allow it with
   * `limits_from_request`. Default: the limits of the rule.
   */
  readonly limits?: LimitsInput | undefined
  /** What another limiter decided, for a trial beside it. Only for `check` and `checkAll`. */
  readonly compare?: OtherDecision | undefined
  /**
   * How long the work may wait, 0 to 60,000. It then starts after `delayMs` of the answer. Only for
   * `slot`, `check`, `checkAll` and `reserve`.
   */
  readonly maxWaitMs?: number | undefined
  /**
   * If true, the answer says what the key has used of each limit. Only for `slot`, `check`, `checkAll` and
   * `reserve`.
   */
  readonly usage?: boolean | undefined
}

/** Tokens or permits that return. */
export interface Refund<Rule extends string = string> extends Check<Id, Rule> {
  /** Milliseconds since the answer of the check. It says which permit returns: an expired one frees no other. */
  readonly ageMs?: number | undefined
}

/** One rule of a joint check, with its own key and cost. */
export type Step<Key extends Id = string, Rule extends string = string> = Omit<
  Check<Key, Rule>,
  'compare' | 'maxWaitMs' | 'usage'
>

/** Several rules with one verdict: all steps take their tokens, or none does. */
export interface StepsCheck<Key extends Id = string, Rule extends string = string>
  extends Pick<Check, 'maxWaitMs' | 'usage'> {
  /** 1 to 8 steps. No two of them have the same rule and key. */
  readonly all: readonly Step<Key, Rule>[]
}

/** The same check for many keys of one rule. */
export interface KeysCheck<Rule extends string = string>
  extends Omit<Check<string, Rule>, 'key' | 'compare' | 'maxWaitMs' | 'usage'> {
  /** 1 to 1,000 keys. */
  readonly keys: readonly Id[]
}

/** A question about keys of one rule. A key's own values have precedence over those for all keys. */
export interface UsageQuestion<Rule extends string = string>
  extends Pick<Check<string, Rule>, 'rule' | 'descriptors' | 'limits'> {
  /** Up to 1,000 keys. */
  readonly keys: readonly (Id | Pick<Check<Id>, 'key' | 'descriptors' | 'limits'>)[]
  /** Also shows what blocked keys have used, under the limits that they have without the block. */
  readonly includeBlocked?: boolean | undefined
}

/** A check whose cost is an estimate. */
export interface ReserveCheck<Rule extends string = string>
  extends Omit<Check<Id, Rule>, 'compare' | 'maxWaitMs'> {
  /** Milliseconds in which you will settle it, 1 to 3,600,000. Default: an hour. */
  readonly forMs?: number | undefined
  /**
   * How long the work may wait, 0 to 60,000. With it, `reserve` resolves when the work may start,
   * like `slot`.
   */
  readonly maxWaitMs?: number | undefined
}

/** A joint check whose costs are estimates. One reservation settles all its steps. */
export type ReserveStepsCheck<Rule extends string = string> = StepsCheck<Id, Rule> &
  Pick<ReserveCheck, 'forMs'>

/** The actual cost of a reservation. */
export interface Settlement {
  /** From the answer to `reserve`. If it is undefined, nothing was reserved. */
  readonly reservation: string | undefined
  /** Tokens that were used, a whole number from 0. */
  readonly cost: number
}

/** The actual costs of a reservation with several steps. */
export interface StepsSettlement<Rule extends string = string>
  extends Pick<Settlement, 'reservation'> {
  /**
   * Tokens that were used, by the name of the rule. A step that is not named keeps its reserved
   * cost, but its permits return.
   */
  readonly costs: Readonly<Partial<Record<Rule, number>>>
}

export interface CallOptions {
  /**
   * Ends the wait and throws the reason of the signal. A check that waits for its turn frees its
   * place. The check may still be counted.
   */
  readonly signal?: AbortSignal
  /**
   * How important the call is while the node is overloaded. It rejects `low` ones first, and `high`
   * ones last. Default: `normal`.
   */
  readonly priority?: Priority
  /** The header `traceparent` of the work. The spans of the node continue this trace. */
  readonly traceparent?: string
  /** Replaces the client's setting for this call. */
  readonly onFailure?: 'open' | 'closed'
}

/**
 * Sends checks to nodes over HTTP. Calls can be concurrent. Use one client for the whole program:
 * it keeps connections, and remembers which nodes respond.
 *
 * All methods throw `WeirRequestError` for an error of the caller, and the reason of the signal if
 * it is aborted.
 */
export interface Client<Rule extends string = string> {
  /**
   * How many checks `onFailure` has decided since the client was created. When a node answers again, the
   * client adds them to its metric `rate_limiter_client_failures_total`.
   */
  readonly failureCount: number
  /** Decides one check. If no node responds within `deadlineMs`, `onFailure` answers. */
  check(check: Check<Id, Rule> | StepsCheck<Id, Rule>, options?: CallOptions): Promise<ClientAnswer>
  /**
   * Like `check`, but resolves when the work may start. Calls wait in the order of their arrival. It
   * is denied as soon as its turn cannot come within `maxWaitMs`, and then takes nothing. Answers
   * within `maxWaitMs` plus `deadlineMs`.
   */
  slot(
    check: (Check<Id, Rule> | StepsCheck<Id, Rule>) & { readonly maxWaitMs: number },
    options?: CallOptions,
  ): Promise<ClientAnswer>
  /**
   * Decides up to 1,000 checks in one call, independently. The answers have the same order. An
   * invalid check has an error in place of its answer.
   */
  checkAll(
    checks: readonly (Check<Id, Rule> | StepsCheck<Id, Rule>)[],
    options?: CallOptions,
  ): Promise<BatchAnswer[]>
  /**
   * Decides many keys of one rule in one call, independently. This costs less than `checkAll`. Each
   * field of the answer is a list with one element for each key, in their order. If any key is
   * invalid, none is counted.
   */
  checkKeys(check: KeysCheck<Rule>, options?: CallOptions): Promise<KeysAnswer>
  /**
   * Like `check`, for work whose cost is known only afterwards: takes an estimate, which `settle`
   * corrects.
   */
  reserve(
    check: ReserveCheck<Rule> | ReserveStepsCheck<Rule>,
    options?: CallOptions,
  ): Promise<ReserveAnswer>
  /**
   * Returns the tokens that were not needed, or takes the missing ones, even above the limit. Only
   * the first settlement of a reservation counts, so this can always be repeated. Returns undefined
   * if nothing was reserved.
   */
  settle(
    settlement: Settlement | StepsSettlement<Rule>,
    options?: CallOptions,
  ): Promise<SettledReservation | FailedAdjustment | undefined>
  /** What keys have used of each limit. It changes nothing. `onFailure` does not apply. */
  usage(question: UsageQuestion<Rule>, options?: CallOptions): Promise<UsageAnswer>
  /** Returns tokens, never above the burst. The answer is the state of the key afterwards. */
  refund(check: Refund<Rule>, options?: CallOptions): Promise<Decided | FailedAdjustment>
  /** Takes tokens, even above the limit. The answer is the state of the key afterwards. */
  penalty(check: Check<Id, Rule>, options?: CallOptions): Promise<Decided | FailedAdjustment>
  /** Says how a service has answered, for a rule with `adapt`. Returns whether a node has it. */
  report(report: LoadReport & { readonly rule: Rule }, options?: CallOptions): Promise<boolean>
  /** Counts a request whose proxy the application does not trust, for the next report to a node. */
  noteUntrustedProxy?(): void
  /**
   * Waits for the calls in progress, at most until their deadline, and closes the connections. Can
   * be called twice.
   */
  close(): Promise<void>
}
