import {
  isTiered,
  type OverrideDefinition,
  type RuleDefinition,
  type TierDefinition,
} from '../../../rules/definition.ts'
import { writtenLimits } from '../../../rules/render-limit.ts'
import { type LimitEntry, propertiesOf, type Target } from '../limit-entry.ts'
import { defaultAlgorithm } from '../limit-index.ts'
import type { ManagedLimits } from '../managed-limits.ts'
import { type LimitView, problemInRules, problemOfMode } from './limit-view.ts'

/** The limits of a rule, a tier or an override in the rules file. */
interface FileLimit
  extends Target,
    Pick<OverrideDefinition, 'expiresMs' | 'billingDay' | 'reason'> {
  readonly limits: RuleDefinition['limits']
}

/** First the rules, then the tiers, then the overrides. `position`: that of the first one. */
export function* fileLimitsFrom({ file }: ManagedLimits, position: number): Generator<FileLimit> {
  const { rules, tiers, overrides } = file.definition
  const overridesAt = rules.length + tiers.length
  for (const rule of rules.slice(position)) yield ofPlan('rule', rule)
  for (const tier of tiers.slice(Math.max(0, position - rules.length))) yield ofPlan('tier', tier)
  for (let index = Math.max(0, position - overridesAt); index < overrides.length; index++) {
    yield ofOverride(overrides[index] as OverrideDefinition)
  }
}

/** `0/month` keeps its unit, because grants raise it. */
function ofPlan(kind: Target['kind'], plan: RuleDefinition | TierDefinition): FileLimit {
  return { kind, name: plan.name, limits: plan.zeroQuota ?? plan.limits }
}

function ofOverride({ rule: name, ...override }: OverrideDefinition): FileLimit {
  return { kind: 'key', name, ...override }
}

export function findFileLimit(limits: ManagedLimits, target: Target): FileLimit | undefined {
  const { kind, name } = target
  if (kind === 'key') {
    const override = findOverride(limits, limits.idOf(target), target)
    return override && ofOverride(override)
  }
  const { rules, tiers } = limits.file.definition
  const found = (kind === 'rule' ? rules : tiers).find((one) => one.name === name)
  return found && ofPlan(kind, found)
}

/** The override of the file for exactly this key or pattern. `id`: that of its limits. */
export function findOverride(
  limits: ManagedLimits,
  id: string,
  { name, key }: Target,
): OverrideDefinition | undefined {
  if (key === undefined) return undefined
  const { override } = limits.file.named(name, key, () => undefined, 0) ?? {}
  const isSame =
    override !== undefined && limits.idOf({ kind: 'key', name, key: override.key }) === id
  return isSame ? override : undefined
}

/** Undefined if other limits were set at run time in their place. */
export function fileLimitView(managed: ManagedLimits, limit: FileLimit): LimitView | undefined {
  if (managed.changeOf(limit) !== undefined) return undefined
  const { limits, expiresMs, billingDay, reason = '' } = limit
  const { file } = managed
  const entry = {
    ...propertiesOf(limit),
    limits: isTiered(limits)
      ? { tier: limits.template.text, tier_default: limits.fallback }
      : writtenLimits(limits, defaultAlgorithm(file)),
    ...(expiresMs !== undefined && { expires: new Date(expiresMs).toISOString() }),
    ...(billingDay !== undefined && { billing_day: billingDay }),
  } as LimitEntry
  const problem = problemInRules(managed, entry) ?? problemOfMode(managed, limit)
  return {
    id: managed.idOf(limit),
    ...entry,
    reason,
    author: '',
    changed: '',
    version: file.version,
    ...(problem !== undefined && { problem }),
    origin: 'file',
  }
}
