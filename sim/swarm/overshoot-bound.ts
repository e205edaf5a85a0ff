import { CLOCK_AHEAD_MS_MAX } from '../../cluster/membership/clock-offsets.ts'
import { Placement } from '../../cluster/ring/placement.ts'
import { FORWARD_ATTEMPTS_MAX, FORWARD_STALE_MS } from '../../cluster/routing/resource-limits.ts'
import { GOSSIP_INTERVAL_MS, GOSSIP_JITTER, TICK_MS } from '../../cluster/timing.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import { drainedInLease } from '../checkers/limits/lease-limits.ts'
import {
  ALLOTMENT_LIFE_MS,
  NOTICED_INTERVALS,
  ruleOvershoot,
  splitOvershoot,
} from '../checkers/model/documented-bounds.ts'
import { isDraining, isSliding, opensOnFirstHit, ratePerMs } from '../checkers/model/meter.ts'
import type { BoundOf } from '../checkers/oracle.ts'
import {
  clockSpreadMs,
  clockStepsMs,
  type Experiment,
  hasQuotas,
  isHashOf,
  nodesOf,
  READY_MS,
  TIGHTEST_POLICY,
  waitMsMaxOf,
} from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import { getOrCreate } from '../engine/maps.ts'
import { START_MS } from '../engine/simulation.ts'
import { versionsOf } from '../engine/workload/operator-changes.ts'
import type { RepeatingCalendar } from '../engine/workload/repeating-calendar.ts'
import { DemandBound } from './demand-bound.ts'
import { type FaultWindow, faultWindowsOf, overlaps } from './fault-windows.ts'

/**
 * An upper bound of the overshoot of any key in any experiment, computed from the faults alone.
 * Symbols:
 *
 * - R and B: rate and burst of the limit
 * - Δ: time until all nodes know of an admission
 * - T: duration of a fault
 * - c: R·(maximum difference of clocks), at most B, for each change of the decider
 * - D: maximum demand from a time of Δ before the fault
 *
 *     O ≤ Σ over faults that can affect the key of
 *         kill, power-off, targeted crash   min(B, D) + c: admissions that the dead node did not send
 *         start, leave                      B + R·Δ + c: two deciders until the others know
 *         pause, cut, one-way cut, clog     B + R·Δ + 2c: two deciders, and the decider changes twice
 *         slow                              B + R·(Δ + T) + 2c: everything may be late by T
 *         split                             the bound in docs/internals/proofs.md + B + R·Δ + 2c on healing
 *         foreign version, garbled frames   as a split of one node from the others
 *         start while isolated              B + R·T more: the node applies the whole limit alone
 *       + (N - 1)(B + R·Δ) if a healthy owner may answer too late: with some slow packets, or if a
 *         client has a short timeout
 *
 * The allowance of a fault begins with the fault, and ends when all nodes agree again and the slots and
 * allotments of that time are over. A meter gets the sum of the allowances that overlap its time. A cut
 * between the only two nodes, or one that overlaps another fault, may isolate a node completely, and
 * counts as a split.
 *
 * A rule with leases adds the maximum of leased tokens, B/2, for each of these faults. The next
 * decider may not know of the leases, or may consider them drained when they are spent.
 *
 * With `overshoot: C`, the bound is C without faults. Each fault adds C to its own bound, and a killed
 * node also loses reports.
 *
 * Under `on_partition: fair`, the next decider of a bucket may assume that it is empty, whatever the demand is.
 * And a second decider adds R·T for as long as it decides, like a side of a split under `open`.
 *
 * A decider may reserve slots for the time W that checks wait, so B stands for B + R·W.
 *
 * With allotments, every fault affects every key, and adds what docs/internals/proofs.md says.
 *
 * A fault affects a key if it affects the key's owner, or a fallback because a node before it in
 * the preference list has, or recently had, a fault. A slow node and a node that others cannot
 * understand may be the fallback of any node. No fault costs more than the demand from a time of Δ
 * before it until all nodes agree again. A split adds the forwarded checks that it has held back.
 * Without faults the bound is 0.
 *
 * Window limits have R = count/period and B = count. They differ in these points:
 *
 * - split: (P - 1)·B + B + R·Δ + 2c for P sides, because no window contains more than B of each side
 * - clocks, aligned and calendar windows: c = 0, because nodes agree which slice is which window. But a
 *   window by the simulation's clock contains parts of as many node windows as clocks differ by, each
 *   with up to B of each side.
 * - clocks, other windows: c = B
 * - first-hit windows: 2·B instead of B, and c = B, because windows of two deciders do not match and a new
 *   decider may start a new one. In addition B once, because a window of the ideal meter may contain
 *   parts of two node windows from then on.
 *
 * A decider whose wall clock is set wrong takes the time of the others, and its own again after a correction.
 * A jump forward by j refills min(B, R·j), and frees up to B of a sliding window. j is at most the difference that
 * the clocks had before, whatever the size of the step.
 *
 * A change of the key's limits costs nothing, because what was used stays used. Only leased tokens may
 * be spent later than nodes assume, so they drain for the time of a lease. And holders of allotments admit
 * by the former limits for half a round trip. Each fault costs what it costs
 * under the worst limits that the key has at any time.
 *
 * A slow node that loses a link may have made refunds that it never sends. If clients make refunds,
 * such a fault may cost the complete demand.
 */
