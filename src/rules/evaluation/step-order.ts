import type { CheckRequest, KeyEstimate } from '../../core/limiter/check.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import type { Flow } from './backend.ts'
import type { RuleSteps, Step, StepRunner } from './steps.ts'

// A step holds its tokens until the other steps of its check have answered. If one of them refuses, the
// tokens were missing for other checks meanwhile. The order of the steps keeps that from refusing them.

export type EstimateKey = (request: CheckRequest) => KeyEstimate | undefined

/**
 * A key is scarce if the open checks of this node ask for more than this share of its tokens. So 16
 * nodes together hold at most half of the tokens of any other key.
 */
const SCARCE_SHARE = 1 / 32
/** Above this share, a key may run out between a probe and the check: other nodes ask for it, too. */
const CONTESTED_SHARE = 1 / 4
/** Three round trips between distant regions. With less time, a fallback would decide the last one. */
const DISTANT_TIMEOUT_MS_MIN = 900
/** Earlier checks need up to three rounds until they have taken their tokens. */
const PROBE_REPEATS_MAX = 3
/** A limit with a shorter period is a rate. */
const QUOTA_PERIOD_MS_MIN = 3_600_000
/** A power of two. */
const OPEN_COST_CELLS = 4_096

/** The rounds in which steps take their tokens, while their check may still be allowed. */
const ROUND = {
  /** The step that is about to run out. */
  contested: 0,
  /** Limits per region, so that a region does not waste the tokens of all regions, and steps that will probably refuse. */
  early: 1,
  ordinary: 2,
  /** The only scarce step, or a contested one that punishes. */
  late: 3,
  /** The longest limit of a check that asks for its usage. */
  quota: 4,
  /** Rules with `block` or `drain_on_deny`, which would punish a key for tokens that it does not keep. */
  punishing: 5,
} as const
export const ROUNDS: readonly number[] = Object.values(ROUND)

interface EstimatedStep {
  readonly step: Step
  readonly rule: RuleSteps
  readonly key: KeyEstimate
  /** What earlier open checks asked of the key when this one began. */
  costAhead: number
}

/** The sum of the costs of undecided checks, by key. Keys that share a cell only seem more scarce. */
export class OpenCosts {
  readonly #cells = new Float64Array(OPEN_COST_CELLS)

  of({ hash }: KeyEstimate): number {
    return this.#cells[hash.lo & (OPEN_COST_CELLS - 1)] as number
  }

  add(key: KeyEstimate, cost: number): void {
    this.#cells[key.hash.lo & (OPEN_COST_CELLS - 1)] = this.of(key) + cost
  }
}

/** Sets the `round` of each step of one check. Call `probe` before the first round, and `close` after the last. */
export class StepOrder {
  /** Steps that are asked for their room before any step takes tokens. */
  readonly #probes: Step[] = []
  readonly #openCosts: OpenCosts
  readonly #open: EstimatedStep[] = []
  /** The sets of steps whose order depends on the probes. */
  readonly #unordered: (readonly EstimatedStep[])[] = []

  constructor(
    rules: readonly RuleSteps[],
    openCosts: OpenCosts,
    isLikelyRefused?: (step: CheckRequest) => boolean,
  ) {
    this.#openCosts = openCosts
    // Only one rule can be the last. Checks that a second one refuses must not hold tokens of the first.
    const punishesTwice = rules.filter(({ consequence }) => consequence !== undefined).length > 1
    for (const { steps, consequence } of rules) {
      for (const step of steps) {
        const isEarly = step !== steps[0] || isLikelyRefused?.(step.request) === true
        const usual = consequence === undefined ? ROUND.ordinary : ROUND.punishing
        step.round = isEarly ? ROUND.early : usual
        if (punishesTwice && consequence !== undefined) this.#addProbe(step)
      }
    }
  }

  /**
   * An application acts on the `used` of a quota, for example with a mail at 80 %. So the quota must not
   * count a token that another rule then refuses: the next check would skip a number, or repeat one.
   */
  putQuotaLast(
    rules: readonly RuleSteps[],
    limitsOf: (request: CheckRequest) => readonly LimitPolicy[],
  ): void {
    let quota: Step | undefined
    let longestMs = QUOTA_PERIOD_MS_MIN - 1
    for (const { steps, isEnforced } of rules) {
      const step = steps[0] as Step
      const periodMs = Math.max(...limitsOf(step.request).map(({ rate }) => rate.periodMs))
      if (isEnforced && periodMs > longestMs) [quota, longestMs] = [step, periodMs]
    }
    if (quota?.round !== ROUND.ordinary) return
    quota.round = ROUND.quota
    for (const { steps, consequence } of rules)
      if (consequence !== undefined) this.#addProbe(steps[0] as Step)
  }

