import type { Random } from '../../../cluster/random.ts'
import { ruleOvershoot } from '../../../sim/checkers/model/documented-bounds.ts'
import { chanceOneIn, pick, randomInt } from '../../../sim/swarm/random-choice.ts'
import type { Algorithm, LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'

const DAY_MS = 86_400_000
const ALIGNED = { type: 'fixed-window', opens: 'aligned' } as const

export interface Setting {
  readonly pods: number
  /** Each packet takes up to this time. */
  readonly delayMs: number
  readonly overshoot: number
  /** Whether each node may admit that many tokens. */
  readonly isPerNode: boolean
  /** `on_partition: fair` must not weaken the bound, because no pod fails. */
  readonly isFair?: boolean
  /** The limits of the rule `api`. */
  readonly limits: readonly LimitPolicy[]
  /** The limit of the rule `quota`, which is not renewed during a run. */
  readonly quota: LimitPolicy
  /** Where these limits come from. Unless it is the rule, each check brings them. */
  readonly source: 'rule' | 'tier' | 'override'
}

export function drawSetting(podsMax: number, isPerNode: boolean, random: Random): Setting {
  const pods = randomInt(2, podsMax, random)
  const overshoot = pick(
    isPerNode ? [1, 1, 2] : [1, pods - 1, pods - 1, randomInt(1, 3 * pods, random)],
    random,
  )
  const drawBurst = () => overshoot + randomInt(0, 30, random)
  const drawLimit = (): LimitPolicy => {
    const [burst, periodMs] = [drawBurst(), pick([1_000, 4_000, 12_000], random)]
    const bucket = { rate: { count: randomInt(5, 20, random), periodMs }, burst }
    const sliding = windowOf({ type: 'sliding-window' }, burst, periodMs)
    return pick([bucket, bucket, bucket, windowOf(ALIGNED, burst, periodMs), sliding], random)
  }
  const opens = pick(['aligned', 'first-hit'] as const, random)
  return {
    pods,
    delayMs: pick([1, 1, 10, 50], random),
    overshoot,
    isPerNode,
    limits: chanceOneIn(3, random) ? [drawLimit(), drawLimit()] : [drawLimit()],
    quota: windowOf({ type: 'fixed-window', opens }, drawBurst(), DAY_MS),
    source: pick(['rule', 'rule', 'tier', 'override'] as const, random),
  }
}

export function ruleOf(name: string, limits: readonly LimitPolicy[], setting: Setting): Rule {
  const rule = plainRule(name, limits, setting)
  if (setting.source === 'rule') return rule
  const tiers = setting.source === 'tier' && { tierLimits: [limits] }
  const ofOthers = limits.map((limit) => ({
    ...limit,
    rate: { ...limit.rate, count: 10 * limit.rate.count },
    burst: 10 * limit.burst,
  }))
  return { ...rule, limits: ofOthers, individualLimits: [limits], ...tiers }
}

/** A rule that no key uses up. Each `version` has another limit. */
export function accountRule(setting: Setting, version: number): Rule {
  const limits = [windowOf(ALIGNED, 100_000 + version, DAY_MS)]
  return plainRule('account', limits, setting)
}

/** A large cluster admits the checks of a quota at once only if it has no headers. */
function plainRule(name: string, limits: readonly LimitPolicy[], setting: Setting): Rule {
  const { overshoot: tokens, isPerNode } = setting
  const overshoot = isPerNode ? { tokens, isPerNode } : { tokens }
  const onPartition = setting.isFair ? 'fair' : 'share'
  return {
    name,
    limits,
    overshoot,
    onPartition,
    leases: false,
    ...(name !== 'api' && { hasNoHeaders: true }),
  }
}

/** The bound of the manual while this many pods run. */
export function boundOf(setting: Setting, limits: readonly LimitPolicy[], pods: number): number {
  return ruleOvershoot(plainRule('', limits, setting), limits, pods)
}

function windowOf(algorithm: Algorithm, count: number, periodMs: number): LimitPolicy {
  return { rate: { count, periodMs }, burst: count, algorithm }
}

/** With tokens for each node, its debt is many bursts, and outlasts its counts. */
const TINY_BUCKET: LimitPolicy = { rate: { count: 2, periodMs: 1_000 }, burst: 1 }

export function limitsOf(rule: string, { limits, quota }: Setting): readonly LimitPolicy[] {
  if (rule === 'tiny') return [TINY_BUCKET]
  return rule === 'quota' ? [quota] : limits
}
