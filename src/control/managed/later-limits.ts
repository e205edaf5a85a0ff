import { errorAt, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { parseExpiry } from '../../rules/values/timestamp.ts'
import { isBlock } from './blocks.ts'
import {
  type HashedKeyEntry,
  isOfOneKey,
  type KeyEntry,
  type LaterLimits,
  type LimitEntry,
} from './limit-entry.ts'

/**
 * Blocks, and limits with an expiry, cover those that the key had. The entry keeps these in `afterwards`, so
 * they return without a further write, also on new nodes and from a backup.
 */

type OfOneKey = KeyEntry | HashedKeyEntry

export const LATER_LIMITS_MAX = 8

export function expiryMsOf({ expires }: { readonly expires?: string | undefined }): number {
  return (expires === undefined ? undefined : parseExpiry(expires)) ?? Number.POSITIVE_INFINITY
}

/** The entry after its first limits have expired. Undefined if none follow. */
export function nextEntry(entry: OfOneKey): OfOneKey | undefined {
  if (entry.afterwards === undefined) return undefined
  const { expires: _expires, billing_day: _day, afterwards, ...subject } = entry
  const [next, ...later] = afterwards
  return next && { ...subject, ...next, ...(later.length > 0 && { afterwards: later }) }
}

/** The entry with the limits that apply now. If all have expired, it has the last ones. */
export function entryAt(entry: LimitEntry, nowMs: number): LimitEntry {
  if (!isOfOneKey(entry)) return entry
  const next = nextEntry(entry)
  return next === undefined || nowMs < expiryMsOf(entry) ? entry : entryAt(next, nowMs)
}

/**
 * The entry that a key has after `entry` is set. `present`: the one in force.
 *
 * - A block covers all limits, because it can be removed before any of them ends. It replaces another block.
 * - Other limits leave a block as it is, and change what it covers.
 */
export function combined(present: OfOneKey, entry: OfOneKey, nowMs: number): OfOneKey {
  const covered = isBlock(present.limits) ? uncovered(present, nowMs) : present
  if (isBlock(entry.limits)) {
    return entry.afterwards ? entry : covering(entry, covered ? layersOf(covered) : [], present)
  }
  const below = covered === undefined ? entry : interrupting(covered, entry)
  if (covered === present) return below
  // Under `limitKeys: hash`, only the new entry has the text of the key.
  const { expires: _expires, billing_day: _day, afterwards: _later, ...subject } = entry
  const block = { ...subject, ...(layersOf(present)[0] as LaterLimits) }
  return covering({ ...block, ...billingDayOf(below) }, layersOf(below), present)
}

/** What applies if the first limits of an entry end now. Undefined: the rules file. */
export function uncovered(entry: OfOneKey, nowMs: number): OfOneKey | undefined {
  const next = nextEntry(entry)
  return next === undefined || nowMs < expiryMsOf(next) ? next : uncovered(next, nowMs)
}

/**
 * Limits with an expiry keep those of `present` that outlast them, unless they say what applies afterwards.
 * If `entry` repeats the present limits, it only changes when they end.
 */
function interrupting(present: OfOneKey, entry: OfOneKey): OfOneKey {
  if (entry.expires === undefined) return withoutLater(entry)
  if (entry.afterwards !== undefined) return entry
  const isSame = JSON.stringify(present.limits) === JSON.stringify(entry.limits)
  const later = layersOf(present)
    .slice(isSame ? 1 : 0)
    .filter((one) => expiryMsOf(one) > expiryMsOf(entry))
  return covering(entry, later, present)
}

/** Without a billing day of its own, `entry` keeps that of `present`. */
function covering(entry: OfOneKey, later: readonly LaterLimits[], present: OfOneKey): OfOneKey {
  const afterwards = later.slice(-LATER_LIMITS_MAX)
  return { ...billingDayOf(present), ...entry, ...(afterwards.length > 0 && { afterwards }) }
}

/** The first limits of an entry, and all later ones. */
export function layersOf(entry: OfOneKey): readonly LaterLimits[] {
  const { limits, expires, afterwards = [] } = entry
  return [
    { limits, ...(expires !== undefined && { expires }), ...billingDayOf(entry) },
    ...afterwards,
  ]
}

function billingDayOf({ billing_day }: OfOneKey): Pick<LaterLimits, 'billing_day'> {
  return billing_day === undefined ? {} : { billing_day }
}

export function withoutLater<Entry extends OfOneKey>(entry: Entry): Entry {
  if (entry.afterwards === undefined) return entry
  const { afterwards: _, ...present } = entry
  return present as Entry
}

const PROPERTIES = ['limits', 'expires', 'billing_day']

/** The values in each item are validated as those of an override. */
export function findLaterShapeError({ afterwards }: OfOneKey): UnlocatedError | undefined {
  const isItem = (item: unknown) =>
    Object.keys(Object(item)).every((name) => PROPERTIES.includes(name)) && 'limits' in Object(item)
  const isList = Array.isArray(afterwards) && afterwards.length <= LATER_LIMITS_MAX
  if (isList && afterwards.every(isItem)) return undefined
  const message = `afterwards must be a list of at most ${LATER_LIMITS_MAX} mappings with limits, and optionally expires and billing_day`
  return errorAt('wrong_type', ['afterwards'], 'value', message)
}
