import type { EntryWrite } from '../../../../cluster/entries/entry.ts'
import { Pacer } from '../../../base/pacer.ts'
import type { EditOptions } from '../limit-editor.ts'
import { parseEntry } from '../limit-entry.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import { type ImportProgress, newBatch } from './limit-import.ts'

/** Limits that are restored with one write, which waits for the disk and another member. */
const GROUP_CHANGES = 250

/** Why an import cannot be undone. */
export class UndoError extends Error {
  override readonly name = 'UndoError'
}

/**
 * Restores all limits as they were before an import. Those that were changed since stay. The result
 * has a name, too, with which it can be undone.
 *
 * @throws UndoError if nothing is left of the import, or if the history lacks former limits. Then
 * nothing changes. EntryError if limits cannot be stored.
 */
export async function* undoImport(
  limits: ManagedLimits,
  name: string,
  { author, reason = `undoes the import ${name}`, isDryRun }: EditOptions,
): AsyncGenerator<ImportProgress> {
  const former = await findFormer(limits, name)
  const batch = newBatch()
  let progress: ImportProgress = {
    lines: 0,
    stored: 0,
    unchanged: 0,
    invalid: 0,
    unreplicated: 0,
    ...(isDryRun !== true && { import: batch }),
  }
  for await (const writes of writesOf(limits, name)) {
    const changes = writes.map(({ id, stamp }) => {
      return { id, value: former.get(id) ?? null, replaces: stamp }
    })
    const { isReplicated, writes: restored } = isDryRun
      ? { isReplicated: true, writes }
      : await limits.store.write(changes, { author, reason, batch })
    const stored = progress.stored + restored.length
    const unreplicated = progress.unreplicated + (isReplicated ? 0 : restored.length)
    progress = { ...progress, lines: stored, stored, unreplicated }
    yield progress
  }
  await limits.settled()
  yield progress
}

/** Returns the values that the entries had before the import. An entry without one was new. */
async function findFormer(limits: ManagedLimits, name: string): Promise<Map<string, string>> {
  const former = new Map<string, string>()
  let found = 0
  let lost = 0
  for await (const writes of writesOf(limits, name)) {
    found += writes.length
    for (const write of writes) {
      const before = writeBefore(limits, write)
      if (before === 'unknown') lost += 1
      else if (typeof before?.value === 'string') {
        const entry = parseEntry(before.value)
        former.set(write.id, entry ? limits.valueOf(write.id, entry) : before.value)
      }
    }
  }
  if (found === 0) throw new UndoError(`no limits are from the import ${name}`)
  if (lost === 0) return former
  throw new UndoError(
    `the history no longer has the former values of ${lost} of these limits, so nothing has changed: import a file with them`,
  )
}

/** The last write before the import. A file can have several lines about one key. */
function writeBefore(limits: ManagedLimits, write: EntryWrite): EntryWrite | undefined | 'unknown' {
  let before = write
  while (before.batch === write.batch) {
    if (before.replaces === undefined) return undefined
    const replaced = limits.findWrite(write.id, before.replaces)
    if (replaced === undefined) return 'unknown'
    before = replaced
  }
  return before
}

/**
 * The writes of an import that are still the current ones, in groups. Reading a group can take
 * seconds, in which somebody may have changed some of them again.
 */
async function* writesOf({ store }: ManagedLimits, name: string): AsyncGenerator<EntryWrite[]> {
  const unchanged = (writes: EntryWrite[]) => {
    const current = writes.flatMap(({ id }) => store.get(id) ?? [])
    return current.filter(({ batch }) => batch === name)
  }
  let group: EntryWrite[] = []
  const pacer = new Pacer('urgent')
  for (const write of store.current()) {
    if (write.batch === name) group.push(write)
    if (group.length === GROUP_CHANGES) {
      yield unchanged(group)
      group = []
    }
    if (pacer.isPauseDue) await pacer.pause()
  }
  if (group.length > 0) yield unchanged(group)
}
