import type { OtherDecision } from '../../../rules/evaluation/rule-answer.ts'
import { fittingReport } from '../../../runtime/cluster/node-reports.ts'
import { PAIRS, type PairCounts } from '../../../telemetry/metrics/comparison-metrics.ts'
import type { KeyNaming } from '../top/top-keys.ts'
import { type ComparedAnswer, noPairs, pairOf } from './compared-decisions.ts'
import { type DifferingKey, DifferingKeys } from './differing-keys.ts'

/** The comparison of one rule on one node. */
export interface RuleReport {
  readonly rule: string
  /** When the first check was compared. */
  readonly sinceMs: number
  readonly counts: PairCounts
  /** Those with most differences come first. */
  readonly keys: readonly DifferingKey[]
}

interface ComparedRule {
  readonly sinceMs: number
  readonly counts: PairCounts
  readonly keys: DifferingKeys
}

export interface NodeComparisonOptions {
  readonly nodeName: string
  /** What other nodes and people see of a key. */
  readonly nameOf: KeyNaming
  readonly nowMs: () => number
  /** The rules in force. */
  readonly book: () => {
    readonly version: string
    readonly definitions: readonly { readonly name: string }[]
  }
}

/** Compares the decisions of this node with those of another limiter. */
export class NodeComparison {
  readonly #options: NodeComparisonOptions
  readonly #rules = new Map<string, ComparedRule>()
  /** Has only rules that exist, which bounds its size. */
  readonly #totals = new Map<string, PairCounts>()
  #rulesVersion: string

  constructor(options: NodeComparisonOptions) {
    this.#options = options
    this.#rulesVersion = options.book().version
  }

  /** The counts of each rule since the node has started, for monitoring. */
  get totals(): ReadonlyMap<string, Readonly<PairCounts>> {
    this.#forgetFormerRules()
    return this.#totals
  }

  /** `key`: empty if the request has no value for it. */
  add(key: string, answer: ComparedAnswer, other: OtherDecision): void {
    this.#forgetFormerRules()
    const { rule, limit, remaining } = answer
    const pair = pairOf(!answer.allowed || answer.reason === 'shadow', other === 'denied')
    const totals = this.#totals.get(rule) ?? noPairs()
    totals[pair] += 1
    this.#totals.set(rule, totals)
    const compared = this.#rules.get(rule) ?? this.#create()
    compared.counts[pair] += 1
    this.#rules.set(rule, compared)
    if (pair === 'bothAllow' || pair === 'bothDeny') return
    const reason = answer.shadowed ?? answer.reason
    const time = new Date(this.#options.nowMs()).toISOString()
    const node = this.#options.nodeName
    compared.keys.add(key, pair, { time, node, reason, limit, remaining })
  }

  /** Returns the rules with as many keys as fit into a message to another node. */
  report(wantedRule: string | undefined, wantedLength: number): readonly RuleReport[] {
    this.#forgetFormerRules()
    const rules = [...this.#rules].filter(([rule]) => (wantedRule ?? rule) === rule)
    return fittingReport(wantedLength, (length) =>
      rules.map(([rule, { sinceMs, counts, keys }]) => {
        const named = keys
          .highest(length)
          .map((one) => ({ ...one, key: this.#name(rule, one.key) }))
        return { rule, sinceMs, counts, keys: named }
      }),
    )
  }

  #name(rule: string, key: string): string {
    return key === '' || rule === '' ? key : this.#options.nameOf(rule, key)
  }

  #create(): ComparedRule {
    return { sinceMs: this.#options.nowMs(), counts: noPairs(), keys: new DifferingKeys() }
  }

  /** Decisions by former limits say nothing about the present ones. */
  #forgetFormerRules(): void {
    const { version, definitions } = this.#options.book()
    if (version === this.#rulesVersion) return
    this.#rulesVersion = version
    this.#rules.clear()
    const names = new Set(['', ...definitions.map(({ name }) => name)])
    for (const rule of this.#totals.keys()) if (!names.has(rule)) this.#totals.delete(rule)
  }
}

/** Adds the counts of several nodes. */
export function sumPairs(all: readonly PairCounts[]): PairCounts {
  const sums = noPairs()
  for (const counts of all) for (const pair of PAIRS) sums[pair] += counts[pair]
  return sums
}
