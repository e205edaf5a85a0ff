import type { Random } from '../../../cluster/random.ts'
import { FEATURES, type Feature, findRefusal } from '../../../src/rules/validation/feature-pairs.ts'
import { isMonthly, isPermits, type Limit } from '../../model/limit.ts'
import { ALGORITHMS, monthly, PERIOD, PROPERTIES } from './feature-settings.ts'
import {
  type Check,
  type Limits,
  NODES,
  PACE,
  type RulesFile,
  type Sequence,
  type Step,
  SUSPENSIONS,
  TIERS,
} from './sequence.ts'

/** `overshoot` and `fair` slow a sequence down, which would hide races of other features. So they have their own seeds. */
const MIXED_FEATURES = (Object.keys(FEATURES) as Feature[]).filter(
  (one) => one !== 'overshoot' && one !== 'fair',
)
export const FIRST_OVERSHOOT_SEED = 10_000
export const FIRST_FAIR_SEED = 20_000
/** After a change of rules or members, owners decide for less than this time. */
const AGREEMENT_MS = 3_000
const BURSTS = [60, 90, 120, 180, 240]

/** Requests for one key, with about half of all features. */
export function drawSequence(random: Random, seed: number): Sequence {
  const draw = new Draw(random, drawFeatures(random, seed))
  return { key: `key-${random.nextInt(1_000)}`, file: draw.file, steps: draw.steps() }
}

/** The same for a key that begins with a limit per month, and gets and loses grants between the steps. */
export function drawWithGrants(random: Random, seed: number): Sequence {
  const sequence = drawSequence(random, seed)
  if (!sequence.file.limits.free.some((limit) => isMonthly(limit) && !limit.per))
    return drawWithGrants(random, seed + 1)
  const steps = sequence.steps.flatMap((step, at): Step[] => {
    const action = (['grant', 'grant', 'revoke'] as const)[at === 0 ? 0 : random.nextInt(20)]
    return action === undefined ? [step] : [step, { action, node: random.nextInt(NODES) }]
  })
  return { ...sequence, steps }
}

/** These are refused with many others, so they would be rare. Every second seed begins with one. */
const EXCLUSIVE: readonly Feature[] = [
  'regions',
  'envoy_quotas',
  'leases',
  'regions',
  'envoy_quotas',
]

export function hasOvershoot(seed: number): boolean {
  return seed >= FIRST_OVERSHOOT_SEED && seed % 5 === 0
}

export function hasFair(seed: number): boolean {
  return seed >= FIRST_FAIR_SEED && seed % 7 === 0
}

export function drawFeatures(random: Random, seed: number): ReadonlySet<Feature> {
  const firsts = seed % 2 === 0 ? EXCLUSIVE : MIXED_FEATURES
  const first = hasOvershoot(seed) ? 'overshoot' : firsts[Math.floor(seed / 2) % firsts.length]
  const features = new Set<Feature>(hasFair(seed) ? ['fair'] : [])
  const isPossible = (one: Feature) => [...features].every((other) => !findRefusal(one, other))
  if (first !== undefined && isPossible(first)) features.add(first)
  const shuffled = shuffle(random, MIXED_FEATURES)
  const algorithms = shuffled.filter((feature) => feature in ALGORITHMS)
  features.add(algorithms.find(isPossible) as Feature)
  for (const feature of shuffled) {
    const percent = feature in ALGORITHMS || feature === 'tiers_together' ? 30 : 50
    if (random.nextInt(100) < percent && isPossible(feature)) features.add(feature)
  }
  // Limits in requests are refused beside tiers that count apart.
  if (features.has('tiers') && features.has('request_limits')) features.add('tiers_together')
  return features
}

function shuffle<Item>(random: Random, items: readonly Item[]): Item[] {
  const shuffled: Item[] = []
  for (const item of items) shuffled.splice(random.nextInt(shuffled.length + 1), 0, item)
  return shuffled
}

