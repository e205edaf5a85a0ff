import type { Node, PendingAnswer } from '../../core/node/node.ts'
import { hasOwnLimits, type Matched } from '../../rules/book/find-limits.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { BLOCKED } from '../../rules/definition.ts'
import type { RuleCheck, RuleCheckResult } from '../../rules/evaluation/rule-answer.ts'
import type { RequestFacts } from '../../rules/matching/request-facts.ts'
import { renderLimits } from '../../rules/render-limit.ts'
import { RuleEvaluator } from '../../runtime/checks/rule-evaluator.ts'
import { createCoreNode } from '../../runtime/create-core.ts'

/** The decision about a request. */
export interface DryRunResult {
  readonly allowed: boolean
  /** Why the check is invalid. A node answers it with this error. */
  readonly error?: string
  /** Rules that deny the request, including those in shadow mode and those whose key is missing. */
  readonly denials: readonly DenyingRule[]
  /** All rules that were checked. Empty if no rule matches the request. */
  readonly matched: readonly AppliedRule[]
  /** Whether the request holds a permit of `concurrency`. */
  readonly hasPermit?: boolean
}

/** A rule that was checked, with the key. */
export interface AppliedRule {
  readonly rule: string
  readonly key: string
  /** Whether the rule is in shadow mode and never denies a request. */
  readonly isShadow: boolean
  /** The limits of the key, if it has individual ones. */
  readonly limits?: string
  readonly tier?: string | undefined
  /** Whether the key has other limits than those of its rule or tier. */
  readonly hasOwnLimits?: boolean
  /** Whether the request has no value for the key. Then `key` names the missing value. */
  readonly lacksKey?: boolean
}

export type DenyingRule = AppliedRule

/** Keys that are tracked for each rule. Further keys are denied, as on a node. */
export const KEYS_MAX = 1_000_000

/** A single node in virtual time. It decides like a healthy cluster. */
export class DryRun {
  readonly #book: RuleBook
  readonly #node: Node
  readonly #checks: RuleEvaluator
  #nowMs: number

  constructor(book: RuleBook, startMs: number, keysMax: number) {
    this.#book = book
    this.#nowMs = startMs
    const name = 'dry-run'
    const hashKey = { hi: 1, lo: 2 }
    this.#node = createCoreNode(
      { name, book, transport: undefined, cluster: {}, hashKey, keysMax },
      startMs,
    )
    this.#checks = new RuleEvaluator({
      book,
      nodeName: name,
      nowMs: () => this.#nowMs,
      backend: {
        check: (request) => requireImmediate(this.#node.check(request, this.#nowMs)),
        adjust: (action, request) =>
          requireImmediate(this.#node.adjust(action, request, this.#nowMs)),
      },
      validate: (request) => this.#node.validate(request),
    })
  }

  /**
   * Checks a request by its facts. Time never goes back: an earlier time counts as the latest one.
   */
  checkRequest(facts: RequestFacts, nowMs: number): DryRunResult {
    this.#advance(nowMs)
    return toDryRunResult(this.#checks.check({ facts }))
  }

  /** Checks a rule and key. Returns undefined if the rule does not exist. */
  checkKey(check: RuleCheck, nowMs: number): DryRunResult | undefined {
    this.#advance(nowMs)
    if (!this.#book.definitions.some(({ name }) => name === check.rule)) return undefined
    return toDryRunResult(this.#checks.check(check), check.key)
  }

  #advance(nowMs: number): void {
    this.#nowMs = Math.max(this.#nowMs, nowMs)
    this.#node.tick(this.#nowMs)
    this.#node.drain(this.#nowMs)
  }
}

/** `key` is used for rules whose answer does not have the key. */
function toDryRunResult(
  result: RuleCheckResult | Promise<RuleCheckResult>,
  key = '',
): DryRunResult {
  const answer = requireImmediate(result)
  if (answer.type === 'rejected') {
    const denial = { rule: 'the check', key: answer.detail, isShadow: false }
    return { allowed: false, error: answer.detail, denials: [denial], matched: [] }
  }
  const each = answer.each ?? (answer.rule === '' ? [] : [answer])
  const denied = each.filter(({ allowed, reason }) => !allowed || reason === 'shadow')
  return {
    allowed: answer.allowed,
    hasPermit: each.some(({ permit }) => permit),
    denials: denied.map(({ rule, reason, matched, missing }): DenyingRule => {
      const keyText = missing === undefined ? (matched?.key ?? key) : `no ${missing}`
      const lacksKey = missing !== undefined
      return { rule, key: keyText, isShadow: reason === 'shadow', lacksKey, ...limitsOf(matched) }
    }),
    matched: each
      .filter(({ missing }) => missing === undefined)
      .map(({ rule, matched }) => {
        const isShadow = matched?.rule.mode === 'shadow'
        return { rule, key: matched?.key ?? key, isShadow, ...limitsOf(matched) }
      }),
  }
}

function limitsOf(
  found: Matched | undefined,
): Pick<AppliedRule, 'limits' | 'tier' | 'hasOwnLimits'> {
  if (found === undefined) return {}
  const limits = found.isBlocked ? BLOCKED : found.limits
  return {
    tier: found.tier,
    hasOwnLimits: hasOwnLimits(found.everywhere ?? found),
    ...(limits !== undefined && { limits: renderLimits(limits) }),
  }
}

/** A single node always decides immediately. */
function requireImmediate<T extends { readonly type: string }>(
  result: T | Promise<T> | PendingAnswer,
) {
  if (result instanceof Promise || result.type === 'pending') {
    throw new Error('a single node must answer immediately')
  }
  return result as T
}
