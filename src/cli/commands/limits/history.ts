import { countText } from '../../../base/terminal/count-text.ts'
import type { ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import type { ChangeView } from '../../../control/managed/views/limit-view.ts'
import { namesOf } from '../../../control/managed/views/limits-text.ts'
import { requestOrFail } from '../../node-client.ts'
import { printTable } from '../../print-list.ts'
import { HEADING, rowOf } from './limit-text.ts'
import { findId, PATH, type SelectionOptions } from './selection.ts'

interface HistoryOptions extends SelectionOptions {
  readonly limit: number
}

/** `weir limits history`: the changes of one key, rule or tier, or the latest of all. */
export async function showHistory(options: HistoryOptions, terminal: Terminal): Promise<ExitCode> {
  const { id, rule, key, tier, limit, output } = options
  const isOne = (id ?? rule ?? tier) !== undefined
  const subject = isOne ? `/${await findId(options)}` : ''
  const path = `${PATH}${subject}/history?limit=${limit}`
  const body = await requestOrFail(options.admin, { method: 'GET', path }, options)
  const { changes } = body as { readonly changes: readonly ChangeView[] }
  if (output === 'json') {
    for (const change of changes) terminal.print(JSON.stringify(change))
    return 'ok'
  }
  const typed = id === undefined && {
    ...(rule && { rule }),
    ...(key && { key }),
    ...(tier && { tier }),
  }
  const named = changes.map((one) => (hasName(one) ? one : { ...one, ...typed })).filter(hasName)
  const rows = named.map((change) => [...rowOf(change), outcomeText(change)])
  printTable([...HEADING, 'OUTCOME'], rows, terminal)
  if (named.length < changes.length) {
    const removals = countText(changes.length - named.length, 'removal')
    terminal.printError(
      `not listed: ${removals} of limits that are not in this node's history, as after a restore. "-o json" shows all`,
    )
  }
  return 'ok'
}

/** A removal says whose limits it removed only if the history has them. */
function hasName(change: ChangeView): boolean {
  return namesOf(change).target !== undefined
}

function outcomeText({ outcome, removed }: ChangeView): string {
  if (outcome === 'lost') return 'lost: another change at the same time counts'
  return removed ? 'removed' : 'applied'
}