class Draw {
  readonly file: RulesFile
  readonly #random: Random
  readonly #features: ReadonlySet<Feature>

  constructor(random: Random, features: ReadonlySet<Feature>) {
    this.#random = random
    this.#features = features
    const properties = Object.assign({}, ...[...features].map((feature) => PROPERTIES[feature]))
    const free = this.#withBillingMonth(this.#limitsOfRule())
    if (features.has('on_partition') && !free.every(({ per }) => per)) {
      properties.on_partition ??= this.#oneOf(['share', 'share', 'share', 'closed', 'open'])
    }
    const other = [{ rate: `${this.#oneOf(BURSTS)}/${PERIOD}` }]
    const paced = features.has('waiting') ? [...other, PACE] : other
    const pro = this.#withBillingMonth(this.#limits())
    this.file = { properties, limits: { free, pro }, other: paced }
  }

  /** Each feature acts at least once. At the end, a patient client takes what is left. */
  steps(): readonly Step[] {
    const acting = [...this.#features].filter((feature) => feature in this.#episodes)
    const episodes = [...acting, ...acting.filter(() => this.#oneIn(3))].map(
      (feature) => this.#episodes[feature] as () => readonly Step[],
    )
    const others = [1, 2, 3].map(() => () => this.#anyEpisode())
    const steps = shuffle(this.#random, [...episodes, ...others]).flatMap((episode) => [
      ...(this.#features.has('overshoot') && this.#oneIn(2) ? this.#smallChecks() : []),
      ...episode(),
      this.#oneIn(2) ? this.#read() : this.#request(),
    ])
    return [this.#check(), ...this.#withOneSum(steps), this.#read(), this.#at('use up')]
  }

  /**
   * If tiers count apart, the key either changes its tier or gets limits of its own, so that its use is a
   * plain sum. Permits would count apart from that sum.
   */
  #withOneSum(steps: readonly Step[]): readonly Step[] {
    if (!this.#features.has('tiers') || this.#features.has('tiers_together')) return steps
    const ofKey = ['override', 'set key']
    const staysInTier =
      !this.#features.has('concurrency') && steps.some(({ action }) => ofKey.includes(action))
    const omitted = staysInTier ? ['tier'] : ofKey
    return steps.filter(({ action }) => !omitted.includes(action))
  }

  /** The steps that make a feature act. The others act in every check. */
  readonly #episodes: Partial<Record<Feature, () => readonly Step[]>> = {
    tiers: () => [{ action: 'tier', tier: this.#oneOf(TIERS) }],
    tiers_together: () => [
      { action: 'tier', tier: 'pro' },
      this.#request(),
      { action: 'tier', tier: this.#oneOf(TIERS) },
    ],
    overrides: () => this.#forSomeTime({ action: 'override' }),
    request_limits: () => this.#forSomeTime({ action: 'send' }),
    run_time_limits: () =>
      this.#forSomeTime(this.#at(this.#oneOf(['set key', 'set rule'] as const))),
    rollouts: () => [
      { ...this.#at('rollout'), limits: this.#limits() },
      this.#request(),
      ...(this.#oneIn(2) ? [this.#at(this.#oneOf(['promote', 'abort'] as const))] : []),
    ],
    shadow: () => this.#refusal(),
    block: () => this.#refusal(),
    drain: () => this.#refusal(),
    several_rules: () => [{ ...this.#check(), isJoint: true }],
    reservations: () => [
      { ...this.#check(), action: 'reserve' },
      ...(this.#oneIn(2) ? this.#anyEpisode() : []),
      { ...this.#at('settle'), cost: this.#oneIn(3) ? 0 : this.#cost() },
    ],
    debts: () => [
      { ...this.#at('penalty'), cost: this.#oneOf(BURSTS) + this.#cost() },
      ...this.#anyEpisode(),
      this.#request(),
      ...this.#relief(),
    ],
    reset: () => [this.#check(), this.#at('reset')],
    waiting: () => this.#heldChecks(),
    adapt: () => [
      this.#at('lower'),
      this.#request(),
      ...(this.#oneIn(3) ? [] : [this.#at('restore')]),
    ],
    overshoot: () => [...this.#relief(), ...this.#smallChecks()],
    leases: () => this.#series(8, 5),
    regions: () => this.#series(3, 200),
    on_partition: () => [{ ...this.#request(), cut: this.#node() }],
    fair: () => [this.#cutOffCheck(), ...this.#anyEpisode(), this.#cutOffCheck()],
    envoy_budgets: () => [
      this.#budget(),
      { ...this.#budget(), cost: this.#oneIn(2) ? 0 : -this.#cost() },
    ],
    envoy_quotas: () => [{ ...this.#at('quota'), cost: this.#cost(), isJoint: this.#isJoint() }],
  }

  #anyEpisode(): readonly Step[] {
    const chance = this.#random.nextInt(13)
    if (chance > 10) return this.#toggles()
    if (chance === 10) {
      const what = this.#oneOf(['key', 'rule'] as const)
      return [
        { action: 'suspend', what, as: this.#oneOf(SUSPENSIONS.slice(0, what === 'key' ? 2 : 3)) },
      ]
    }
    if (chance < 2) return [this.#at('restart')]
    if (chance < 4) return [{ ...this.#at('refund'), cost: this.#cost() }]
    if (chance < 6) return [{ action: 'file', limits: this.#limitsOfRule(this.file.limits.free) }]
    const changes = (
      ['overrides', 'run_time_limits', 'rollouts', 'adapt', 'tiers'] as const
    ).filter((feature) => this.#features.has(feature))
    const episode =
      chance < 8 ? this.#episodes[this.#oneOf([...changes, 'reset'] as const)] : undefined
    return episode?.() ?? [this.#request()]
  }

  /** They wait for the fast limit. A rule in shadow mode holds no check, so the other rule does. */
  #heldChecks(): readonly Step[] {
    const node = this.#node()
    const isJoint = this.#features.has('shadow') || this.#isJoint()
    const { free } = this.file.limits
    const paced = this.#limitsOfRule(free, true)
    return [
      { action: 'file', limits: paced },
      ...this.#relief(),
      ...[25, 15].map((cost): Step => ({ action: 'check', cost, node, isJoint, isHeld: true })),
      ...(this.#features.has('leases') ? [{ action: 'file', limits: free } as const] : []),
    ]
  }

  #toggles(): readonly Step[] {
    const names = ['mode', 'leases', 'regions', 'overshoot'] as const
    const property = this.#oneOf([
      ...names.filter((name) => name in this.file.properties),
      undefined,
    ])
    if (property === undefined) return [this.#request()]
    return [{ action: 'toggle', property }, this.#request(), { action: 'toggle', property }]
  }

  /** Checks that fit into the cap of a node. Their reports may be on their way during the next change. */
  #smallChecks(): readonly Step[] {
    return [{ action: 'pause', ms: AGREEMENT_MS }, ...this.#series(3, 5).slice(1)]
  }

  /** All nodes are asked in turn, because the owner of the key is not known. */
  #series(times: number, gapMs: number): readonly Step[] {
    return shuffle(this.#random, [0, 1, 2]).map((node) => {
      return { action: 'series', node, cost: 1, times, gapMs, isJoint: this.#isJoint() }
    })
  }

  /** Asks for more than is left, and then for less. */
  #refusal(): readonly Step[] {
    const large = () => ({ ...this.#check(), cost: Math.max(...BURSTS) })
    return [
      this.#check(),
      large(),
      { ...this.#check(), cost: 1 },
      this.#request(),
      ...this.#relief(),
    ]
  }

  /** A key that is used up shows little. */
  #relief(): readonly Step[] {
    if (this.#features.has('reset') && this.#oneIn(2)) return [this.#at('reset')]
    return [{ ...this.#at('refund'), cost: this.#oneOf(BURSTS) }]
  }

  #forSomeTime(
    change: { action: 'override' | 'send' } | { action: 'set key' | 'set rule'; node: number },
  ) {
    const removal = this.#oneIn(3) ? [] : [change]
    return [{ ...change, limits: this.#limits() }, this.#request(), ...removal]
  }

  #request(): Check | Extract<Step, { action: 'budget' }> {
    return this.#features.has('envoy_budgets') && this.#oneIn(3) ? this.#budget() : this.#check()
  }

  #check(): Check {
    const isHeld = this.#features.has('waiting') && this.#oneIn(5)
    const asksUsage = this.#oneIn(3)
    return { ...this.#at('check'), cost: this.#cost(), isJoint: this.#isJoint(), isHeld, asksUsage }
  }

  /** The node is alone, and the cost is often more than its share of what is left. */
  #cutOffCheck(): Check {
    const check = this.#check()
    return { ...check, cost: Math.ceil(this.#oneOf(BURSTS) / NODES), cut: check.node }
  }

  #read(): Step {
    return { ...this.#at('read'), asksUsage: this.#oneIn(2) }
  }

  #budget(): Extract<Step, { action: 'budget' }> {
    return { ...this.#at('budget'), cost: this.#cost(), isJoint: this.#isJoint() }
  }

  #isJoint(): boolean {
    return this.#features.has('several_rules') && this.#oneIn(3)
  }

  /** Limits per region stay so when the file changes. */
  #limitsOfRule(former?: Limits, hasPace?: boolean): Limits {
    const limits = this.#limits(hasPace)
    if (!this.#features.has('per_region')) return limits
    const needsOwner = this.#features.has('leases') || this.#features.has('regions')
    const isAll = former?.every(({ per }) => per) ?? (!needsOwner && this.#oneIn(2))
    if (isAll) return limits.map((limit) => ({ ...limit, per: 'region' }))
    const limit = this.#limit()
    const inRegion = isPermits(limit) ? { rate: `${limit.count}/${PERIOD}` } : limit
    return [...limits, { ...inRegion, per: 'region' }]
  }

  /** A key that is used faster than its rate gets no lease. */
  #limits(
    hasPace = this.#features.has('waiting') && !this.#features.has('leases') && this.#oneIn(2),
  ): Limits {
    const hasTwo = this.#features.has('several_limits') && !this.#oneIn(3)
    const drawn = hasTwo ? [this.#limit(), this.#limit()] : [this.#limit()]
    // A tier that counts apart may get other limits before its first use.
    const countsApart = this.#features.has('tiers') && !this.#features.has('tiers_together')
    const limits = countsApart ? this.#withBillingMonth(drawn) : drawn
    return hasPace ? [...limits, PACE] : limits
  }

  /**
   * A month with a billing day counts use under other limits only after the key has had such a month. So
   * the key begins with one, and its use is a plain sum.
   */
  #withBillingMonth(limits: Limits): Limits {
    if (!this.#features.has('billing_day') || limits.some(isMonthly)) return limits
    return limits.with(0, monthly(this.#oneOf(BURSTS)))
  }

  #limit(): Limit {
    const creators = [...this.#features].flatMap((feature) => ALGORITHMS[feature] ?? [])
    return this.#oneOf(creators)(this.#oneOf(BURSTS))
  }

  /** Mostly small, so that a key lasts for many steps. */
  #cost(): number {
    return 1 + this.#random.nextInt(this.#oneIn(5) ? 80 : 12)
  }

  #at<Action extends Step['action']>(action: Action): { action: Action; node: number } {
    return { action, node: this.#node() }
  }

  #node(): number {
    return this.#random.nextInt(NODES)
  }

  #oneIn(count: number): boolean {
    return this.#random.nextInt(count) === 0
  }

  #oneOf<Item>(items: readonly Item[]): Item {
    return items[this.#random.nextInt(items.length)] as Item
  }
}
