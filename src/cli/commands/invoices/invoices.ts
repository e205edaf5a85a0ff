import { createReadStream } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { replaceFile } from '../../../base/data-file.ts'
import { expandHome } from '../../../base/expand-home.ts'
import { countText } from '../../../base/terminal/count-text.ts'
import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import { renderCell, renderTextCell } from '../../../control/managed/files/csv-record.ts'
import { BATCH_BODY_BYTES_MAX } from '../../../protocols/server/resource-limits.ts'
import { isInexact } from '../../../rules/evaluation/consistency.ts'
import { type KeyUsage, type LimitUsage, USAGE_KEYS_MAX } from '../../../rules/evaluation/usage.ts'
import { foldSelector } from '../../../rules/matching/selector.ts'
import { CALENDAR_UNITS } from '../../../rules/values/calendar-unit.ts'
import { unexpectedResponseError } from '../../node-client.ts'
import { requestObject } from '../../node-requests.ts'
import { sentKey } from '../../typed-key.ts'
import type { CheckCommandOptions } from '../check.ts'
import { type Customer, readCustomers } from './customer-list.ts'

interface InvoiceOptions extends Omit<CheckCommandOptions, 'key' | 'output'> {
  readonly file: string
  readonly keyColumn?: string
  readonly out?: string
  readonly spreadsheet?: boolean
}

const COLUMNS = ['key', 'tier', 'rate', 'start', 'end', 'used', 'note'] as const
type Row = { readonly [column in (typeof COLUMNS)[number]]?: string | number | undefined } & {
  /** The note does not change the exit code. */
  readonly isAdvice?: boolean
}

/** Owners answer so many keys well within the timeout of a forward. */
const BATCH_KEYS_MAX = USAGE_KEYS_MAX / 5
/** Reports and counts of a period may arrive for this long after its end. */
const LATE_COUNTS_MS = 60_000
/** Without it, Excel does not read a file as UTF-8. */
const BYTE_ORDER_MARK = '\ufeff'

/** `weir invoices`: what customers have used in the period that has ended. After an error it writes nothing. */
export async function invoices(options: InvoiceOptions, terminal: Terminal): Promise<ExitCode> {
  const rows: Row[] = []
  for (const batch of batchesOf(await readList(options, terminal))) {
    const usages = await readUsages(batch, options)
    for (const [at, { key, descriptors }] of batch.entries()) {
      const given = Object.values({ ...Object.fromEntries(options.descriptor), ...descriptors })
      rows.push(...rowsOf(key, usages[at] as KeyUsage, given))
    }
  }
  const renderKey = options.spreadsheet ? renderTextCell : renderCell
  const lines = rows.map((row) =>
    COLUMNS.map((name) => (name === 'key' ? renderKey : renderCell)(`${row[name] ?? ''}`)).join(),
  )
  const content = `${[COLUMNS.join(), ...lines].join('\n')}\n`
  if (options.out === undefined) terminal.printFile(content)
  else await save(content, expandHome(options.out))

  const doubtful = rows.filter(({ note, isAdvice }) => note !== undefined && !isAdvice).length
  if (doubtful === 0) return 'ok'
  terminal.printError(
    `${countText(doubtful, 'row has', 'rows have')} no exact figure: see the column "note"`,
  )
  return 'unwell'
}

async function readList(
  { file, keyColumn }: InvoiceOptions,
  terminal: Terminal,
): Promise<Customer[]> {
  try {
    const content = file === '-' ? process.stdin : createReadStream(expandHome(file))
    return await readCustomers(content, keyColumn, (warning) => terminal.printError(warning))
  } catch (cause) {
    if (cause instanceof CommandError) throw cause
    throw new CommandError(`${file}: cannot be read`, { cause, exit: 'configuration' })
  }
}

/** Half of a body stays free for what all keys share. */
function* batchesOf(customers: readonly Customer[]): Iterable<readonly Customer[]> {
  let [first, bytes] = [0, 0]
  for (const [at, customer] of customers.entries()) {
    const size = Buffer.byteLength(JSON.stringify(customer))
    if (at - first === BATCH_KEYS_MAX || bytes + size > BATCH_BODY_BYTES_MAX / 2) {
      yield customers.slice(first, at)
      first = at
      bytes = 0
    }
    bytes += size
  }
  yield customers.slice(first)
}