export function overshootBoundOf(experiment: Experiment): BoundOf {
  const windows = faultWindowsOf(experiment)
  const placement = new Placement(nodesOf(experiment))
  const byLimit = new Map<string, readonly Allowance[]>()
  const readyMs = START_MS + READY_MS
  return (ruleName, key, limit, fromMs = ALWAYS.fromMs, untilMs = ALWAYS.untilMs) => {
    const allowances = getOrCreate(byLimit, `${ruleName}/${key}/${limit}`, () => {
      const rule = experiment.rules.find((one) => one.name === ruleName) as Rule
      const order = placement.preferenceList(Number.parseInt(key.slice(0, 8), 16), experiment.nodes)
      return allowancesOf(experiment, windows, { rule, key, limit, order })
    })
    const sum = { tokens: 0, ofFaults: 0, healthy: 0 }
    for (const one of allowances) {
      if (readyMs + one.fromMs > untilMs || readyMs + one.untilMs < fromMs) continue
      sum[one.kind ?? 'tokens'] += one.tokens
    }
    return sum.tokens + Math.max(sum.healthy, sum.ofFaults)
  }
}

/** Tokens that may be admitted above a limit in a period. Times count from when the cluster is ready. */
interface Allowance {
  readonly tokens: number
  /** For `overshoot`: each fault has it once, in place of the healthy cluster. */
  readonly kind?: 'healthy' | 'ofFaults'
  readonly fromMs: number
  readonly untilMs: number
}

const ALWAYS = { fromMs: Number.NEGATIVE_INFINITY, untilMs: Number.POSITIVE_INFINITY }

interface LimitOfKey {
  readonly rule: Rule
  readonly key: string
  readonly limit: number
  /** The preference list of the key. */
  readonly order: readonly NodeId[]
}