  /**
   * Lets a scarce key give tokens only after the other rules have shown that they have room. `rules`
   * keep their tokens together or not at all.
   */
  protectScarceKeys(rules: readonly RuleSteps[], estimate: EstimateKey): void {
    const steps = estimateSteps(rules, estimate)
    // No other check comes between the steps that this node decides.
    if (steps.every(({ key }) => key.decider === 'self') || steps.some(lacksTime)) return
    for (const one of steps) {
      one.costAhead = this.#openCosts.of(one.key)
      this.#open.push(one)
      this.#openCosts.add(one.key, one.step.request.cost)
    }
    const scarce = steps.filter((one) => this.#asksForMoreThan(SCARCE_SHARE, one))
    const [first] = scarce
    if (first === undefined) return
    for (const step of rules.flatMap((rule) => (rule.isEnforced ? rule.steps : [])))
      if (step.request.cost === 0) this.#askFirstAndLast(step)
    if (scarce.length === 1 && takesAlone(first, steps)) return
    for (const { step, key } of steps) if (key.decider !== 'prepaid') this.#addProbe(step)
    this.#unordered.push(steps)
  }

  get needsProbes(): boolean {
    return this.#probes.length > 0
  }

  *probe(runner: StepRunner): Flow<void> {
    yield* runner.run([], this.#probes)
    for (let repeats = 0; repeats < PROBE_REPEATS_MAX && this.#awaitsEarlierChecks(); repeats++)
      yield* runner.run([], this.#probes)
    this.#putContestedFirst()
  }

  /**
   * A step that punishes cannot come first. If earlier checks are about to take its last tokens, a later
   * probe shows that. A late owner is not asked again.
   */
  #awaitsEarlierChecks(): boolean {
    const isOutbid = (one: EstimatedStep) => {
      const { step, costAhead } = one
      const isBehind = costAhead + step.request.cost > tokensLeft(one)
      return step.round === ROUND.punishing && isBehind && this.#asksForMoreThan(1, one)
    }
    const hasRoom = ({ result }: Step) =>
      result?.type === 'answer' && result.allowed && result.decidedBy !== 'replica'
    return this.#unordered.some((steps) => steps.some(isOutbid)) && this.#probes.every(hasRoom)
  }

  /** A user with one token passes the probes of 25 checks. Only one of them may take the team's token. */
  #putContestedFirst(): void {
    for (const steps of this.#unordered) {
      const contested = steps.filter((one) => this.#asksForMoreThan(CONTESTED_SHARE, one))
      const [first] = contested.sort((a, b) => checksLeft(a) - checksLeft(b))
      if (first === undefined || first.step.round === ROUND.quota) continue
      first.step.round = first.step.round === ROUND.punishing ? ROUND.late : ROUND.contested
    }
  }

  close(): void {
    for (const { key, step } of this.#open) this.#openCosts.add(key, -step.request.cost)
  }

  /** A step with cost 0 can refuse, so it comes before a scarce key. That answer is out of date by the end. */
  #askFirstAndLast(step: Step): void {
    this.#addProbe(step)
    if (step.round === ROUND.ordinary) step.round = ROUND.late
  }

  /** A step that may get a slot does not need room now. */
  #addProbe(step: Step): void {
    if (!step.request.maxWaitMs && !this.#probes.includes(step)) this.#probes.push(step)
  }

  #asksForMoreThan(share: number, one: EstimatedStep): boolean {
    return this.#openCosts.of(one.key) > share * tokensLeft(one)
  }
}

/**
 * The steps that take tokens. Rules in shadow mode refuse nothing, and must not delay the check. Empty
 * unless two other rules are left.
 */
function estimateSteps(rules: readonly RuleSteps[], estimate: EstimateKey): EstimatedStep[] {
  const enforced = rules.filter(({ isEnforced }) => isEnforced)
  const steps: EstimatedStep[] = []
  for (const rule of enforced.length > 1 ? enforced : []) {
    for (const step of rule.steps) {
      const key = step.exceedsBurst || step.request.cost === 0 ? undefined : estimate(step.request)
      if (key !== undefined) steps.push({ step, rule, key, costAhead: 0 })
    }
  }
  return steps
}

function lacksTime({ key, step }: EstimatedStep): boolean {
  const { timeoutMs = DISTANT_TIMEOUT_MS_MIN } = step.request
  return key.decider === 'distant' && timeoutMs < DISTANT_TIMEOUT_MS_MIN
}

/**
 * Returns whether the only scarce step can come after those of all other rules. Then it needs no probes.
 * In a flood it comes first: it refuses most checks, and the other steps would give their tokens back.
 */
function takesAlone({ step, rule }: EstimatedStep, steps: readonly EstimatedStep[]): boolean {
  const round = step.round === ROUND.ordinary ? ROUND.late : step.round
  const others = steps.filter((other) => other.rule !== rule)
  if (others.some((other) => other.step.round >= round)) return false
  const isFlood = step.wasRefused && !others.some((other) => other.step.wasRefused)
  step.round = isFlood && round === ROUND.late ? ROUND.contested : round
  return true
}

/** Without a probe or counts, a key may have no tokens, unless its owner gives them in advance. */
function tokensLeft({ step: { result }, key }: EstimatedStep): number {
  if (result?.type === 'answer') return result.remaining
  return key.remaining ?? (key.decider === 'prepaid' ? Number.POSITIVE_INFINITY : 0)
}

function checksLeft(one: EstimatedStep): number {
  return tokensLeft(one) / one.step.request.cost
}
