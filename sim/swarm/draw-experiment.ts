import { ANTI_ENTROPY_INTERVAL_MS } from '../../cluster/anti-entropy/resource-limits.ts'
import type { Random } from '../../cluster/random.ts'
import { GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import { SETTLEMENT_RULE } from '../../src/core/limiter/adjustments/settlement.ts'
import { AUTOMATIC_TOKENS_MIN, automaticTokensMax } from '../../src/core/limiter/leasing.ts'
import { createLimit } from '../../src/core/limiter/limit.ts'
import type { Rule } from '../../src/core/limiter/policy.ts'
import { type Experiment, READY_MS } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import type { NetworkOptions } from '../engine/network/network.ts'
import { mixedStream, randomStream } from '../engine/seeded-values.ts'
import type { Flow } from '../engine/workload/workload.ts'
import { drawHonestExperiment, drawsHonestCustomers, withFairPolicy } from './draw-fair.ts'
import { withFirewalls, withWrongClock } from './draw-false-signs.ts'
import { drawFaults } from './draw-faults.ts'
import {
  withDrainsAndDebts,
  withPercentChanges,
  withResets,
  withRollouts,
  withRuleChanges,
  withServices,
  withWaiting,
} from './draw-features.ts'
import { drawEntryChanges, drawLimitChanges, withIndividualLimits } from './draw-limit-changes.ts'
import { withOvershoot } from './draw-overshoot.ts'
import { drawQuotaExperiment } from './draw-quotas.ts'
import { drawRegionExperiment } from './draw-regions.ts'
import { drawRules } from './draw-rules.ts'
import { drawSaturatedExperiment, SATURATED_MS_MIN } from './draw-saturated.ts'
import { withScarcity } from './draw-scarcity.ts'
import { drawWorkload } from './draw-workload.ts'
import { chanceOneIn, pick, randomInt } from './random-choice.ts'

export interface DrawOptions {
  /** Whether to add firewalls that reject and clocks that are far ahead. Default: true. */
  readonly falseSigns?: boolean
  /** Default: 5. */
  readonly nodes?: number | undefined
  /** Duration of the fault phase. By default a whole run takes one minute of virtual time. */
  readonly safetyMs?: number | undefined
  /** Whether the nodes are in several regions. Default: no. */
  readonly regions?: boolean | undefined
}

const DEFAULT_NODES = 5
/** Recorded runs and tests rely on the first seeds, so these draw only rules, load and faults. */
const RECORDED_SEEDS = 100
/** Every fourth seed mixes many faults and features. The others draw one saturated key, or customers within their limits. */
export const MIXED_EVERY = 4
const RUN_MS = 60_000
const DEFAULT_SAFETY_MS = safetyMsIn(RUN_MS)
/**
 * Small enough that nodes accept each other's counts. They reject them if clocks differ by more
 * than a second.
 */
const CLOCK_OFFSET_MS_MAX = 300
const TIMEOUTS_MS: readonly number[] = [20, 50, 200]

/**
 * Shares of the highest number of checks. Fewer checks cost more tokens each, so the demand stays. They
 * find the same errors in less time, except those of many small checks.
 */
const LOADS: readonly number[] = [1, 0.3, 0.3, 0.1, 0.1, 0.1, 0.1, 0.03]

/** Each kind draws one in `KINDS` mixed experiments. */
const SPECIAL_DRAWS: readonly ((seed: number, nodes: number, safetyMs: number) => Experiment)[] = [
  drawRegionExperiment,
  drawQuotaExperiment,
]
const KINDS = 8

const FEATURE_DRAWS: readonly ((experiment: Experiment) => Experiment)[] = [
  withDrainsAndDebts,
  withResets,
  withWaiting,
  withPercentChanges,
  withServices,
  withRollouts,
  withRuleChanges,
]

/** A number of nodes that use the protocol of large clusters. With 9, one node less is a small one. */
export function drawLargeSize(seed: number): number {
  return pick([9, 9, 10, 12], mixedStream(seed, 'draw size'))
}

/** The fault phase of a run that takes this long. */
export function safetyMsIn(runMs: number): number {
  return runMs - READY_MS - 2 * GOSSIP_INTERVAL_MS - ANTI_ENTROPY_INTERVAL_MS
}

/**
 * Draws a cluster, its rules, its load and its faults from one seed before the run begins. Equal
 * seeds and options give equal experiments.
 */
export function drawExperiment(seed: number, options: DrawOptions = {}): Experiment {
  const experiment = drawUnhurried(seed, options)
  if (seed <= RECORDED_SEEDS) return experiment
  const scarce = withScarcity(experiment)
  return options.falseSigns === false ? scarce : withWrongClock(withFirewalls(scarce))
}

/** An experiment without CPU limits and grace periods. */
function drawUnhurried(seed: number, options: DrawOptions): Experiment {
  const { nodes = DEFAULT_NODES, safetyMs = DEFAULT_SAFETY_MS } = options
  if (options.regions) return drawRegionExperiment(seed, nodes, safetyMs)
  const isRecorded = seed <= RECORDED_SEEDS
  if (!isRecorded && seed % MIXED_EVERY !== 0 && safetyMs >= SATURATED_MS_MIN) {
    const draw = drawsHonestCustomers(seed) ? drawHonestExperiment : drawSaturatedExperiment
    return draw(seed, nodes, safetyMs)
  }
  const kindRandom = mixedStream(seed, 'draw kind')
  const drawSpecial = isRecorded ? undefined : SPECIAL_DRAWS[kindRandom.nextInt(KINDS)]
  if (drawSpecial !== undefined) return drawSpecial(seed, nodes, safetyMs)
  const drawn = drawRules(randomStream(seed, 'draw rules'))
  const owned = withLeases(drawn, randomStream(seed, 'draw leases'))
  const rules = isRecorded ? owned : withFairPolicy(withOvershoot(owned, seed, nodes), seed)
  const load = isRecorded ? 1 : pick(LOADS, kindRandom)
  const networkRandom = randomStream(seed, 'draw weather')
  const context = { seed, nodes, rules, safetyMs }
  const workload = drawWorkload(context, randomStream(seed, 'draw workload'), load)
  const reserves = workload.some(({ corrections = [] }) => {
    return corrections.some(({ type }) => type === 'settle')
  })
  const experiment = {
    ...context,
    rules: reserves ? [...rules, SETTLEMENT_RULE] : rules,
    network: drawNetwork(networkRandom),
    ...(chanceOneIn(2, networkRandom) && {
      clockOffsetsMs: drawClockOffsets(nodes, networkRandom),
    }),
    faults: drawFaults(context, workload, randomStream(seed, 'draw faults')),
    workload,
  }
  if (isRecorded) return experiment
  return FEATURE_DRAWS.reduce((one, withFeature) => withFeature(one), withOperations(experiment))
}

/** Adds limits of keys, changes of entries, torn snapshots, timeouts and automatic leases. */
function withOperations(experiment: Experiment): Experiment {
  const { seed, rules, faults, workload } = experiment
  const limitsRandom = randomStream(seed, 'draw limit changes')
  const limitChanges = drawLimitChanges(experiment, limitsRandom)
  const entryChanges = drawEntryChanges(experiment, randomStream(seed, 'draw entry changes'))
  return {
    ...experiment,
    rules: withIndividualLimits(rules, limitChanges, limitsRandom),
    faults: withTornSnapshots(faults, randomStream(seed, 'draw disks')),
    workload: withTimeouts(workload, randomStream(seed, 'draw timeouts')),
    hasAutomaticLeases: true,
    ...(limitChanges.length > 0 && { limitChanges }),
    ...(entryChanges.length > 0 && { entryChanges }),
  }
}

/** The clients of a third of all flows have a short timeout. */
function withTimeouts(workload: readonly Flow[], random: Random): readonly Flow[] {
  return workload.map((flow) =>
    chanceOneIn(3, random) ? { ...flow, timeoutMs: pick(TIMEOUTS_MS, random) } : flow,
  )
}

/** Some nodes that are killed leave a snapshot that is not complete. */
function withTornSnapshots(faults: readonly Fault[], random: Random): readonly Fault[] {
  return faults.flatMap((fault): readonly Fault[] => {
    if (fault.type !== 'kill' || !chanceOneIn(10, random)) return [fault]
    return [fault, { atMs: fault.atMs, type: 'disk-loss', node: fault.node, harm: 'torn' }]
  })
}

/** Half of all rules have leases, if their limits support them. Checkers are more lenient
 * with them, so only fast rules may get automatic ones. */
function withLeases(rules: readonly Rule[], random: Random): Rule[] {
  return rules.map((rule) => {
    if (chanceOneIn(2, random)) return { ...rule, leases: true }
    const isFast = rule.limits.every((limit) => {
      return automaticTokensMax(createLimit(limit, GOSSIP_INTERVAL_MS)) >= AUTOMATIC_TOKENS_MIN
    })
    return isFast ? rule : { ...rule, leases: false }
  })
}

/**
 * Round trips stay below the minimum forward timeout, except for slow packets in some runs. A check
 * that times out is decided by another node, and then no answer is exact.
 */
function drawNetwork(random: Random): NonNullable<Experiment['network']> {
  const maxMs = pick([1, 2, 4, 8], random)
  const delay: NetworkOptions['delay'] = { minMs: 0.2, maxMs }
  const tail = { share: pick([0.001, 0.01], random), maxMs: pick([30, 200], random) }
  const late = { share: pick([0.05, 0.2], random), delay: { minMs: 1, maxMs: 400 } }
  return {
    delay: chanceOneIn(5, random) ? { ...delay, tail } : delay,
    ...(chanceOneIn(2, random) ? { gossipLoss: pick([0.01, 0.1, 0.3], random) } : {}),
    ...(chanceOneIn(3, random) ? { gossipDuplicates: pick([0.05, 0.5], random) } : {}),
    ...(chanceOneIn(3, random) ? { gossipLate: late } : {}),
    ...(chanceOneIn(4, random) ? { copyLoss: pick([0.05, 0.2], random) } : {}),
  }
}

function drawClockOffsets(nodes: number, random: Random): number[] {
  const most = pick([5, 50, CLOCK_OFFSET_MS_MAX], random)
  return Array.from({ length: nodes }, () => randomInt(-most, most, random))
}
