import type { ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { NO_VERDICT_CAUSES } from '../../insight/keys/no-verdict.ts'
import type { KeyReport } from '../../insight/keys/usage/cluster-usage.ts'
import type { AdminCommandOptions } from '../node-client.ts'
import { readAdmin } from '../node-requests.ts'
import { usageText } from '../print-answer.ts'
import { printTable } from '../print-list.ts'

interface UsageOptions extends AdminCommandOptions {
  readonly rule: string
  readonly key: string
  readonly tier?: string
  readonly since: string
}

/** `weir usage` */
export async function showUsage(options: UsageOptions, terminal: Terminal): Promise<ExitCode> {
  const { rule, key, tier, since, output } = options
  const list = await readAdmin<KeyReport>(
    options,
    '/api/v1/usage',
    { rule, key, tier, since },
    'rows',
  )
  if (output === 'json') terminal.print(JSON.stringify(list))
  else printUsage(list, terminal)
  return 'ok'
}

/** Nodes that have not said what keys have used. */
export function printMissing(nodes: readonly string[], terminal: Terminal): void {
  if (nodes.length === 0) return
  const why = 'they store no usage because they have no --data-dir, or are not running'
  terminal.printError(`without ${nodes.join(', ')}: ${why}`)
}

function printUsage(report: KeyReport, terminal: Terminal): void {
  const { rows, used, refused, usedMore, refusedMore, storedSince, missing, present } = report
  const texts = rows.map((row) => [row.time, `${row.used}`, `${row.refused}`])
  const heading = ['TIME', 'USED', 'REFUSED']
  const sumText = (sum: number) => (report.isUnrecorded && sum === 0 ? 'not recorded' : `${sum}`)
  printTable(heading, [...texts, ['all', sumText(used), sumText(refused)]], terminal)
  if (storedSince !== undefined) terminal.print(`stored since ${storedSince}`)
  if (usedMore + refusedMore > 0) {
    const more = `up to ${usedMore} tokens and ${refusedMore} refusals may be missing`
    terminal.print(`not for invoices: nodes store only the first keys of each minute, so ${more}`)
  }
  for (const line of presentLines(present)) terminal.print(line)
  printMissing(missing, terminal)
}

/** What the limits count. Unlike the rows, it is complete. */
function presentLines(present: KeyReport['present']): string[] {
  if (present === undefined) return []
  const { usage, tier, isTierAssumed, noVerdict } = present
  if (noVerdict !== undefined) {
    const { cause, use } = noVerdict
    const remedy = cause === 'tier' ? ': name it with --tier' : ''
    return [`now: ${NO_VERDICT_CAUSES[cause]}${remedy}`, ...use.map((line) => `  ${line}`)]
  }
  if (usage === undefined) return ['now: not known, because no node with its counts has answered']
  if (usage.length === 0)
    return ['now: not counted, unless its checks contain limits: see weir peek --limits']
  const ofTier = tier === undefined ? '' : `, in ${isTierAssumed ? 'the assumed ' : ''}tier ${tier}`
  return usage.map((one) => `now${ofTier}: ${usageText(one)}`)
}
