import type { UsageList } from '../../limited-keys/usage/cluster-usage.ts'
import type { ExitCode } from '../../terminal/exit-code.ts'
import { renderTable } from '../../terminal/table.ts'
import type { Terminal } from '../../terminal/terminal.ts'
import { type AdminCommandOptions, requestOrFail, unexpectedResponseError } from '../node-client.ts'
import { queryText } from './limits/selection.ts'

interface UsageOptions extends AdminCommandOptions {
  readonly rule: string
  readonly key: string
  readonly since: string
}

/** `weir usage` */
export async function showUsage(options: UsageOptions, terminal: Terminal): Promise<ExitCode> {
  const { admin, rule, key, output } = options
  const path = `/api/v1/usage${queryText({ rule, key, since: options.since })}`
  const body = await requestOrFail(admin, { method: 'GET', path }, options)
  if (typeof body !== 'object' || body === null || !('rows' in body)) {
    throw unexpectedResponseError(admin)
  }
  if (output === 'json') terminal.print(JSON.stringify(body))
  else printUsage(body as UsageList, terminal)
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
  const lines = renderTable(heading, [...texts, ['all', `${used}`, `${refused}`]], terminal)
  for (const line of lines) terminal.print(line)
  if (storedSince !== undefined) terminal.print(`stored since ${storedSince}`)
  if (usedMore + refusedMore > 0) {
    const more = `up to ${usedMore} tokens and ${refusedMore} refusals may be missing`
    terminal.print(`not for invoices: nodes store only the first keys of each minute, so ${more}`)
  }
  printMissing(missing, terminal)
}
