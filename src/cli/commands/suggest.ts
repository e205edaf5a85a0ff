import {
  PERIODS_MS,
  type PeakList,
  type PeakPeriod,
} from '../../limited-keys/usage/cluster-peaks.ts'
import { type KeyPeak, KeyPeaks } from '../../limited-keys/usage/key-peaks.ts'
import { findUnknownRule } from '../../rules/rule-book.ts'
import { countText } from '../../terminal/count-text.ts'
import { CommandError, type ExitCode } from '../../terminal/exit-code.ts'
import { renderTable } from '../../terminal/table.ts'
import type { Terminal } from '../../terminal/terminal.ts'
import { keysInLog } from '../dry-run/keys-in-log.ts'
import { type AdminCommandOptions, requestOrFail, unexpectedResponseError } from '../node-client.ts'
import { queryText } from './limits/selection.ts'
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
  readonly highest: readonly KeyPeak[]
}

const SHOWN_KEYS = 10
/** A key that has used this many times its usual amount needs a look before it gets a higher limit. */
const UNUSUAL = 10

/** `weir suggest` */
export async function suggestLimit(options: SuggestOptions, terminal: Terminal): Promise<ExitCode> {
  const { rule, per, refuse, output } = options
  const { peaks, keys, missing } = await findPeaks(options)
  printMissing(missing, terminal)
  const suggestion = suggest({ peaks, keys, missing }, per, refuse)
  if (output === 'json') terminal.print(JSON.stringify(suggestion ?? {}))
  else if (suggestion === undefined) terminal.print(`no use of ${rule} is known`)
  else printSuggestion(rule, per, suggestion, terminal)
  return 'ok'
}

async function findPeaks(options: SuggestOptions): Promise<PeakList> {
  const { admin, rule, per, log, rules } = options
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
    return { peaks: peaks.highest(keys), keys, missing: [] }
  }
  const path = `/api/v1/usage/peaks${queryText({ rule, per, since: options.since })}`
  const body = await requestOrFail(admin, { method: 'GET', path }, options)
  if (typeof body === 'object' && body !== null && 'peaks' in body) return body as PeakList
  throw unexpectedResponseError(admin)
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
    highest: peaks.slice(0, SHOWN_KEYS),
  }
}

/** To two digits: 317 becomes 320. */
function roundUp(count: number): number {
  const unit = 10 ** Math.max(0, Math.floor(Math.log10(Math.max(1, count))) - 1)
  return Math.ceil(count / unit) * unit
}

function printSuggestion(
  rule: string,
  per: PeakPeriod,
  { limit, refused, keys, highest }: Suggestion,
  terminal: Terminal,
): void {
  const rows = highest.map(({ key, most, startMs, usual }) => {
    const isUnusual = usual > 0 && most >= UNUSUAL * usual
    const time = new Date(startMs).toISOString()
    return [key, `${most}`, time, `${Math.round(usual)}`, isUnusual ? 'unusual' : '']
  })
  const heading = ['KEY', `MOST IN A ${per.toUpperCase()}`, 'WHEN', 'USUALLY', '']
  for (const line of renderTable(heading, rows, terminal)) terminal.print(line)
  terminal.print('')
  terminal.print(`${limit} would have refused ${refused} of about ${countText(keys, 'key')}.`)
  terminal.print('Try it with a part of the keys first:')
  terminal.print(`  weir rollout start --rule ${rule} --limits ${limit}`)
}
