import { quote } from '../../../base/documents/diagnostic.ts'
import { minutesOrMonths } from '../../../base/documents/suggestion.ts'
import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import type { LimitImpact } from '../../../insight/keys/top/limit-impact.ts'
import { parseDuration } from '../../../rules/values/duration.ts'
import { parseExpiry } from '../../../rules/values/timestamp.ts'
import { type NodeRequest, requestOrFail } from '../../node-client.ts'
import { undoImport } from './import.ts'
import { impactText } from './limit-text.ts'
import { type LimitsOptions, newLimits } from './new-limits.ts'
import {
  type AboutChange,
  changeQuery,
  findId,
  namesOneTarget,
  PATH,
  type Selection,
  type SelectionOptions,
} from './selection.ts'

type ChangeOptions = SelectionOptions & AboutChange

interface SetOptions extends LimitsOptions, AboutChange {
  readonly until?: string
  readonly billingDay?: string
}

/** `weir limits set` */
export async function setLimits(options: SetOptions, terminal: Terminal): Promise<ExitCode> {
  const { rule, key, tier, until, billingDay } = options
  // Beside a key, the tier is that of the key.
  if (!namesOneTarget(key === undefined ? options : { rule, key })) {
    const message = 'say whose limits to set: --rule with or without --key, or --tier'
    throw new CommandError(message, { exit: 'usage' })
  }
  if (key === undefined && (until ?? billingDay) !== undefined) {
    const message = `${until === undefined ? '--billing-day' : '--until'} is only for the limits of a key: add one, such as --key acme, or omit it`
    throw new CommandError(message, { exit: 'usage' })
  }
  const expires = until === undefined ? undefined : timeOf(until)
  const body = {
    ...(rule === undefined ? { tier } : { rule, key }),
    ...(await newLimits(options, expires)),
    expires,
    ...(billingDay !== undefined && { billing_day: billingDay }),
  }
  return change({ method: 'POST', path: '', body }, options, terminal)
}

/** `weir limits block` */
export function blockKey(options: ChangeOptions, terminal: Terminal): Promise<ExitCode> {
  return setLimits({ ...options, limits: [{ rate: '0/s' }] }, terminal)
}

/** `weir limits rm` */
export async function removeLimits(options: ChangeOptions, terminal: Terminal): Promise<ExitCode> {
  const id = await findId(options)
  const request = { method: 'DELETE', path: `/${encodeURIComponent(id)}` } as const
  return change(
    request,
    { ...options, id },
    terminal,
    'the entry is removed, and the same limits apply without it',
  )
}

/** `weir limits undo` */
export async function undoChange(
  options: ChangeOptions & { readonly import?: string },
  terminal: Terminal,
): Promise<ExitCode> {
  if (options.import !== undefined) return undoImport(options.import, options, terminal)
  const id = await findId(options)
  const request = { method: 'POST', path: `/${encodeURIComponent(id)}/undo` } as const
  return change(request, { ...options, id }, terminal)
}

/** `path`: below that of all limits. */
async function change(
  { method, path, body }: NodeRequest,
  options: ChangeOptions,
  terminal: Terminal,
  unchangedText?: string,
): Promise<ExitCode> {
  const { admin } = options
  const request = { method, path: `${PATH}${path}${changeQuery(options)}`, body }
  const answer = (await requestOrFail(admin, request, options)) as ChangeResult
  const result = { ...answer, changes: answer.changes.map((line) => withKey(line, options)) }
  return printChange(result, options, terminal, unchangedText)
}

export function printChange(
  result: ChangeResult,
  { output, dryRun }: ChangeOptions,
  terminal: Terminal,
  unchangedText = 'nothing changes',
): ExitCode {
  if (output === 'json') {
    terminal.print(JSON.stringify(result))
    return 'ok'
  }
  const { changes, impact, problem } = result
  for (const line of changes.length === 0 ? [unchangedText] : changes) terminal.print(line)
  if (impact !== undefined) terminal.print(impactText(impact))
  if (dryRun) terminal.print('this was a dry run: nothing has changed')
  for (const warning of result.warnings ?? []) terminal.printError(`warning: ${warning}`)
  if (problem !== undefined) terminal.printError(`warning: ${problem}`)
  printReplication(result, terminal)
  return 'ok'
}

/** If the node stores only the hash of a key, it does not know the text that the user has typed. */
function withKey(line: string, { id, key }: Selection): string {
  if (id === undefined || key === undefined) return line
  const hash = new RegExp(`"${id}\\.[\\w-]+"`)
  return line.replace(hash, () => JSON.stringify(key))
}

export interface ChangeResult extends Replication {
  readonly changes: readonly string[]
  readonly warnings?: readonly string[]
  readonly impact?: LimitImpact
  readonly problem?: string
}

/** Who has a change. */
export interface Replication {
  readonly replicated?: boolean
  readonly missing?: readonly string[]
}

/** Warns if other nodes do not have a change yet. */
export function printReplication(
  { replicated, missing = [] }: Replication,
  terminal: Terminal,
): void {
  if (replicated === false) {
    terminal.printError(
      'no other node has the change yet: it would be lost together with this node',
    )
  }
  if (missing.length > 0) terminal.printError(`nodes without the change: ${missing.join(', ')}`)
}

/** A time as the rules file has it. A duration counts from now. */
function timeOf(until: string): string {
  const durationMs = parseDuration(until)
  if (durationMs !== undefined) return new Date(Date.now() + durationMs).toISOString()
  if (parseExpiry(until) !== undefined) return until
  const fix =
    minutesOrMonths(until) ??
    'write a duration such as 2h, a day such as 2026-12-31, or a time such as 2026-12-31T00:00:00Z'
  throw new CommandError(`--until ${quote(until)} is not valid: ${fix}`, { exit: 'usage' })
}
