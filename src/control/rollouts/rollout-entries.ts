import {
  hashedId,
  type RuleLimitsEntry,
  type Target,
  type TierEntry,
  targetOf,
} from '../managed/limit-entry.ts'
import type { ManagedLimits } from '../managed/managed-limits.ts'
import type { Rollout, RolloutIds } from './trial/rollout.ts'

/** There is one rollout for each rule and tier, so a new one replaces the last. */
export function rolloutId({ kind, name }: Target): string {
  return hashedId('rollout', kind, name)
}

export function idsOf(target: Target, limits: Pick<ManagedLimits, 'idOf'>): RolloutIds {
  const rollout = rolloutId(target)
  return {
    rollout,
    limits: limits.idOf(target),
    report: (node) => hashedId('rollout report', rollout, node),
  }
}

/** The new limits, as the entry that applies them to all keys. */
export function limitsEntryOf({ change }: Pick<Rollout, 'change'>): RuleLimitsEntry | TierEntry {
  return change as RuleLimitsEntry | TierEntry
}

export function targetOfRollout(rollout: Pick<Rollout, 'change'>): Target {
  return targetOf(limitsEntryOf(rollout))
}
