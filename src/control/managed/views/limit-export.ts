import { Pacer } from '../../../base/pacer.ts'
import { printable } from '../../../base/terminal/printable.ts'
import type { EntryWrite } from '../../store/entry-store.ts'
import { COLUMNS, renderRow } from '../files/limit-row.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import { limitViewOf } from './limit-view.ts'

export const EXPORT_FORMATS = ['ndjson', 'csv'] as const
export type ExportFormat = (typeof EXPORT_FORMATS)[number]

/** Spreadsheets read UTF-8 only with this mark. */
const BYTE_ORDER_MARK = '\ufeff'
const CSV_LINE_END = '\r\n'

/** Writes all limits that are set, in a form that `importLimits` reads. */
export async function* exportLimits(
  limits: ManagedLimits,
  format: ExportFormat,
): AsyncGenerator<string> {
  if (format === 'csv') yield `${BYTE_ORDER_MARK}${COLUMNS.join()}${CSV_LINE_END}`
  let text = ''
  const pacer = new Pacer('urgent')
  for (const write of definitionsFirst(limits)) {
    const entry = limits.presentEntry(write.value)
    if (entry === undefined) continue
    const { reason, author, changed } = limitViewOf(write, entry)
    text +=
      format === 'csv'
        ? `${renderRow(entry, { reason, author, changed })}${CSV_LINE_END}`
        : `${printable(JSON.stringify({ ...entry, reason, author, changed }))}\n`
    if (!pacer.isPauseDue) continue
    yield text
    text = ''
    await pacer.pause()
  }
  if (text !== '') yield text
}

/** All entries. A rule that was defined at run time comes before the limits of its keys. */
function* definitionsFirst({ store, changes }: ManagedLimits): Generator<EntryWrite, void> {
  const definitions = [...changes].flatMap(([id, entry]) => ('name' in entry ? [id] : []))
  for (const id of definitions) {
    const write = store.get(id)
    if (write !== undefined) yield write
  }
  const listed = new Set(definitions)
  for (const write of store.list()) if (!listed.has(write.id)) yield write
}
