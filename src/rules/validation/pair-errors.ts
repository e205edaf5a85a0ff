import type { Path, UnlocatedError } from '../../base/documents/diagnostic.ts'
import { ALLOTMENT_BURST_MIN } from '../../core/limiter/leasing.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import {
  countsTiersApart,
  countsTiersTogether,
  isTiered,
  type LimitSet,
  type RuleDefinition,
  type RulesDefinition,
} from '../definition.ts'
import { compileLimits } from '../loading/compile.ts'
import { renderLimit } from '../render-limit.ts'
import {
  type Condition,
  FEATURES,
  type Feature,
  findRefusal,
  REFUSALS,
  type Refusal,
  refusalAt,
} from './feature-pairs.ts'
import type { RuleShape, RulesShape } from './schema.ts'
import { mayChoose } from './tier-names.ts'

/** A place where a rule uses a feature. */
interface Use {
  readonly feature: Feature
  readonly path: Path
  /** Present if the feature is the algorithm of this limit. */
  readonly limit?: LimitPolicy
  readonly isPerRegion?: boolean
}

/** A rule of valid form, and all that it refers to. */
interface RuleInFile {
  readonly rule: RuleDefinition
  readonly written: RuleShape
  readonly path: Path
  readonly definition: RulesDefinition
  /** The algorithm of limits that do not set one. */
  readonly algorithm: string
}

/** Finds the refused pairs of features that are errors, each at the place of its second feature. */
export function findPairErrors(definition: RulesDefinition, shape: RulesShape): UnlocatedError[] {
  return rulesInFile(definition, shape).flatMap((inFile) =>
    [...refusedUses(inFile, 'error')].map(({ refusal, other }) => {
      const { feature, path, limit, isPerRegion } = other
      const text = refusal.message(limit?.algorithm?.type ?? FEATURES[feature], inFile.rule.name)
      if (refusal.feature === 'per_region' && isPerRegion)
        return refusalAt(refusal, [...path, 'per'], 'key', text)
      return refusalAt(refusal, path, limit === undefined ? 'key' : 'value', text)
    }),
  )
}

/**
 * Finds the refused pairs that are warnings. Each setting gets one, because thousands of overrides
 * can have the same cause.
 */
export function findPairWarnings(definition: RulesDefinition, shape: RulesShape): UnlocatedError[] {
  return rulesInFile(definition, shape).flatMap((inFile) => {
    const warnings = new Map<Use, UnlocatedError>()
    if (inFile.rule.mode === 'off') return []
    for (const { refusal, setting, other } of refusedUses(inFile, 'warning')) {
      if (warnings.has(setting)) continue
      const message = refusal.message(describeUse(other), inFile.rule.name)
      warnings.set(setting, refusalAt(refusal, setting.path, 'value', message))
    }
    return [...warnings.values()]
  })
}

/** The warnings for limits that some keys of a rule get at run time. Most rules never need `limits`. */
export function findLimitWarnings(rule: RuleDefinition, limits: () => LimitSet): string[] {
  const settings = settingsOf({
    rule,
    written: { name: rule.name, regions: rule.regions === 'lease' ? 'lease' : 'owner' },
    path: [],
  })
  return REFUSALS.flatMap(({ feature, others, only, instead, message }) => {
    if (instead === undefined || !settings.some((one) => one.feature === feature)) return []
    const refused = usesOf(['rules'], limits()).find((use) => {
      return others.includes(use.feature) && (only === undefined || HOLDS[only](use, { rule }))
    })
    return refused === undefined ? [] : [message(describeUse(refused), rule.name)]
  })
}

/** The schema knows `per` only in the limits of a rule. Elsewhere, its error gets the reason. */
export function withPairReason(error: UnlocatedError): UnlocatedError {
  const { code, path } = error
  const refusal = findRefusal('per_region', 'tiers')
  const isRefused = code === 'unknown_property' && path.at(-1) === 'per' && path.at(-3) === 'limits'
  return isRefused && refusal ? refusalAt(refusal, path, error.at, refusal.message('', '')) : error
}

function rulesInFile(definition: RulesDefinition, shape: RulesShape): RuleInFile[] {
  const algorithm = shape.defaults?.algorithm ?? 'token-bucket'
  return definition.rules.map((rule, index) => {
    const written = shape.rules[index] as RuleShape
    return { rule, written, path: ['rules', `${index}`], definition, algorithm }
  })
}

