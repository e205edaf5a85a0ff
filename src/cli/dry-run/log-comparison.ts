import { alignColumns } from '../../base/terminal/table.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { noPairs, pairOf } from '../../insight/keys/comparison/compared-decisions.ts'
import { DifferingKeys } from '../../insight/keys/comparison/differing-keys.ts'
import type { PairCounts } from '../../telemetry/metrics/comparison-metrics.ts'
import type { DryRunResult } from './dry-run.ts'

/** Number of printed keys, those with most differences. */
const KEYS_MAX = 10
const SEPARATOR = '\t'

/** Compares the decisions of the rules with the statuses in an access log. */
export class LogComparison {
  readonly #deniedStatus: number
  readonly #counts: PairCounts = noPairs()
  readonly #keys = new DifferingKeys<undefined>()

  /** `deniedStatus`: that of requests which the logged limiter has denied. */
  constructor(deniedStatus: number) {
    this.#deniedStatus = deniedStatus
  }

  /** Whether the log has requests that were denied. */
  get hasDenials(): boolean {
    return this.#counts.bothDeny + this.#counts.onlyOtherDenies > 0
  }

  /** What a rule in shadow mode would refuse counts as denied. */
  add({ denials, matched }: DryRunResult, status: number | undefined): void {
    if (status === undefined) return
    const pair = pairOf(denials.length > 0, status === this.#deniedStatus)
    this.#counts[pair] += 1
    if (pair === 'bothAllow' || pair === 'bothDeny') return
    const { rule, key } = denials[0] ?? matched[0] ?? { rule: '(no rule)', key: '' }
    this.#keys.add(`${rule}${SEPARATOR}${key}`, pair, undefined)
  }

  lines(terminal: Terminal): string[] {
    const { bothAllow, bothDeny, onlyWeirDenies, onlyOtherDenies } = this.#counts
    const keys = this.#keys.highest(KEYS_MAX).map((one) => {
      const [rule = '', ...key] = one.key.split(SEPARATOR)
      const name = JSON.stringify(key.join(SEPARATOR))
      return [`  ${rule}`, name, `${one.onlyWeirDenies}`, `${one.onlyOtherDenies}`]
    })
    return [
      '',
      terminal.bold(`Compared with the status ${this.#deniedStatus} in the log`),
      ...alignColumns([
        ['  both allow', `${bothAllow}`],
        ['  both deny', `${bothDeny}`],
        ['  only the rules deny', `${onlyWeirDenies}`],
        ['  only the log denies', `${onlyOtherDenies}`],
      ]),
      ...(keys.length === 0
        ? []
        : [
            '',
            terminal.bold('Keys with most differences: only the rules deny, only the log denies'),
            ...alignColumns(keys),
          ]),
    ]
  }
}
