import { countText } from '../../base/terminal/count-text.ts'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { defaultAlgorithm } from '../../control/managed/limit-index.ts'
import type { LimitPage } from '../../control/managed/limit-list.ts'
import { limitsText } from '../../control/managed/limits-text.ts'
import {
  PERIODS_MS,
  type PeakList,
  type PeakPeriod,
} from '../../insight/keys/usage/cluster-peaks.ts'
import { type KeyPeak, KeyPeaks } from '../../insight/keys/usage/key-peaks.ts'
import { isTiered } from '../../rules/definition.ts'
import { writtenLimits } from '../../rules/render-limit.ts'
import { findUnknownRule } from '../../rules/rule-book.ts'
import { keysInLog } from '../dry-run/keys-in-log.ts'
import type { AdminCommandOptions } from '../node-client.ts'
import { readAdmin } from '../node-requests.ts'
import { printTable } from '../print-list.ts'
import { PATH } from './limits/selection.ts'
import { loadRulesOrFail } from './rules/rules.ts'
import { printMissing } from './usage.ts'

interface SuggestOptions extends AdminCommandOptions {
  readonly rule: string
  readonly since: string
  readonly per: PeakPeriod
  /** Percent of the keys that the limit may refuse. */
  readonly refuse: number
  readonly log?: string
  readonly rules?: string
}

/** A limit that would have refused some keys, with those that have used most. */
interface Suggestion {
  readonly limit: string
  /** The keys above the limit. */
  readonly refused: number
  readonly keys: number
  /** The first keys, those above the limit, and unusual ones. */
  readonly highest: readonly KeyPeak[]
}

/** What keys have used, and the limits that their rule has, as they are written. */
interface Use extends PeakList {
  readonly present: unknown
}

const SHOWN_KEYS = 10
/** A key that has used this many times its usual amount needs a look before it gets a higher limit. */
const UNUSUAL = 10

/** `weir suggest` */
export async function suggestLimit(options: SuggestOptions, terminal: Terminal): Promise<ExitCode> {
  const { rule, per, refuse, output } = options
  const use = await findUse(options)
  printMissing(use.missing, terminal)
  if (use.storedSince !== undefined) {
    terminal.printError(`minutes are stored since ${use.storedSince}: --per hour reads earlier use`)
  }
  const suggestion = suggest(use, per, refuse)
  if (output === 'json') terminal.print(JSON.stringify(suggestion ?? {}))
  else if (suggestion === undefined) terminal.print(`no use of ${rule} is known`)
  else {
    printSuggestion(per, suggestion, terminal)
    printCommand(rule, suggestion.limit, use.present, terminal)
  }
  return 'ok'
}

async function findUse(options: SuggestOptions): Promise<Use> {
  const { rule, per, since, log, rules } = options
  if ((log === undefined) !== (rules === undefined)) {
    throw new CommandError('--log and --rules belong together', { exit: 'usage' })
  }
  if (log !== undefined && rules !== undefined) {
    const book = await loadRulesOrFail(rules)
    const unknownRule = findUnknownRule(book, rule)
    if (unknownRule !== undefined) {
      throw new CommandError(unknownRule.detail, { exit: 'configuration' })
    }
    const peaks = new KeyPeaks(PERIODS_MS[per])
    for await (const { key, atMs } of keysInLog(book, rule, log)) peaks.add(key, atMs, 1)
    const keys = peaks.keyCount
    const limits = book.definitions.find(({ name }) => name === rule)?.limits ?? []
    const present = isTiered(limits) ? undefined : writtenLimits(limits, defaultAlgorithm(book))
    return { peaks: peaks.highest(keys), keys, missing: [], present }
  }
  const query = { rule, per, since }
  const list = await readAdmin<PeakList>(options, '/api/v1/usage/peaks', query, 'peaks')
  const page = await readAdmin<LimitPage>(options, PATH, { rule, key: '', origin: 'all' }, 'limits')
  return { ...list, present: page.limits[0]?.limits }
}

/** Undefined if no key is known. */
function suggest(
  { peaks, keys }: PeakList,
  per: PeakPeriod,
  percent: number,
): Suggestion | undefined {
  const allowed = Math.floor((Math.max(keys, peaks.length) * percent) / 100)
  const last = peaks[Math.min(allowed, peaks.length - 1)]
  if (last === undefined) return undefined
  const count = roundUp(last.most)
  return {
    limit: `${count}/${per.charAt(0)}`,
    refused: peaks.filter(({ most }) => most > count).length,
    keys: Math.max(keys, peaks.length),
    highest: peaks.filter((peak, at) => at < SHOWN_KEYS || peak.most > count || isUnusual(peak)),
  }
}

function isUnusual({ most, usual }: KeyPeak): boolean {
  return usual > 0 && most >= UNUSUAL * usual
}

/** To two digits: 317 becomes 320. */
function roundUp(count: number): number {
  const unit = 10 ** Math.max(0, Math.floor(Math.log10(Math.max(1, count))) - 1)
  return Math.ceil(count / unit) * unit
}

function printSuggestion(
  per: PeakPeriod,
  { limit, refused, keys, highest }: Suggestion,
  terminal: Terminal,
): void {
  const rows = highest.map((peak) => {
    const { key, most, startMs, usual } = peak
    const time = new Date(startMs).toISOString()
    return [key, `${most}`, time, `${Math.round(usual)}`, isUnusual(peak) ? 'unusual' : '']
  })
  const heading = ['KEY', `MOST IN A ${per.toUpperCase()}`, 'WHEN', 'USUALLY', '']
  printTable(heading, rows, terminal)
  terminal.print('')
  terminal.print(`${limit} would have refused ${refused} of about ${countText(keys, 'key')}.`)
}

/** The command replaces the rate of the same period. The other limits of the rule stay. */
function printCommand(rule: string, rate: string, present: unknown, terminal: Terminal): void {
  const limits = Array.isArray(present) ? (present as readonly { readonly rate: string }[]) : []
  const periodOf = (text: string) => text.slice(text.indexOf('/'))
  const others = limits.filter((limit) => periodOf(limit.rate) !== periodOf(rate))
  const list = `'${JSON.stringify([{ rate }, ...others])}'`
  if (limits.length > 0) terminal.print(`The rule has ${limitsText(limits)} now.`)
  terminal.print('Try it with a part of the keys first:')
  terminal.print(`  weir rollout start --rule ${rule} --limits ${others.length > 0 ? list : rate}`)
}