function* refusedUses(
  inFile: RuleInFile,
  severity: 'error' | 'warning',
): Generator<{ readonly refusal: Refusal; readonly setting: Use; readonly other: Use }> {
  const settings = settingsOf(inFile)
  for (const refusal of REFUSALS) {
    const setting = settings.find(({ feature }) => feature === refusal.feature)
    if (setting === undefined || (refusal.instead === undefined) !== (severity === 'error'))
      continue
    const { others, only } = refusal
    for (const uses of [settings, limitsOf(inFile, severity)]) {
      for (const other of uses) {
        if (!others.includes(other.feature)) continue
        if (only === undefined || HOLDS[only](other, inFile)) yield { refusal, setting, other }
      }
    }
  }
}

const HOLDS: Readonly<
  Record<Condition, (other: Use, inFile: Pick<RuleInFile, 'rule'>) => boolean>
> = {
  small_burst: ({ limit }) => limit !== undefined && limit.burst < ALLOTMENT_BURST_MIN,
  all_per_region: (_, { rule }) => rule.regions === 'each',
  some_per_region: ({ isPerRegion }, { rule }) => isPerRegion === true && rule.regions !== 'each',
  tiers_apart: (_, { rule }) => countsTiersApart(rule),
  // Only pairs with quotas have this condition.
  no_strictest: () => false,
}

/** What the rule sets itself. A value in `defaults` is meant for the rules that can use it. */
function settingsOf({ rule, written, path }: Pick<RuleInFile, 'rule' | 'written' | 'path'>): Use[] {
  const hasPolicy = written.on_partition !== undefined
  // Limits per region behave like `open`.
  const isPolicyInForce = rule.regions === 'each' && written.on_partition === 'open'
  const properties: readonly (readonly [Feature, keyof RuleShape, boolean])[] = [
    ['overshoot', 'overshoot', rule.overshoot !== undefined],
    ['leases', 'leases', rule.leases === true],
    ['regions', 'regions', written.regions === 'lease'],
    ['per_region', 'limits', rule.regions === 'each' || rule.regionLimits !== undefined],
    ['billing_day', 'billing_day', rule.billingDay !== undefined],
    ['adapt', 'adapt', rule.adapt !== undefined],
    ['drain', 'drain_on_deny', rule.drainOnDeny],
    ['block', 'block', rule.blockMs !== undefined],
    ['request_limits', 'limits_from_request', rule.limitsFromRequest !== undefined],
    ['tiers', 'tier', isTiered(rule.limits)],
    ['tiers_together', 'tiers_count', countsTiersTogether(rule)],
    ['envoy_budgets', 'match', rule.match?.domain !== undefined],
    ['fair', 'on_partition', written.on_partition === 'fair'],
    ['on_partition', 'on_partition', hasPolicy && !isPolicyInForce],
  ]
  return properties.flatMap(([feature, property, isSet]) => {
    return isSet ? [{ feature, path: [...path, property] }] : []
  })
}

/**
 * The limits that keys of the rule can have. Warnings leave out limits per region, which have
 * a counter of their own, and tiers that the rule never chooses.
 */
function* limitsOf(inFile: RuleInFile, severity: 'error' | 'warning'): Generator<Use> {
  const { rule, written, path, definition, algorithm } = inFile
  const isError = severity === 'error'
  if (isTiered(rule.limits)) {
    for (const { name, limits } of definition.tiers) {
      if (isError || mayChoose(rule.limits, name)) yield* usesOf(['tiers', name], limits)
    }
  } else if (typeof rule.limits === 'object' && typeof written.limits === 'object') {
    for (const use of usesOf(path, compileLimits(written.limits, algorithm))) {
      const isPerRegion = written.limits[Number(use.path.at(-1))]?.per !== undefined
      if (isError || !isPerRegion) yield { ...use, isPerRegion }
    }
  }
  // Overrides with equal limits share one object.
  const seen = new Set<LimitSet>()
  for (const [index, { rule: name, limits }] of definition.overrides.entries()) {
    if (name !== rule.name || seen.has(limits)) continue
    if (!isError) seen.add(limits)
    yield* usesOf(['overrides', `${index}`], limits)
  }
}

function usesOf(owner: Path, limits: LimitSet): Use[] {
  if (typeof limits === 'string') return []
  return limits.map((limit, index) => {
    return { feature: featureOfLimit(limit), path: [...owner, 'limits', `${index}`], limit }
  })
}

/** The algorithm of a limit. */
export function featureOfLimit({ algorithm }: LimitPolicy): Feature {
  if (algorithm?.type === 'fixed-window' && algorithm.opens === 'first-hit')
    return 'first_hit_window'
  return (algorithm?.type ?? 'token-bucket').replace('-', '_') as Feature
}

function describeUse({ feature, limit, path: [list, name] }: Use): string {
  if (limit === undefined) return FEATURES[feature]
  if (list === 'rules') return renderLimit(limit)
  return `${renderLimit(limit)} of ${list === 'tiers' ? `tier ${name}` : `overrides[${name}]`}`
}