function allowancesOf(
  experiment: Experiment,
  windows: readonly FaultWindow[],
  { rule, key, limit, order }: LimitOfKey,
): Allowance[] {
  const demand = new DemandBound(experiment, rule.name, key)
  const allLimits = limitsOfKey(experiment, rule, key)
  const policies = allLimits.map(
    (limits) => limits[Math.min(limit, limits.length - 1)] as LimitPolicy,
  )
  const highest = (tokensOf: (cost: FaultCost) => number, of = experiment) =>
    Math.max(...policies.map((policy) => tokensOf(new FaultCost(of, rule, policy, demand))))
  const ofFaults = windows
    .filter((window) => rule.regions !== undefined || affectsKey(window, order, windows))
    .map((window) => ({
      tokens: highest((cost) => cost.tokensMax(window, windows)),
      fromMs: window.fromMs,
      untilMs: window.untilMs + aftermathMs(experiment, rule),
    }))
  const ofLateAnswers = {
    ...ALWAYS,
    tokens: highest((cost) => cost.lateAnswerTokens),
  }
  const ofDeciders = [...ofFaults, ofLateAnswers].filter(({ tokens }) => tokens > 0)
  const from = (timesMs: readonly number[], tokens: number): Allowance[] =>
    timesMs.length === 0 ? [] : [{ ...ALWAYS, fromMs: Math.min(...timesMs), tokens }]
  const clockTokens = (cost: FaultCost) => cost.clockWindowTokens + cost.clockAllotmentTokens
  const tokensBeforeSteps = highest(clockTokens, { ...experiment, faults: [] })
  // A clock that was stepped stays wrong.
  const stepsMs = experiment.faults.flatMap(({ type, atMs }) => (type === 'clock-step' ? atMs : []))
  const ofJumps = timeJumpsOf(experiment, windows, order).map(({ fromMs, byMs }) => {
    return { ...ALWAYS, fromMs, tokens: highest((cost) => cost.jumpTokens(byMs)) }
  })
  const lateGrantTokens = policies.length > 1 ? highest((cost) => cost.lateGrantTokens) : 0
  // The owner admits other checks by its own allotment, and beside it up to the burst.
  const quotaTokens = hasQuotas(experiment, rule.name)
    ? Math.max(...allLimits.flat().map(({ burst }) => burst))
    : 0
  const overshoot = Math.max(
    ...allLimits.map((limits) => ruleOvershoot(rule, limits, experiment.nodes)),
  )
  const ofReports: Allowance[] = [
    { ...ALWAYS, kind: 'healthy', tokens: overshoot },
    ...ofDeciders.map((one) => ({ ...one, kind: 'ofFaults', tokens: overshoot }) as const),
    ...windows.map((window) => ({
      tokens: lostReportTokens(overshoot, window, order, windows),
      fromMs: window.fromMs,
      untilMs: window.untilMs + aftermathMs(experiment, rule),
    })),
  ]
  return [
    ...ofDeciders,
    ...(overshoot > 0 ? ofReports : []),
    ...from(
      ofDeciders.map(({ fromMs }) => fromMs),
      highest((cost) => cost.windowPhaseTokens),
    ),
    ...from(stepsMs, highest(clockTokens) - tokensBeforeSteps),
    // A node whose clock is outvoted jumps to the time of the others, which ends a window early.
    ...from(
      stepsMs,
      highest((cost) => cost.windowPhaseTokens),
    ),
    ...ofJumps,
    { ...ALWAYS, tokens: tokensBeforeSteps + lateGrantTokens + quotaTokens },
  ]
}

/**
 * How far the time of a key's decider may jump forward after each step of its wall clock. A node that is
 * outvoted takes the median, which is at most the foremost clock. After a correction, it returns from at
 * least the hindmost clock to its own.
 */
function timeJumpsOf(
  experiment: Experiment,
  windows: readonly FaultWindow[],
  order: readonly NodeId[],
): { readonly fromMs: number; readonly byMs: number }[] {
  const nodes = nodesOf(experiment)
  const offsetsMs = nodes.map((_, index) => experiment.clockOffsetsMs?.[index] ?? 0)
  const stepsMs = new Map<NodeId, number>()
  return experiment.faults.flatMap((fault) => {
    if (fault.type !== 'clock-step') return []
    const { node, atMs } = fault
    const ownMs = offsetsMs[nodes.indexOf(node)] as number
    const isWrong = () => {
      const wallMs = ownMs + (stepsMs.get(node) ?? 0)
      return offsetsMs.some((offsetMs) => Math.abs(wallMs - offsetMs) > CLOCK_AHEAD_MS_MAX)
    }
    const wasWrong = isWrong()
    stepsMs.set(node, (stepsMs.get(node) ?? 0) + fault.byMs)
    const before = order.slice(0, order.indexOf(node))
    const mayDecide =
      before.length === 0 || windows.some((one) => one.nodes.some((id) => before.includes(id)))
    if (!mayDecide || wasWrong === isWrong()) return []
    const byMs = wasWrong ? ownMs - Math.min(...offsetsMs) : Math.max(...offsetsMs) - ownMs
    return { fromMs: atMs, byMs }
  })
}

