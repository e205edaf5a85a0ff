import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { foldSelector } from '../../../rules/matching/selector.ts'
import { type FileItem, readLimitFile } from '../files/limit-file.ts'
import type { EditOptions } from '../limit-editor.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import { SharedTables } from '../shared-tables.ts'
import {
  type Batch,
  type InvalidLine,
  type LineChange,
  storeLines,
  validateLines,
  type WarnedLine,
} from './import-batch.ts'

/** Batches that are stored at the same time, because each waits for the disk and another member. */
const BATCHES_IN_FLIGHT = 100
/** Invalid lines, and lines with warnings, that are listed. */
const LISTED_MAX = 1_000
const PROGRESS_INTERVAL_MS = 500

/** How far an import is. All lines up to `lines` are stored, unchanged or invalid. */
export interface ImportProgress {
  readonly lines: number
  readonly stored: number
  /** These limits were set already. */
  readonly unchanged: number
  readonly invalid: number
  /** How many of `stored` and `unchanged` have expired, and so do not apply. Absent: none. */
  readonly expired?: number
  /** How many of `stored` no other member has confirmed. They would be lost with this node. */
  readonly unreplicated: number
  /** Names the import, so that it can be undone. Absent for a dry run. */
  readonly import?: string
}

/**
 * Sets the limits in a file, line by line. Invalid lines are skipped. Yields the progress about
 * twice a second and at the end, also before an error. The same import can be repeated.
 *
 * @throws LimitFileError if the file cannot be read, EntryError if limits cannot be stored.
 */
export async function* importLimits(
  limits: ManagedLimits,
  chunks: AsyncIterable<Uint8Array>,
  { author, reason, isDryRun = false }: EditOptions,
): AsyncGenerator<InvalidLine | WarnedLine | ImportProgress> {
  const batch = isDryRun ? undefined : newBatch()
  const report = new ImportReport(batch)
  const inFlight = new BatchesInFlight()
  const writing = new Map<string, LineChange>()
  const tables = new SharedTables(limits)
  /** The rules that the file changes. The changes may not be in force yet. */
  const changed = new Set<string>()
  const start = async (items: readonly FileItem[]) => {
    const known = isDryRun ? items.filter((item) => !isOfNewRule(limits, item, changed)) : items
    if (!isDryRun && items.some(({ value }) => changed.has(subjectOf(value).rule))) {
      await inFlight.stored()
      await limits.settled()
      changed.clear()
    }
    const lines = await validateLines(limits, known, reason, tables)
    for (const { rule, isRule } of items.map(({ value }) => subjectOf(value)))
      if (isRule) changed.add(rule)
    const place = { lastLine: items.at(-1)?.line ?? 0, skipped: items.length - known.length }
    const about = { author, reason, isDryRun, batch }
    inFlight.add(storeLines(limits, { ...lines, ...place }, about, writing))
  }
  let error: unknown
  try {
    yield* startBatches(chunks, start, inFlight, report)
  } catch (cause) {
    error = cause
  }
  for (const done of await inFlight.take(0)) yield* report.add(done)
  await limits.settled()
  error ??= report.error
  if (error === undefined || report.progress.stored > 0) yield report.progress
  if (error !== undefined) throw error
}

/** Ends early if limits cannot be stored. */
async function* startBatches(
  chunks: AsyncIterable<Uint8Array>,
  start: (items: readonly FileItem[]) => Promise<void>,
  inFlight: BatchesInFlight,
  report: ImportReport,
): AsyncGenerator<InvalidLine | WarnedLine | ImportProgress, void> {
  let reportedMs = performance.now()
  for await (const group of readLimitFile(chunks)) {
    for (const items of splitBatches(group)) {
      await start(items)
      await nextTurn()
      for (const done of await inFlight.take(BATCHES_IN_FLIGHT)) yield* report.add(done)
      if (report.error !== undefined) return
      if (performance.now() - reportedMs < PROGRESS_INTERVAL_MS) continue
      reportedMs = performance.now()
      yield report.progress
    }
  }
}

/** The name of an import, or of its undoing. */
export function newBatch(): string {
  return randomBytes(NAME_BYTES).toString('hex')
}

const NAME_BYTES = 5

/** The batches that are being stored, in the order of the file. */
class BatchesInFlight {
  readonly #batches: { readonly stored: Promise<Batch>; result?: Batch }[] = []

