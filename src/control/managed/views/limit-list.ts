import type { Stamp } from '../../../../crdt/stamp.ts'
import { foldSelector } from '../../../rules/matching/selector.ts'
import type { LimitEditor } from '../limit-editor.ts'
import { parseEntry, type Target, targetOf } from '../limit-entry.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import { fileLimitsFrom, fileLimitView, findFileLimit } from './file-limits.ts'
import {
  type ChangeView,
  type LimitView,
  limitViewOf,
  problemOfMode,
  versionOf,
  withRegions,
} from './limit-view.ts'

/** Entries that are compared with a filter for one page. A page may therefore be short. */
const SCANNED_MAX = 2_000

export interface LimitFilter {
  /** The `next` of the page before. */
  readonly after?: string | undefined
  readonly limit: number
  readonly rule?: string | undefined
  /** Empty: only the limits of the rule itself. */
  readonly key?: string | undefined
  readonly tier?: string | undefined
  /** `all`: first the limits of the rules file that are in force, then those that are set. */
  readonly origin?: 'all' | undefined
}

export interface LimitPage {
  readonly limits: readonly LimitView[]
  /** The number of all limits that are set at run time, also without the filter. */
  readonly total: number
  /** The value of `after` for the next page. Absent on the last page. */
  readonly next?: string
  /** If the filter is about one key, rule or tier: its id, also if no limits are set for it. */
  readonly id?: string
}

/** A limit that a page can have. */
interface Candidate {
  /** The value of `after` for the next one. */
  readonly place: string
  readonly id: string
  readonly target: Target | undefined
  readonly read: () => LimitView | undefined
}

/** Returns one page of the limits, ordered by id. */
export function listLimits(
  managed: ManagedLimits,
  editor: LimitEditor,
  filter: LimitFilter,
): LimitPage {
  const { after, limit, rule, key, tier, origin } = filter
  const total = managed.size
  const subject = subjectOf(rule, key, tier)
  if (subject !== undefined) {
    const id = managed.idOf(subject)
    const inFile = origin === 'all' ? findFileLimit(managed, subject) : undefined
    const found = [inFile && fileLimitView(managed, inFile), readLimit(managed, editor, id, origin)]
    const limits = found.filter((one) => one !== undefined).map((one) => withRegions(managed, one))
    return { limits, total, id }
  }
  const limits: LimitView[] = []
  let scanned = 0
  let last = after
  for (const { place, id, target, read } of candidates(managed, editor, filter)) {
    if (limits.length === limit || scanned++ === SCANNED_MAX) {
      return { limits, total, ...(last !== undefined && { next: last }) }
    }
    last = place
    const isWanted =
      (rule === undefined || (target?.kind !== 'tier' && target?.name === rule)) &&
      (key === undefined || id === managed.idOf({ kind: 'key', name: target?.name ?? '', key }))
    const found = isWanted ? read() : undefined
    if (found !== undefined) limits.push(withRegions(managed, found))
  }
  return { limits, total }
}

/**
 * Matches an `after` that points into the rules file, such as `.12`. Ids have no dot, so they never
 * match.
 */
const FILE_PLACE = /^(?:\.(\d+))?$/

function* candidates(
  managed: ManagedLimits,
  editor: LimitEditor,
  { after = '', origin }: LimitFilter,
): Generator<Candidate> {
  const inFile = origin === 'all' ? FILE_PLACE.exec(after) : null
  if (inFile !== null) {
    let position = Number(inFile[1] ?? 0)
    for (const limit of fileLimitsFrom(managed, position)) {
      const read = () => fileLimitView(managed, limit)
      yield { place: `.${++position}`, id: managed.idOf(limit), target: limit, read }
    }
  }
  for (const { id, value } of managed.store.list(inFile === null ? after : undefined)) {
    const entry = parseEntry(value)
    const read = () => readLimit(managed, editor, id, origin)
    yield { place: id, id, target: entry && targetOf(entry), read }
  }
}

/** Limits that are set at run time. */
function readLimit(
  managed: ManagedLimits,
  editor: LimitEditor,
  id: string,
  origin: LimitFilter['origin'],
): LimitView | undefined {
  const limit = editor.get(id)
  if (limit === undefined || origin === undefined) return limit
  const problem = limit.problem ?? problemOfMode(managed, editor.targetOf(id))
  return { ...limit, ...(problem !== undefined && { problem }), origin: 'run_time' }
}

/** The only entry that the filter selects. Undefined if it can select several. */
function subjectOf(rule?: string, key?: string, tier?: string): Target | undefined {
  if (tier !== undefined) return { kind: 'tier', name: foldSelector(tier) }
  if (rule === undefined || key === undefined) return undefined
  return key === '' ? { kind: 'rule', name: rule } : { kind: 'key', name: rule, key }
}

/** Returns the latest changes of one entry, or of all. */
export function listChanges(
  managed: ManagedLimits,
  limit: number,
  id?: string,
): readonly ChangeView[] {
  const changes: ChangeView[] = []
  for (const { write, outcome, replaces } of managed.store.history(id)) {
    if (changes.length === limit) break
    const isRemoved = write.value === null
    // A removal has no value, so the previous write shows what was removed.
    const value = write.value ?? managed.formerValue(write.id)
    const entry = parseEntry(value)
    // Not a limit, but for example the report of a rollout.
    if (value !== undefined && entry === undefined) continue
    changes.push({
      ...limitViewOf(write, entry),
      ...(isRemoved && { limits: undefined, removed: true }),
      outcome,
      ...(replaces !== undefined && { replaces: versionOf(replaces) }),
    })
  }
  return changes
}

/**
 * The time from which on all changes of one entry, or of all, are known, in milliseconds since 1970. A
 * node that was added later has not received the older ones. 0 if none is missing.
 */
export function historyStart({ store }: ManagedLimits, id?: string): number {
  const items = store.history(id)
  const nameOf = (entryId: string, stamp: Stamp) => `${entryId} ${versionOf(stamp)}`
  const known = new Set(items.map(({ write }) => nameOf(write.id, write.stamp)))
  let startMs = store.historyStartMs
  for (const { write, replaces } of items) {
    if (replaces === undefined || known.has(nameOf(write.id, replaces))) continue
    startMs = Math.max(startMs, replaces.timestamp.wallMs + 1)
  }
  return startMs
}
