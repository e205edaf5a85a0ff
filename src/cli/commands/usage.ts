import type { ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import type { UsageList } from '../../insight/keys/usage/cluster-usage.ts'
import type { AdminCommandOptions } from '../node-client.ts'
import { readAdmin } from '../node-requests.ts'
import { printTable } from '../print-list.ts'

interface UsageOptions extends AdminCommandOptions {
  readonly rule: string
  readonly key: string
  readonly since: string
}

/** `weir usage` */
export async function showUsage(options: UsageOptions, terminal: Terminal): Promise<ExitCode> {
  const { rule, key, since, output } = options
  const list = await readAdmin<UsageList>(options, '/api/v1/usage', { rule, key, since }, 'rows')
  if (output === 'json') terminal.print(JSON.stringify(list))
  else printUsage(list, terminal)
  return 'ok'
}

/** Nodes that have not said what keys have used. */
export function printMissing(nodes: readonly string[], terminal: Terminal): void {
  if (nodes.length === 0) return
  const why = 'they are not running, or store no usage because they have no --data-dir'
  terminal.printError(`without ${nodes.join(', ')}: ${why}`)
}

function printUsage(
  { rows, used, refused, usedMore, refusedMore, storedSince, missing }: UsageList,
  terminal: Terminal,
): void {
  const texts = rows.map((row) => [row.time, `${row.used}`, `${row.refused}`])
  const heading = ['TIME', 'USED', 'REFUSED']
  printTable(heading, [...texts, ['all', `${used}`, `${refused}`]], terminal)
  if (storedSince !== undefined) terminal.print(`stored since ${storedSince}`)
  if (usedMore + refusedMore > 0) {
    const more = `up to ${usedMore} tokens and ${refusedMore} refusals may be missing`
    terminal.print(`not for invoices: nodes store only the first keys of each minute, so ${more}`)
  }
  printMissing(missing, terminal)
}
