import { errorAt, type UnlocatedError } from '../../../base/documents/diagnostic.ts'
import type { ChangeDescription, EntryChange } from '../../store/entry-store.ts'
import { entryToStore, validateEntries } from '../entry-validation.ts'
import { findEntryWarnings } from '../entry-warnings.ts'
import type { FileItem } from '../files/limit-file.ts'
import { type EditOptions, LimitEditor, readInput } from '../limit-editor.ts'
import { type KeyEntry, type LimitEntry, targetOf } from '../limit-entry.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import type { SharedTables } from '../shared-tables.ts'
import { findKeyWarning } from '../views/limit-view.ts'

export interface InvalidLine {
  readonly line: number
  readonly errors: readonly UnlocatedError[]
}

/** A valid line that may not have the meaning that its author wanted. */
export interface WarnedLine {
  readonly line: number
  readonly warnings: readonly string[]
}

/** The result of importing some lines of a file. */
export interface Batch {
  readonly lastLine: number
  readonly stored: number
  readonly unreplicated: number
  readonly unchanged: number
  readonly expired: number
  readonly invalid: readonly InvalidLine[]
  readonly warned: readonly WarnedLine[]
  /** Why valid lines are not stored. */
  readonly error?: unknown
}

/** The change that a line makes. */
export interface LineChange extends EntryChange, ValidLine {}

interface ValidLine {
  readonly id: string
  readonly entry: LimitEntry
  readonly line: number
  readonly reason: string
  readonly isExpired: boolean
  /** The limits in the line, if a rule that was defined at run time gets them. */
  readonly limitsOfRule?: unknown
}

export type ImportOptions = Pick<EditOptions, 'author' | 'reason' | 'isDryRun' | 'batch'>

export interface ValidatedLines {
  readonly valid: readonly ValidLine[]
  readonly invalid: readonly InvalidLine[]
  readonly warned: readonly WarnedLine[]
}

/** Some lines of a file. */
export interface FileLines extends ValidatedLines {
  readonly lastLine: number
  /** Number of further lines, which only a real import can validate. */
  readonly skipped: number
}

/**
 * Resolves when all valid lines are stored, or cannot be. `writing`: the last change of each limit
 * that is being stored. The store still has what they replace.
 */
export async function storeLines(
  limits: ManagedLimits,
  { lastLine, valid, invalid, warned, skipped }: FileLines,
  options: ImportOptions,
  writing: Map<string, LineChange>,
): Promise<Batch> {
  // Several notations of one key have the same id. Only the result of the last one is stored.
  const changes = new Map<string, LineChange>()
  let unchanged = 0
  for (const line of valid) {
    const { id, entry } = line
    const stored = (writing.get(id) ?? limits.store.get(id))?.value
    const change = { value: limits.valueOf(id, entryToStore(entry, stored, limits)), ...line }
    if (!writing.has(change.id) && isStored(limits, change)) unchanged++
    else {
      writing.set(change.id, change)
      changes.set(change.id, change)
    }
  }
  const results = await storeChanges(limits, options.isDryRun ? [] : changes.values(), options)
  for (const [id, change] of changes) if (writing.get(id) === change) writing.delete(id)
  const batch: Batch = {
    lastLine,
    stored: valid.length + skipped - unchanged,
    unreplicated: 0,
    unchanged,
    expired: valid.filter(({ isExpired }) => isExpired).length,
    invalid,
    warned,
  }
  return results.reduce(withResult, batch)
}

/** The result of changes that were stored together. */
interface StoringResult {
  readonly unreplicated: number
  readonly failed: number
  readonly invalid?: InvalidLine
  readonly error?: unknown
}

function withResult(batch: Batch, { unreplicated, failed, invalid, error }: StoringResult): Batch {
  return {
    ...batch,
    stored: batch.stored - failed,
    unreplicated: batch.unreplicated + unreplicated,
    invalid: invalid === undefined ? batch.invalid : [...batch.invalid, invalid],
    error: batch.error ?? error,
  }
}

