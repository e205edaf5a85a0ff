import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import type { Admission } from './admission-ledger.ts'
import { getOrCreate } from './maps.ts'
import type { ClientAnswer, Observer } from './observer.ts'
import type { Simulation } from './simulation.ts'

/** What can meet in one key of a simulation. */
export const FEATURES = [
  'token-bucket',
  'leaky-bucket',
  'sliding-window',
  'fixed-window',
  'first-hit-window',
  'calendar-window',
  'concurrency',
  'several limits',
  /** Overrides, limits in requests and limits set at run time are the same for a node. */
  'limits of keys',
  'rule change',
  'rollout',
  'drain',
  'reservation',
  'refund',
  'debt',
  'reset',
  'waiting',
  'adapt',
  'priority',
  'leases',
  'overshoot',
  'regions',
  'per region',
  'quotas',
  /** `on_partition: fair`, while members are unreachable. */
  'fair',
] as const
export type Feature = (typeof FEATURES)[number]

interface KeyFeatures {
  readonly features: Set<Feature>
  /** Those of the last decision. */
  policies: readonly LimitPolicy[] | undefined
}

/** Records the features that took effect on each key. What an experiment only allows does not count. */
export class FeatureMeetings {
  readonly #world: Simulation
  readonly #rules: ReadonlyMap<string, Rule>
  /** By the key's hash in hex, which differs between rules. */
  readonly #keys = new Map<string, KeyFeatures>()

  constructor(world: Simulation, rules: readonly Rule[]) {
    this.#world = world
    this.#rules = new Map(rules.filter((rule) => !rule.isInternal).map((one) => [one.name, one]))
    world.envoys.addObserver({
      onTokens: (envoy, _tokens, _isStart, node) => this.add(envoy.hashHexAt(node), 'quotas'),
    })
  }

  /** The features of each key, without equal sets. */
  get meetings(): readonly (readonly Feature[])[] {
    const sets = [...this.#keys.values()].map(({ features }) => {
      return FEATURES.filter((feature) => features.has(feature))
    })
    return [...new Map(sets.map((set) => [set.join(), set])).values()]
  }

  get observer(): Observer {
    const onEntry = (entry: Admission) => this.#onEntry(entry)
    return { onAdmission: onEntry, onAdjustment: onEntry, onAnswer: (seen) => this.#onAnswer(seen) }
  }

  /** `key` is the key's hash in hex. */
  add(key: string, feature: Feature): void {
    this.#featuresOf(key).features.add(feature)
  }

  #featuresOf(key: string): KeyFeatures {
    return getOrCreate(this.#keys, key, () => ({ features: new Set(), policies: undefined }))
  }

  #onEntry(entry: Admission): void {
    const { node, action, limits, ruleLimits } = entry
    const rule = this.#rules.get(entry.rule)
    if (rule === undefined) return
    const key = this.#featuresOf(entry.key)
    const { features } = key
    const policies = limits ?? ruleLimits ?? rule.limits
    if (policies !== key.policies) {
      key.policies = policies
      for (const policy of policies) features.add(algorithmOf(policy))
      if (policies.length > 1) features.add('several limits')
    }
    if (ruleLimits !== undefined) features.add('rule change')
    if (action === 'drain' || action === 'reset' || action === 'refund') features.add(action)
    if (entry.lease !== undefined) features.add('leases')
    if (entry.isAtOnce) features.add('overshoot')
    if (entry.delayMs !== undefined) features.add('waiting')
    if (rule.regions === 'each') features.add('per region')
    if (this.#world.host(node).percentOf(rule.name) === 100) return
    features.add('adapt')
    if (entry.isLowPriority) features.add('priority')
  }

  #onAnswer({ request, action, answer, correctedAnswer, keyHash }: ClientAnswer): void {
    if (answer.type !== 'answer') return
    const add = (feature: Feature, { rule, key } = request) =>
      this.add(this.#world.keyHashHex(rule, key), feature)
    if (keyHash !== undefined) {
      if (correctedAnswer !== undefined) add('reservation', correctedAnswer.request)
      return
    }
    if (action === 'penalise' && answer.remaining === 0) add('debt')
    if (answer.decidedBy === 'region' && this.#rules.get(request.rule)?.regions === 'lease')
      add('regions')
    const isFair = this.#rules.get(request.rule)?.onPartition === 'fair'
    if (isFair && answer.consistency === 'partitioned') add('fair')
    if (request.limits === undefined) return
    add(this.#world.individualLimits.hasOwn(request) ? 'limits of keys' : 'rollout')
  }
}

function algorithmOf({ algorithm }: LimitPolicy): Feature {
  const opensOnFirstHit = algorithm?.type === 'fixed-window' && algorithm.opens === 'first-hit'
  return opensOnFirstHit ? 'first-hit-window' : (algorithm?.type ?? 'token-bucket')
}
