import { countText } from '../../base/terminal/count-text.ts'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { limitsText } from '../../control/managed/views/limits-text.ts'
import type { KeyPeak } from '../../insight/keys/usage/key-peaks.ts'
import { findUnknownRule } from '../../rules/book/rule-book.ts'
import { withReplay } from '../dry-run/log-replay.ts'
import type { AdminCommandOptions } from '../node-client.ts'
import { printTable } from '../print-list.ts'
import { adviceFromLog } from '../suggestion/from-log.ts'
import { adviceFromNodes } from '../suggestion/from-nodes.ts'
import {
  type Advice,
  type Goal,
  refusableKeys,
  type Suggestion,
} from '../suggestion/suggested-limit.ts'
import { loadRulesOrFail } from './rules/rules.ts'
import { printMissing } from './usage.ts'

interface SuggestOptions extends AdminCommandOptions, Goal {
  readonly since: string
  readonly log?: string
  readonly rules?: string
}

const SHOWN_KEYS = 10
/** A key that has used this many times its usual amount needs a look before it gets a higher limit. */
const UNUSUAL = 10

/** `weir suggest` */
export async function suggestLimit(options: SuggestOptions, terminal: Terminal): Promise<ExitCode> {
  const advice = await findAdvice(options, terminal)
  for (const note of advice.notes) terminal.printError(note)
  if (options.output === 'json') terminal.print(JSON.stringify(toJson(advice)))
  else printAdvice(advice, options, terminal)
  return 'ok'
}

async function findAdvice(options: SuggestOptions, terminal: Terminal): Promise<Advice> {
  const { rule, log, rules } = options
  if ((log === undefined) !== (rules === undefined)) {
    throw new CommandError('--log and --rules belong together', { exit: 'usage' })
  }
  if (log === undefined || rules === undefined) {
    const advice = await adviceFromNodes(options)
    printMissing(advice.missing, terminal)
    return advice
  }
  const book = await loadRulesOrFail(rules)
  const unknownRule = findUnknownRule(book, rule)
  if (unknownRule !== undefined) {
    throw new CommandError(unknownRule.detail, { exit: 'configuration' })
  }
  return withReplay(log, (replay) => adviceFromLog(book, replay, options))
}

/** With tiers, the fields at the top are those of the first tier. */
function toJson({ suggestions, replayed }: Advice): object {
  const all = suggestions.map((suggestion) => {
    const { use, rate: limit, limits, refused } = suggestion
    const [highest, command] = [shownPeaks(suggestion), commandOf(suggestion)]
    return { tier: use.tier, limit, refused, keys: use.keys, highest, limits, command }
  })
  return { ...all[0], ...replayed, ...(all[0]?.tier !== undefined && { tiers: all }) }
}

function printAdvice({ suggestions, replayed }: Advice, goal: Goal, terminal: Terminal): void {
  if (suggestions.length === 0) terminal.print(`no use of ${goal.rule} is known`)
  for (const [at, suggestion] of suggestions.entries()) {
    const { use, rate, refused } = suggestion
    if (at > 0) terminal.print('')
    if (use.tier !== undefined) {
      terminal.print(terminal.bold(`Tier ${use.tier} of ${use.rules.join(', ')}`))
    }
    printPeaks(shownPeaks(suggestion), goal, terminal)
    terminal.print('')
    terminal.print(`${rate} would have refused ${refused} of about ${countText(use.keys, 'key')}.`)
    if (refused > refusableKeys(use, goal)) {
      terminal.print(
        'That is more than --refuse allows, because the burst and the other limits stay.',
      )
    }
    const owner = use.tier === undefined ? 'rule' : 'tier'
    if (use.limits !== 'unlimited')
      terminal.print(`The ${owner} has ${limitsText(use.limits)} now.`)
    terminal.print(
      use.canRollOut ? 'Try it with a part of the keys first:' : 'Set it for all keys at once:',
    )
    terminal.print(`  ${commandOf(suggestion)}`)
  }
  if (replayed === undefined || replayed.denied === 0) return
  const requests = countText(replayed.requests, 'request')
  terminal.print(`All rules together would then have denied ${replayed.denied} of ${requests}.`)
}

function printPeaks(peaks: readonly KeyPeak[], { per }: Goal, terminal: Terminal): void {
  const rows = peaks.map((peak) => {
    const { key, most, startMs, usual } = peak
    const time = new Date(startMs).toISOString()
    return [key, `${most}`, time, `${Math.round(usual)}`, isUnusual(peak) ? 'unusual' : '']
  })
  const period = per === 'hour' ? 'AN HOUR' : `A ${per.toUpperCase()}`
  printTable(['KEY', `MOST IN ${period}`, 'WHEN', 'USUALLY', ''], rows, terminal)
}

/** The first keys, those above the limit, and unusual ones. */
function shownPeaks({ use, count }: Suggestion): readonly KeyPeak[] {
  return use.peaks.filter((peak, at) => at < SHOWN_KEYS || peak.most > count || isUnusual(peak))
}

function isUnusual({ most, usual }: KeyPeak): boolean {
  return usual > 0 && most >= UNUSUAL * usual
}

function commandOf({ use: { tier, rules, canRollOut }, rate, limits }: Suggestion): string {
  const json = JSON.stringify(limits)
  return [
    canRollOut ? 'weir rollout start' : 'weir limits set',
    tier === undefined ? `--rule ${rules[0]}` : `--tier ${tier}`,
    `--limits ${json === JSON.stringify([{ rate }]) ? rate : `'${json}'`}`,
  ].join(' ')
}
