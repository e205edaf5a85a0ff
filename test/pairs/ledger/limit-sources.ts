import type { Feature } from '../../../src/rules/validation/feature-pairs.ts'
import { burstOf, isMonthly, type Limit } from '../../model/limit.ts'
import {
  type Change,
  GRANTED,
  type Limits,
  type Properties,
  type RulesFile,
  TIERS,
  type Tier,
} from './sequence.ts'

/** What a request says besides its key and its cost. */
export interface Asker {
  readonly tier: Tier
  readonly sent: Limits | undefined
}

export interface AppliedLimits {
  /** Equal names count together. A key with limits of its own goes on with the sum of its only tier. */
  readonly counter: string
  readonly everywhere: Limits
  readonly inRegion: Limits
  /** Where they come from. */
  readonly features: readonly Feature[]
}

/** Which limits the key has, by the documentation. */
export class LimitSources implements Asker {
  file: RulesFile
  tier: Tier = 'free'
  sent: Limits | undefined
  ofKey: Limits | undefined
  readonly ofTier = new Map<Tier, Limits | undefined>()
  /** The key is always one of those that have the new limits first. */
  readonly rollouts = new Map<Tier, Limits>()
  isLowered = false
  hasGrant = false
  readonly first: Properties

  constructor(file: RulesFile) {
    this.file = file
    this.first = file.properties
  }

  get tiers(): readonly Tier[] {
    return this.file.properties.tier === undefined ? ['free'] : TIERS
  }

  get hasKeyLimits(): boolean {
    return (this.ofKey ?? this.file.override) !== undefined
  }

  /** False if there is nothing to remove or to end, or if the rule lacks the property for it. */
  isPossible(change: Change): boolean {
    const { properties } = this.file
    switch (change.action) {
      case 'set key':
        return (change.limits ?? this.ofKey) !== undefined
      case 'set rule':
        return (change.limits ?? this.ofTier.get(this.tier)) !== undefined
      case 'rollout':
        return !this.rollouts.has(this.tier) && !this.hasKeyLimits
      case 'promote':
      case 'abort':
        return this.rollouts.has(this.tier)
      case 'lower':
      case 'restore':
        return properties.adapt !== undefined && this.isLowered === (change.action === 'restore')
      case 'grant':
        return !this.hasGrant && this.find(this).everywhere.some(isMonthly)
      case 'revoke':
        return this.hasGrant
      case 'send':
        return properties.limits_from_request === true
      case 'toggle':
        return this.first[change.property] !== undefined
      case 'tier':
        return properties.tier !== undefined
      default:
        return true
    }
  }

  change(change: Change): void {
    const { file, tier } = this
    const limits = 'limits' in change ? change.limits : undefined
    const { action } = change
    if (action === 'file') this.file = { ...file, limits: { ...file.limits, [tier]: limits } }
    if (action === 'override') this.file = { ...file, override: limits }
    if (action === 'send') this.sent = limits
    if (action === 'set key') this.ofKey = limits
    if (action === 'set rule') this.ofTier.set(tier, limits)
    if (action === 'promote') this.ofTier.set(tier, this.rollouts.get(tier))
    if (action === 'rollout') this.rollouts.set(tier, change.limits)
    if (['set rule', 'promote', 'abort'].includes(action)) this.rollouts.delete(tier)
    if (action === 'lower' || action === 'restore') this.isLowered = action === 'lower'
    if (action === 'grant' || action === 'revoke') this.hasGrant = action === 'grant'
    if (action === 'toggle') {
      const { [change.property]: present, ...others } = file.properties
      const added = present === undefined && { [change.property]: this.first[change.property] }
      this.file = { ...file, properties: { ...others, ...added } }
    }
    if (action === 'tier') this.tier = change.tier
  }

  /** The limits of a request. */
  find({ tier, sent }: Asker): AppliedLimits {
    const ofKey: readonly (readonly [Limits | undefined, Feature])[] = [
      [this.ofKey, 'run_time_limits'],
      [this.file.override, 'overrides'],
      [sent, 'request_limits'],
    ]
    const [limits, feature] = ofKey.find(([limits]) => limits !== undefined) ?? []
    if (limits === undefined || feature === undefined) return this.findOfTier(tier)
    return this.#applied(tier, limits, [feature])
  }

  /** The limits of keys that have none of their own. */
  findOfTier(tier: Tier): AppliedLimits {
    const { tier: choice, tiers_count } = this.file.properties
    const tiers: Feature[] = choice === undefined ? [] : ['tiers']
    if (tiers_count === 'together') tiers.push('tiers_together')
    const [tried, set] = [this.rollouts.get(tier), this.ofTier.get(tier)]
    if (tried !== undefined) return this.#applied(tier, tried, [...tiers, 'rollouts'])
    if (set !== undefined) return this.#applied(tier, set, [...tiers, 'run_time_limits'])
    return this.#applied(tier, this.file.limits[tier], tiers)
  }

  /** If all limits of the rule are per region, so are all others. Otherwise they apply besides. */
  #applied(tier: Tier, limits: Limits, features: readonly Feature[]): AppliedLimits {
    const counter = this.file.properties.tiers_count ?? tier
    const ofRule = this.file.limits.free
    const inRegion = ofRule.filter(({ per }) => per !== undefined)
    const raise = (limit: Limit) =>
      this.hasGrant && isMonthly(limit)
        ? { ...limit, rate: `${burstOf(limit) + GRANTED}/month` }
        : limit
    return inRegion.length === ofRule.length
      ? { counter, everywhere: [], inRegion: limits, features }
      : { counter, everywhere: limits.filter(({ per }) => !per).map(raise), inRegion, features }
  }
}