/** `tables`: those of this import. */
export async function validateLines(
  limits: ManagedLimits,
  items: readonly FileItem[],
  commonReason: string | undefined,
  tables: SharedTables,
): Promise<ValidatedLines> {
  const valid: ValidLine[] = []
  const invalid: InvalidLine[] = []
  const warned: WarnedLine[] = []
  const readable = items.flatMap(({ line, value, error, warning }) => {
    if (error === undefined) return [{ line, warning, ...readInput(value) }]
    invalid.push({ line, errors: [errorAt('malformed_value', [], 'value', error)] })
    return []
  })
  const results = validateEntries(
    readable.map(({ value }) => value),
    limits,
  )
  for (const [index, result] of results.entries()) {
    const {
      line,
      value,
      reason = '',
      errors,
      warning,
    } = readable[index] as (typeof readable)[number]
    if (result.type === 'invalid' || errors.length > 0) {
      const others = result.type === 'invalid' ? result.errors : []
      invalid.push({ line, errors: [...errors, ...others] })
      continue
    }
    const { id, entry, keyLimits } = result
    const tableError = keyLimits && (await tables.findError(targetOf(entry).name, keyLimits, id))
    if (tableError !== undefined) {
      invalid.push({ line, errors: [tableError] })
      continue
    }
    const keyWarning = findKeyWarning(entry)
    const isExpired = limits.isExpired(entry)
    const expiry = isExpired ? expiryWarning(entry as KeyEntry) : undefined
    const ofEntry = findEntryWarnings(limits, entry)
    const warnings = [warning, keyWarning, expiry, ...ofEntry].filter((text) => text !== undefined)
    if (warnings.length > 0) warned.push({ line, warnings })
    valid.push({
      id,
      entry,
      line,
      isExpired,
      reason: commonReason ?? reason,
      ...('name' in entry && !Object.hasOwn(value as object, 'name') && { limitsOfRule: value }),
    })
  }
  return { valid, invalid, warned }
}

function expiryWarning({ expires }: KeyEntry): string {
  return `expired at ${expires}, so these limits do not apply: set a later time, or remove the line`
}

function isStored({ store }: ManagedLimits, { id, value }: EntryChange): boolean {
  const current = store.get(id)
  return current?.value === value && store.isConfirmed(current)
}

/** Stores changes with the same reason together. */
function storeChanges(
  limits: ManagedLimits,
  changes: Iterable<LineChange>,
  options: ImportOptions,
): Promise<readonly StoringResult[]> {
  const editor = new LimitEditor(limits)
  const ofReasons = new Map<string, LineChange[]>()
  const results: Promise<StoringResult>[] = []
  for (const change of changes) {
    const { reason, limitsOfRule } = change
    const ofReason = ofReasons.get(reason)
    if (limitsOfRule !== undefined) results.push(storeLimitsOfRule(editor, change, options))
    else if (ofReason === undefined) ofReasons.set(reason, [change])
    else ofReason.push(change)
  }
  for (const [reason, ofReason] of ofReasons) {
    results.push(storeTogether(limits, ofReason, { ...options, reason }))
  }
  return Promise.all(results)
}

async function storeTogether(
  { store }: ManagedLimits,
  changes: readonly LineChange[],
  { author, reason, batch }: ChangeDescription,
): Promise<StoringResult> {
  try {
    const { isReplicated } = await store.write(changes, { author, reason, batch })
    return { unreplicated: isReplicated ? 0 : changes.length, failed: 0 }
  } catch (error) {
    return { unreplicated: 0, failed: changes.length, error }
  }
}

/** The rule keeps its other properties, also if somebody changes them at the same time. */
async function storeLimitsOfRule(
  editor: LimitEditor,
  { line, reason, limitsOfRule }: LineChange,
  { author, batch }: ImportOptions,
): Promise<StoringResult> {
  try {
    const result = await editor.set(limitsOfRule, { author, reason, batch })
    if (result.type === 'edited') {
      return { unreplicated: result.acknowledgement?.isReplicated === false ? 1 : 0, failed: 0 }
    }
    const errors = result.errors ?? [errorAt('malformed_value', [], 'value', result.detail)]
    return { unreplicated: 0, failed: 1, invalid: { line, errors } }
  } catch (error) {
    return { unreplicated: 0, failed: 1, error }
  }
}
