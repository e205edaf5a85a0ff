import type { ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import type { LimitPage } from '../../../control/managed/views/limit-list.ts'
import type { LimitView } from '../../../control/managed/views/limit-view.ts'
import { requestOrFail } from '../../node-client.ts'
import { readAdmin } from '../../node-requests.ts'
import { printTable } from '../../print-list.ts'
import { HEADING, rowOf } from './limit-text.ts'
import { findId, PATH, type SelectionOptions } from './selection.ts'

interface ListOptions extends SelectionOptions {
  readonly limit: number
  readonly all?: true
}

const PAGE_LIMITS_MAX = 1_000

/** `weir limits list`: prints a table, or one JSON object per line. */
export async function listLimits(options: ListOptions, terminal: Terminal): Promise<ExitCode> {
  const { limit: count, output, rule, key, tier, all } = options
  const origin = all && 'all'
  const limits: LimitView[] = []
  let total = 0
  let isLast = false
  for (let after: string | undefined; !isLast && limits.length < count;) {
    const limit = Math.min(PAGE_LIMITS_MAX, count - limits.length)
    const query = { rule, key, tier, after, limit, origin }
    const page = await readAdmin<LimitPage>(options, PATH, query, 'limits')
    limits.push(...page.limits)
    total = page.total
    after = page.next
    isLast = after === undefined
  }
  if (output === 'json') for (const limit of limits) terminal.print(JSON.stringify(limit))
  else {
    printTable(HEADING, limits.map(rowOf), terminal)
    const more = isLast ? '' : '; there are more: raise --limit'
    const ofAll = all ? `limits${more}` : `of ${total} that are set at run time`
    terminal.print('', `${limits.length} ${ofAll}`)
  }
  return 'ok'
}

/** `weir limits get` */
export async function showLimits(options: SelectionOptions, terminal: Terminal): Promise<ExitCode> {
  const path = `${PATH}/${encodeURIComponent(await findId(options))}`
  const limit = await requestOrFail(options.admin, { method: 'GET', path }, options)
  if (options.output === 'json') terminal.print(JSON.stringify(limit))
  else {
    const row = rowOf(limit as LimitView)
    for (const [index, name] of HEADING.entries()) {
      terminal.print(`${name.toLowerCase().padEnd(8)} ${row[index]}`)
    }
  }
  return 'ok'
}
