import type { EntryWrite } from '../../../../cluster/entries/entry.ts'
import type { Stamp } from '../../../../crdt/stamp.ts'
import { isTiered } from '../../../rules/definition.ts'
import { writtenLimits } from '../../../rules/render-limit.ts'
import { findCharacterErrors } from '../../../rules/validation/odd-characters.ts'
import type { HistoryItem } from '../../store/entry-store.ts'
import {
  isKeyEntry,
  isOfOneKey,
  type LaterLimits,
  type LimitEntry,
  type Target,
  targetOf,
} from '../limit-entry.ts'
import { defaultAlgorithm } from '../limit-index.ts'
import type { ManagedLimits } from '../managed-limits.ts'

/** An entry as the API and the command line show it: its part of a rules file, and its last change. */
export interface LimitView {
  readonly id: string
  readonly rule?: string
  readonly key?: string
  /** Instead of the key, if only its hash is stored. */
  readonly key_hash?: string
  readonly tier?: string
  readonly limits?: unknown
  readonly billing_day?: string
  /** What applies when the limits of a key expire or are removed. Absent: the rules file. */
  readonly afterwards?: readonly LaterLimits[]
  readonly reason: string
  readonly author: string
  /** When it was changed, in UTC. */
  readonly changed: string
  /** Differs after every change. */
  readonly version: string
  /** The import that has made the change. */
  readonly import?: string
  /** Why it has no effect. Absent if it has one. */
  readonly problem?: string
  /** Only in a list of all limits. `file`: the rules file, or that of `--rls-config`. */
  readonly origin?: 'file' | 'run_time'
  /** Only in a list. Whether each region has `limits` by itself. */
  readonly per?: 'region'
  /** Only in a list. The limits per region of the rule, which apply besides `limits`. */
  readonly limits_per_region?: unknown
}

/** A change that was made. */
export interface ChangeView extends LimitView {
  /** Whether the change removed the limits. */
  readonly removed?: true
  /** `lost`: somebody else has changed the same limits at the same time, and that change counts. */
  readonly outcome: HistoryItem['outcome']
  /** The version that it replaced. */
  readonly replaces?: string
}

export function limitViewOf(write: EntryWrite, entry: LimitEntry | undefined): LimitView {
  const { id, reason, author, stamp, batch } = write
  const changed = new Date(stamp.timestamp.wallMs).toISOString()
  const ofImport = batch !== undefined && { import: batch }
  return { id, ...entry, reason, author, changed, version: versionOf(stamp), ...ofImport }
}

export function versionOf({ timestamp: { wallMs, logical }, node }: Stamp): string {
  return `${wallMs}-${logical}-${node}`
}

/** Adds what the rule counts in each region. */
export function withRegions({ book }: ManagedLimits, view: LimitView): LimitView {
  const rule = book.definitions.find(({ name }) => name === view.rule)
  if (rule === undefined || !Array.isArray(view.limits)) return view
  if (rule.regions === 'each') return { ...view, per: 'region' }
  if (rule.regionLimits === undefined) return view
  return { ...view, limits_per_region: writtenLimits(rule.regionLimits, defaultAlgorithm(book)) }
}

/** Why an entry has no effect. */
export function problemOf(
  limits: ManagedLimits,
  id: string,
  entry: LimitEntry,
): string | undefined {
  const [error] = limits.refused.get(id) ?? []
  return error === undefined ? problemInRules(limits, entry) : error.message
}

/**
 * Why an entry has no effect although the rules have accepted it, for example because it has
 * expired.
 */
export function problemInRules(limits: ManagedLimits, entry: LimitEntry): string | undefined {
  const { kind, name: tier } = targetOf(entry)
  if (kind === 'tier') return problemOfTier(limits, tier)
  if (!isOfOneKey(entry)) return undefined
  if (limits.isExpired(entry)) return `expired at ${entry.expires}`
  const isKnown = limits.book.definitions.some(({ name }) => name === entry.rule)
  return isKnown ? findKeyWarning(entry) : `rule "${entry.rule}" is not defined`
}

/** Why no check has the key of an entry: it has an invisible character, for example. */
export function findKeyWarning(entry: LimitEntry): string | undefined {
  if (!isKeyEntry(entry)) return undefined
  return findCharacterErrors({ rules: [], overrides: [entry] })[0]?.message
}

/** Says if the rule is off or in shadow mode, so that its limits refuse nothing. */
export function problemOfMode(
  { book }: ManagedLimits,
  { kind, name }: Partial<Target> = {},
): string | undefined {
  const rule = kind === 'tier' ? undefined : book.definitions.find((one) => one.name === name)
  if (rule?.mode === 'off') return `rule "${name}" is off`
  return rule?.mode === 'shadow'
    ? `rule "${name}" is in shadow mode: it refuses nothing`
    : undefined
}

function problemOfTier({ book }: ManagedLimits, tier: string): string | undefined {
  if (book.definitions.some(({ limits }) => isTiered(limits))) return undefined
  return `no rule selects tiers, so "${tier}" has no effect: set tier in a rule`
}
