import type { Edit, Request, Sequence, Tier, TiersCount } from './sequence.ts'

export interface OwnLimit {
  readonly limit: number
  /** The limit ends with the step `expire` of this number, counted from 0. */
  readonly expiry: number | undefined
  /** The limit that it has interrupted at run time. */
  readonly afterwards?: number | undefined
}

/** The limits of the file, or those that were set at run time. */
interface Source {
  readonly ofTiers: Readonly<Partial<Record<Tier, number>>>
  readonly ofKeys: ReadonlyMap<string, OwnLimit>
}

/** All that an operator has configured. */
export interface Settings {
  readonly tiers: TiersCount
  /** The file has the rule under another name. */
  readonly isMissing?: boolean
  readonly file: Source
  readonly runTime: Source
  /** The number of steps `expire` so far. */
  readonly expiries: number
}

export type Asker = Pick<Request, 'key' | 'tier'>

export function firstSettings({ tiers, limits }: Sequence): Settings {
  const runTime = { ofTiers: {}, ofKeys: new Map() }
  return { tiers, file: { ...runTime, ofTiers: limits }, runTime, expiries: 0 }
}

/** Undefined if the edit is not possible. */
export function edited(
  settings: Settings,
  edit: Edit,
  where: 'file' | 'runTime',
): Settings | undefined {
  const source = settings[where]
  if ('tiers' in edit) {
    // A limit that was set at run time names either a rule without tiers, or a tier.
    const isPossible = where === 'file' && !Object.values(settings.runTime.ofTiers).some(Boolean)
    return isPossible ? { ...settings, tiers: edit.tiers } : undefined
  }
  const { limit } = edit
  if ('tier' in edit) {
    const tier = tierOf(settings, edit)
    if (limit === undefined && (where === 'file' || !source.ofTiers[tier])) return undefined
    return { ...settings, [where]: { ...source, ofTiers: { ...source.ofTiers, [tier]: limit } } }
  }
  if (limit === undefined && ownLimitIn(source, edit.key, settings) === undefined) return undefined
  const ofKeys = new Map(source.ofKeys)
  const own = ofKeys.get(edit.key)
  const covered = own?.expiry === settings.expiries ? own.afterwards : undefined
  if (limit === undefined && covered !== undefined)
    ofKeys.set(edit.key, { limit: covered, expiry: undefined })
  else if (limit === undefined) ofKeys.delete(edit.key)
  else if (!edit.expires) ofKeys.set(edit.key, { limit, expiry: undefined })
  else {
    const afterwards = where === 'file' ? undefined : interruptedBy(limit, edit.key, settings)
    ofKeys.set(edit.key, { limit, expiry: settings.expiries, afterwards })
  }
  return { ...settings, [where]: { ...source, ofKeys } }
}

/** The same limit with an expiry only moves its end. */
function interruptedBy(limit: number, key: string, settings: Settings): number | undefined {
  const own = settings.runTime.ofKeys.get(key)
  if (own?.expiry === settings.expiries) return own.afterwards
  const present = ownLimitIn(settings.runTime, key, settings)
  return present === limit ? undefined : present
}

export function limitOf(settings: Settings, asker: Asker): number {
  const { runTime, file } = settings
  const tier = tierOf(settings, asker)
  return ownLimitOf(settings, asker) ?? runTime.ofTiers[tier] ?? (file.ofTiers[tier] as number)
}

/** Whether the manual says that the key counts in another place after the change. */
export function isMoved(before: Settings, after: Settings, asker: Asker): boolean {
  const placeOf = (settings: Settings) => {
    if (ownLimitOf(settings, asker) !== undefined) return 'rule'
    return settings.tiers === 'apart' ? 'tier' : 'rule'
  }
  return placeOf(before) !== placeOf(after)
}

function tierOf({ tiers }: Settings, { tier }: Pick<Asker, 'tier'>): Tier {
  return tiers === 'none' ? 'free' : tier
}

function ownLimitOf(settings: Settings, { key }: Asker): number | undefined {
  return ownLimitIn(settings.runTime, key, settings) ?? ownLimitIn(settings.file, key, settings)
}

function ownLimitIn({ ofKeys }: Source, key: string, { expiries }: Settings): number | undefined {
  const own = ofKeys.get(key)
  return (own?.expiry ?? expiries) < expiries ? own?.afterwards : own?.limit
}