async function readUsages(
  batch: readonly Customer[],
  options: InvoiceOptions,
): Promise<readonly KeyUsage[]> {
  const { url, rule, descriptor } = options
  const keys = batch.map(({ key, descriptors, limits }) => ({
    key: sentKey(key),
    descriptors,
    limits,
  }))
  const body = {
    rule,
    keys,
    descriptors: Object.fromEntries(descriptor),
    limits: options.limits,
    includeBlocked: true,
  }
  try {
    const request = { method: 'POST', path: '/v1/usage', body } as const
    const answer = await requestObject<{ keys: KeyUsage[] | null }>(url, request, options, 'keys')
    if (answer.keys?.length !== batch.length) throw unexpectedResponseError(url)
    return answer.keys
  } catch (error) {
    if (!(error instanceof CommandError)) throw error
    // The node names a key by its place in the request.
    const toLine = (_: string, at: string) => `line ${batch[Number(at)]?.line}`
    const lines = error.message
      .split('\n')
      .map((text) => text.replace(/\/?keys[[/](\d+)\]?/, toLine))
    throw new CommandError(lines, { cause: error, exit: error.exit })
  }
}

/** `given`: the values of the customer's descriptors. */
function rowsOf(
  key: string,
  { tier, unknownTier, usage, consistency }: KeyUsage,
  given: readonly string[],
): Row[] {
  if (usage === undefined)
    return [{ key, tier, note: 'no node with the counts has answered: try again' }]
  const quotas = usage.filter(({ rate }) =>
    CALENDAR_UNITS.some((unit) => rate.endsWith(`/${unit}`)),
  )
  const tierNote = unknownTierNote(unknownTier, tier)
  if (quotas.length === 0)
    return [
      {
        key,
        tier,
        note: tierNote ?? 'the key has no limit such as 1000/month: give its plan or its limits',
      },
    ]
  const isDefaultTier = tier !== undefined && !given.map(foldSelector).includes(tier)
  return quotas.map((quota) => {
    const doubt = noteOf(quota, consistency, isDefaultTier)
    const note = doubt && tierNote ? `${doubt}. ${tierNote}` : (doubt ?? tierNote)
    // A plan such as "trial" may fall to the default tier on purpose.
    const isAdvice = doubt === undefined
    return { key, tier, rate: quota.rate, ...quota.previous, note, isAdvice }
  })
}

function unknownTierNote(
  unknown: KeyUsage['unknownTier'],
  tier: string | undefined,
): string | undefined {
  if (unknown === undefined) return undefined
  const fix = unknown.similar ? `did you mean ${unknown.similar}?` : 'give the name of a tier'
  return `${unknown.name} is no tier and is read as ${tier}: ${fix}`
}

function noteOf(
  { previous, assumed, billingDayChanged, tableWasFull }: LimitUsage,
  consistency: KeyUsage['consistency'],
  isDefaultTier: boolean,
): string | undefined {
  if (previous === undefined) return 'not known: the billing day has changed'
  if (assumed)
    return 'the billing day is assumed: give it in a column with the name of its descriptor'
  if (billingDayChanged)
    return 'the billing day has changed: subtract what you have already invoiced for this time'
  if (tableWasFull)
    return 'a table was full and the figure may be too low: raise --keys-max for later periods. A restart removes this note but restores nothing'
  if (isDefaultTier && previous.used === 0)
    return 'the tier is assumed and another one may have the use: give the plan of that period'
  if (Math.abs(Date.now() - Date.parse(previous.end)) < LATE_COUNTS_MS)
    return 'the period has just ended: try again in a minute'
  return isInexact(consistency) ? `the answer is ${consistency}: try again` : undefined
}

async function save(content: string, path: string): Promise<void> {
  const mark = /\P{ASCII}/u.test(content) ? BYTE_ORDER_MARK : ''
  try {
    await replaceFile(path, (handle) => writeFile(handle, mark + content), { suffix: '.part' })
  } catch (cause) {
    throw new CommandError(`${path}: cannot be written`, { cause, exit: 'failure' })
  }
}