/** A killed node loses its cap of a key, or twice the `overshoot` if it owns the key. */
function lostReportTokens(
  overshoot: number,
  window: FaultWindow,
  order: readonly NodeId[],
  windows: readonly FaultWindow[],
): number {
  if (!changesMembers(window.fault) || window.fault.type === 'start') return 0
  if (affectsKey(window, order, windows)) return 2 * overshoot
  const others = windows.filter((one) => one !== window && overlaps(window, one, RECOVERY_GRACE_MS))
  const missing = new Set(others.flatMap(({ nodes }) => nodes)).size
  return Math.ceil(overshoot / Math.max(1, order.length - 1 - missing))
}

/** The time from the end of a fault until the end of its allowance. */
function aftermathMs(experiment: Experiment, { name, regions }: Rule): number {
  const hasAllotments = regions !== undefined || hasQuotas(experiment, name)
  const grantedMs = waitMsMaxOf(experiment, name) + (hasAllotments ? ALLOTMENT_LIFE_MS : 0)
  return RECOVERY_GRACE_MS + propagationMsMax(experiment) + grantedMs
}

function changesMembers({ type }: Fault): boolean {
  return ['kill', 'power-off', 'targeted-crash', 'leave', 'start'].includes(type)
}

/** The limits of the rule, and all others that the key has during the run. */
function limitsOfKey(
  { seed, regions, limitChanges = [], rollouts = [], ruleChanges }: Experiment,
  rule: Rule,
  hashHex: string,
): readonly (readonly LimitPolicy[])[] {
  const own = limitChanges.flatMap(({ rule: name, key, limits }) => {
    if (name !== rule.name || typeof limits === 'string') return []
    return isHashOf({ seed, ...(regions && { regions }) }, name, key, hashHex) ? [limits] : []
  })
  const tried = rollouts.filter((rollout) => rollout.rule === rule.name)
  return [...own, ...[...versionsOf(rule, ruleChanges), ...tried].map(({ limits }) => limits)]
}

/**
 * Time until all nodes agree again after a fault: 3 s of suspicion, the join of restarted nodes,
 * and some gossip.
 */
const RECOVERY_GRACE_MS = 8_000
/** A targeted crash waits for the next gossip before it kills the node. */
const TARGETED_CRASH_DELAY_MS = GOSSIP_INTERVAL_MS * (1 + GOSSIP_JITTER)
/** The `hedgeMsMin` of a client that waits 250 ms, which is what the roll call needs. */
const ROLL_CALL_HEDGE_MS = 115
/** As in `Simulation`. */
const DELAY_MS_MAX = 2
/** Events with a lower probability are ignored. */
const NEGLIGIBLE_PROBABILITY = 1e-7

function affectsKey(
  window: FaultWindow,
  order: readonly NodeId[],
  windows: readonly FaultWindow[],
): boolean {
  // A slow node reads answers after their timeout, and then decides in place of any node that it
  // asked. So does a node that others cannot understand.
  if (window.fault.type === 'slow' || window.fault.type === 'byzantine') return true
  return window.nodes.some((node) => {
    const before = order.slice(0, order.indexOf(node))
    return (
      before.length === 0 ||
      windows.some(
        (other) =>
          other !== window &&
          overlaps(window, other, RECOVERY_GRACE_MS) &&
          other.nodes.some((inTrouble) => before.includes(inTrouble)),
      ) ||
      window.nodes.some((other) => other !== node && before.includes(other))
    )
  })
}

/** The cost of faults under one limit. */
class FaultCost {
  readonly #experiment: Experiment
  readonly #rule: Rule
  readonly #burst: number
  readonly #perMs: number
  readonly #demand: DemandBound
  /** Δ. */
  readonly #staleMs: number
  /** R·Δ. */
  readonly #unreplicatedTokens: number
  /** c: the cost of a change of the decider. */
  readonly #clockSkewTokens: number
  readonly #policy: LimitPolicy
  /** Maximum of leased tokens at any time. */
  readonly #leasedTokensMax: number