  add(stored: Promise<Batch>): void {
    const batch: { readonly stored: Promise<Batch>; result?: Batch } = { stored }
    this.#batches.push(batch)
    stored.then(
      (result) => {
        batch.result = result
      },
      // Ignores the error here, because `take` throws it.
      () => undefined,
    )
  }

  /** Resolves when all are stored, or cannot be. */
  async stored(): Promise<void> {
    await Promise.allSettled(this.#batches.map(({ stored }) => stored))
  }

  /** Takes the first batches that are stored. Waits until at most `max` are left. */
  async take(max: number): Promise<readonly Batch[]> {
    const done: Batch[] = []
    for (let [first] = this.#batches; first !== undefined; [first] = this.#batches) {
      const isWaitedFor = first.result === undefined && this.#batches.length > max
      const result = isWaitedFor ? await first.stored : first.result
      if (result === undefined) break
      this.#batches.shift()
      done.push(result)
    }
    return done
  }
}

class ImportReport {
  progress: ImportProgress
  /** Why limits could not be stored. */
  error: unknown
  #warned = 0

  constructor(batch: string | undefined) {
    const nothing = { lines: 0, stored: 0, unchanged: 0, invalid: 0, unreplicated: 0 }
    this.progress = { ...nothing, ...(batch !== undefined && { import: batch }) }
  }

  /** Returns the lines to list. */
  add(batch: Batch): readonly (InvalidLine | WarnedLine)[] {
    const { lastLine, stored, unchanged, invalid, warned, unreplicated } = batch
    const before = this.progress
    const expired = (before.expired ?? 0) + batch.expired
    this.error ??= batch.error
    this.progress = {
      ...before,
      lines: this.error === undefined ? lastLine : before.lines,
      stored: before.stored + stored,
      unchanged: before.unchanged + unchanged,
      invalid: before.invalid + invalid.length,
      ...(expired > 0 && { expired }),
      unreplicated: before.unreplicated + unreplicated,
    }
    const listed = [
      ...invalid.slice(0, Math.max(0, LISTED_MAX - before.invalid)),
      ...warned.slice(0, Math.max(0, LISTED_MAX - this.#warned)),
    ]
    this.#warned += warned.length
    return listed.sort((a, b) => a.line - b.line)
  }
}

/** Lines that are validated in one turn of the event loop. They take some milliseconds. */
const BATCH_LINES = 100

/**
 * Two lines about the same key are in different batches, so that the last one counts. So are a change
 * of a rule and other lines about this rule.
 */
function* splitBatches(items: readonly FileItem[]): Generator<readonly FileItem[]> {
  let batch: FileItem[] = []
  let texts = new Set<string>()
  let rules = new Set<string>()
  for (const item of items) {
    const { rule, isRule } = subjectOf(item.value)
    const text = textOf(item.value)
    if (batch.length === BATCH_LINES || texts.has(text) || rules.has(rule)) {
      yield batch
      batch = []
      texts = new Set()
      rules = new Set()
    }
    batch.push(item)
    texts.add(text)
    if (isRule) rules.add(rule)
  }
  if (batch.length > 0) yield batch
}

/** Equal for all lines about the same key, rule or tier. */
function textOf(value: unknown): string {
  const { rule, key, key_hash, tier, name } = (value ?? {}) as Readonly<Record<string, unknown>>
  return JSON.stringify([rule, key, key_hash, foldSelector(`${tier ?? ''}`), name])
}

interface Subject {
  /** Empty if the line is about a tier. */
  readonly rule: string
  /** Whether the line changes the rule itself. */
  readonly isRule: boolean
}

function subjectOf(value: unknown): Subject {
  const { rule, key, key_hash, name } = (value ?? {}) as Readonly<Record<string, unknown>>
  if (typeof name === 'string') return { rule: name, isRule: true }
  if (typeof rule !== 'string') return { rule: '', isRule: false }
  return { rule, isRule: key === undefined && key_hash === undefined }
}

/**
 * Whether a line is about a rule that the import itself defines. A dry run does not store that
 * rule, so it cannot validate the line.
 */
function isOfNewRule(
  { book }: ManagedLimits,
  { value }: FileItem,
  changed: ReadonlySet<string>,
): boolean {
  const { rule } = subjectOf(value)
  return changed.has(rule) && !book.definitions.some(({ name }) => name === rule)
}
