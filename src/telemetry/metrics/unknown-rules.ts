import { RULE_NAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { RULE_NAME_PATTERN } from '../../rules/definition.ts'

/** Maximum number of names at a time. Each is a series of the metrics. */
const NAMES_MAX = 16
/** A name is forgotten after this time without a check. */
const KEPT_MS = 300_000
/** Stands for all names that no rule can have, and for those above `NAMES_MAX`. */
const OTHER_NAMES = '(other)'
/** Capitals are shown, too, because they can be the mistake. */
const RULE_NAME = new RegExp(RULE_NAME_PATTERN, 'i')

/** The checks of the last minutes that have named a rule or an Envoy domain which this node lacks, such as a renamed one. */
export class UnknownRules {
  readonly #byName = new Map<string, { checks: number; lastMs: number }>()
  readonly #onNewName: ((name: string) => void) | undefined
  #nowMs = 0

  constructor(onNewName?: (name: string) => void) {
    this.#onNewName = onNewName
  }

  get checksByName(): ReadonlyMap<string, { readonly checks: number }> {
    return this.#byName
  }

  count(rule: string): void {
    const hasRoom = this.#byName.has(rule) || this.#byName.size < NAMES_MAX
    const isName = rule.length <= RULE_NAME_BYTES_MAX && RULE_NAME.test(rule)
    const name = hasRoom && isName ? rule : OTHER_NAMES
    const checks = this.#byName.get(name)?.checks ?? 0
    this.#byName.set(name, { checks: checks + 1, lastMs: this.#nowMs })
    if (checks === 0) this.#onNewName?.(name)
  }

  /** Call it when the node has got the rule. */
  forget(rule: string): void {
    this.#byName.delete(rule)
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs
    for (const [name, seen] of this.#byName) {
      // Checks can arrive before the first tick.
      seen.lastMs ||= nowMs
      if (nowMs - seen.lastMs > KEPT_MS) this.#byName.delete(name)
    }
  }
}