  constructor(experiment: Experiment, rule: Rule, policy: LimitPolicy, demand: DemandBound) {
    const { burst, rate } = policy
    this.#demand = demand
    this.#staleMs = propagationMsMax(experiment)
    this.#experiment = experiment
    this.#rule = rule
    this.#policy = policy
    this.#leasedTokensMax = rule.leases === true ? burst / 2 : 0
    const windows = opensOnFirstHit(policy) ? 2 : 1
    const slotTokens = isDraining(policy)
      ? ratePerMs(policy) * waitMsMaxOf(experiment, rule.name)
      : 0
    this.#burst = windows * burst + slotTokens
    this.#perMs = (windows * rate.count) / rate.periodMs
    this.#unreplicatedTokens = this.#perMs * this.#staleMs
    const clockSpread = clockSpreadMs(experiment)
    if (isDraining(policy)) this.#clockSkewTokens = Math.min(burst, this.#perMs * clockSpread)
    else if (opensOnFirstHit(policy) || (isSliding(policy) && clockSpread > 0))
      this.#clockSkewTokens = burst
    else this.#clockSkewTokens = 0
  }

  /** What drains before leased tokens are spent, and what holders admit while a recall is on its way. */
  get lateGrantTokens(): number {
    const recallMs = this.#rule.regions === 'lease' ? this.#experiment.regions?.delay.maxMs : 0
    const ofLeases = this.#rule.leases === true ? drainedInLease(this.#policy) : 0
    return ofLeases + Math.ceil(this.#perMs * (recallMs ?? 0))
  }

  /** The owner reads the counts of holders by its own clock. */
  get clockAllotmentTokens(): number {
    return this.#rule.regions === undefined ? 0 : this.#clockSkewTokens
  }

  /**
   * The overshoot that allotments add to a fault. An owner may not know those of living nodes until
   * they end.
   */
  #allotmentTokens({ type }: Fault): number {
    if (this.#rule.regions === undefined || type === 'leave' || type === 'start') return 0
    if (type === 'kill' || type === 'power-off') return this.#burst + this.#unreplicatedTokens
    return Math.ceil(this.#burst + this.#perMs * ALLOTMENT_LIFE_MS)
  }

  /** The cost of clock differences for windows that start at fixed times. */
  get clockWindowTokens(): number {
    const { algorithm, rate, burst } = this.#policy
    const hasFixedWindows =
      !isDraining(this.#policy) && !isSliding(this.#policy) && !opensOnFirstHit(this.#policy)
    if (!hasFixedWindows) return 0
    const { clockOffsetsMs = [] } = this.#experiment
    const shortestMs =
      algorithm?.type === 'calendar-window' && 'unitsMs' in algorithm.calendar
        ? Math.min(...(algorithm.calendar as RepeatingCalendar).unitsMs)
        : rate.periodMs
    const stepsMs = clockStepsMs(this.#experiment)
    const aheadMs = Math.max(0, ...clockOffsetsMs) + stepsMs
    const behindMs = Math.max(0, ...clockOffsetsMs.map((offsetMs) => -offsetMs)) + stepsMs
    return burst * (Math.ceil(aheadMs / shortestMs) + Math.ceil(behindMs / shortestMs))
  }

  /** The cost of first-hit windows after a fault has made deciders open them at different times. */
  get windowPhaseTokens(): number {
    return opensOnFirstHit(this.#policy) ? this.#policy.burst : 0
  }

  /** What a jump of the decider's time frees early. Fixed windows have allowances of their own. */
  jumpTokens(byMs: number): number {
    if (isDraining(this.#policy)) return Math.min(this.#burst, this.#perMs * byMs)
    return isSliding(this.#policy) && byMs > 0 ? this.#burst : 0
  }

  /** Other nodes may decide although all nodes are alive, because the owner answers too late. */
  get lateAnswerTokens(): number {
    const { network, nodes } = this.#experiment
    const each = this.#burst + this.#unreplicatedTokens + this.#leasedTokensMax
    const isLate =
      network?.delay?.tail !== undefined || this.#demand.hedgeMsMin < roundTripMsMax(network)
    return isLate ? (nodes - 1) * (each + this.#fairTokens(this.#experiment.safetyMs)) : 0
  }

  get #isFairBucket(): boolean {
    return this.#rule.onPartition === 'fair' && isDraining(this.#policy)
  }

  /** What a second decider adds in this time. */
  #fairTokens(forMs: number): number {
    return this.#isFairBucket ? this.#perMs * forMs : 0
  }

  tokensMax(window: FaultWindow, windows: readonly FaultWindow[]): number {
    const { fromMs, untilMs } = window
    const requested = window.outlastsRecovery
      ? Number.POSITIVE_INFINITY
      : this.#demand.tokensWithin(
          fromMs - this.#staleMs,
          untilMs + this.#staleMs + RECOVERY_GRACE_MS,
        ) + this.#repeatedTokens(window)
    const mayLoseRefunds = window.fault.type === 'slow' && this.#demand.hasRefunds
    const cost = this.#faultTokens(window, windows) + this.#allotmentTokens(window.fault)
    const unknown = this.#isFairBucket ? this.#burst : 0
    return mayLoseRefunds
      ? requested + unknown
      : Math.min(requested + unknown, cost > 0 ? cost + this.#leasedTokensMax : 0)
  }

  /**
   * A split holds back forwarded checks, so their sender asks other nodes. When the split ends, the checks
   * of its last second arrive late, and each receiver can admit them again. No client gets these tokens,
   * but they count until the sender gives them back.
   */
  #repeatedTokens({ fault, untilMs }: FaultWindow): number {
    if (fault.type !== 'split') return 0
    const repeats = Math.min(FORWARD_ATTEMPTS_MAX, this.#experiment.nodes - 1)
    return repeats * this.#demand.tokensWithin(untilMs - FORWARD_STALE_MS, untilMs)
  }

  #faultTokens(window: FaultWindow, windows: readonly FaultWindow[]): number {
    const { fault, fromMs } = window
    const twoDecidersTokens = this.#burst + this.#unreplicatedTokens
    switch (fault.type) {
      case 'kill':
      case 'power-off':
      case 'targeted-crash': {
        const unsent = this.#demand.tokensWithin(
          fromMs - this.#staleMs,
          fromMs + TARGETED_CRASH_DELAY_MS,
        )
        return (
          (this.#isFairBucket ? this.#burst : Math.min(this.#burst, unsent)) + this.#clockSkewTokens
        )
      }
      case 'start':
        return (
          twoDecidersTokens + this.#clockSkewTokens + this.#isolatedStartTokens(window, windows)
        )
      case 'leave':
        return twoDecidersTokens + this.#clockSkewTokens
      case 'pause':
        return twoDecidersTokens + 2 * this.#clockSkewTokens
      case 'slow':
        return twoDecidersTokens + this.#perMs * fault.forMs + 2 * this.#clockSkewTokens
      case 'cut':
      case 'cut-one-way':
      case 'clog': {
        const isAlone =
          this.#experiment.nodes > 2 &&
          !windows.some((other) => other !== window && overlaps(window, other, RECOVERY_GRACE_MS))
        return isAlone
          ? twoDecidersTokens +
              this.#fairTokens(window.untilMs - fromMs) +
              2 * this.#clockSkewTokens
          : this.#splitTokens(window, [1, 1])
      }
      case 'split':
        return Math.min(
          this.#splitTokens(
            window,
            fault.sides.map((side) => side.length),
          ),
          this.#sidesTokens(window, windows, fault.sides),
        )
      case 'byzantine':
        return fault.lie === 'inflate' ? 0 : this.#splitTokens(window, [1, 1])
      case 'heal':
      case 'clock-step':
      case 'disk-hang':
      case 'disk-loss':
      case 'reload':
        return 0
    }
  }

  /**
   * With the roll call, a side has at most two deciders, whatever its size. So under `open` and `fair`, a
   * split costs the limit once for each further side. Infinite if another fault or a client's timeout may prevent that.
   */
  #sidesTokens(
    window: FaultWindow,
    windows: readonly FaultWindow[],
    sides: readonly (readonly NodeId[])[],
  ): number {
    const { onPartition, regions } = this.#rule
    const hasWholeLimit = (onPartition === 'open' || onPartition === 'fair') && !regions
    const isPlain =
      sides.flat().length === this.#experiment.nodes &&
      this.#demand.hedgeMsMin >= ROLL_CALL_HEDGE_MS &&
      !windows.some((other) => other !== window && overlaps(window, other, RECOVERY_GRACE_MS))
    if (!hasWholeLimit || !isPlain || !isDraining(this.#policy)) return Number.POSITIVE_INFINITY
    const { gossipIntervalMs = GOSSIP_INTERVAL_MS } = this.#experiment
    const ofDecider = this.#burst + this.#unreplicatedTokens
    const ofSecond = ofDecider + this.#fairTokens(NOTICED_INTERVALS * gossipIntervalMs)
    const ofSide = Math.ceil(this.#burst + this.#perMs * (window.untilMs - window.fromMs))
    return (sides.length - 1) * (ofSide + ofSecond) + ofDecider + 2 * this.#clockSkewTokens
  }

  #splitTokens(window: FaultWindow, sides: readonly number[]): number {
    const healingTokens = this.#burst + this.#unreplicatedTokens + 2 * this.#clockSkewTokens
    if (!isDraining(this.#policy)) {
      return (sides.length - 1) * (this.#burst + this.clockWindowTokens) + healingTokens
    }
    const smallest = Math.min(...sides)
    const { nodes, gossipIntervalMs = GOSSIP_INTERVAL_MS } = this.#experiment
    const { regions } = this.#rule
    const onPartition = regions === 'each' ? 'open' : (this.#rule.onPartition ?? TIGHTEST_POLICY)
    const splitBound = splitOvershoot(
      onPartition,
      {
        reached: smallest,
        members: nodes,
        partitionedForMs: window.untilMs - window.fromMs,
      },
      { tokensPerMs: this.#perMs, burst: this.#burst },
      gossipIntervalMs,
    )
    return splitBound + healingTokens
  }

  /** The cost of a node that starts while it may be isolated. */
  #isolatedStartTokens(window: FaultWindow, windows: readonly FaultWindow[]): number {
    const untilMs = windows.reduce((latest, other) => {
      const isolatesNodes = ['split', 'cut', 'cut-one-way', 'clog'].includes(other.fault.type)
      const isIsolating =
        isolatesNodes &&
        other.fromMs <= window.fromMs + RECOVERY_GRACE_MS &&
        other.untilMs > window.fromMs
      return isIsolating ? Math.max(latest, other.untilMs) : latest
    }, window.fromMs)
    return untilMs > window.fromMs ? this.#burst + this.#perMs * (untilMs - window.fromMs) : 0
  }
}

/** Δ: a gossip interval for each frame that may be lost in a row, plus one, and the latency. */
function propagationMsMax({
  network = {},
  regions,
  gossipIntervalMs = GOSSIP_INTERVAL_MS,
}: Experiment): number {
  const { gossipLoss = 0, copyLoss = 0, gossipLate } = network
  const delay = regions?.delay ?? network.delay
  const lost = 1 - (1 - gossipLoss) * (1 - copyLoss)
  const frames = lost === 0 ? 1 : 1 + Math.ceil(Math.log(NEGLIGIBLE_PROBABILITY) / Math.log(lost))
  const latencyMs =
    2 * (delay?.tail?.maxMs ?? delay?.maxMs ?? DELAY_MS_MAX) + (gossipLate?.delay.maxMs ?? 0)
  return frames * gossipIntervalMs * (1 + GOSSIP_JITTER) + latencyMs + 2 * TICK_MS
}

/** Without the slow packets of some networks. */
function roundTripMsMax({ delay }: NonNullable<Experiment['network']> = {}): number {
  return 2 * (delay?.maxMs ?? DELAY_MS_MAX)
}
