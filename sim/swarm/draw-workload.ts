import type { Random } from '../../cluster/random.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import { type Experiment, nodesOf } from '../engine/experiment.ts'
import type { Correction, MsRange } from '../engine/workload/corrections.ts'
import type { ArrivalPattern, Flow } from '../engine/workload/workload.ts'
import { chanceOneIn, pick, randomInt, shuffled } from './random-choice.ts'

/**
 * Maximum checks of open loops in a millisecond: 20,000 in a run of a minute. With five nodes each
 * check causes about ten events.
 */
const CHECKS_PER_MS_MAX = 0.4
const KEY_COUNTS: readonly number[] = [1, 1, 1, 2, 5, 20]
/** Demand as a multiple of a key's rate. */
const DEMANDS_PER_RATE: readonly number[] = [0.5, 1, 2, 5, 20]

type DrawContext = Pick<Experiment, 'nodes' | 'rules' | 'safetyMs'>

/** Draws one or two flows for each rule. `load` is the share of the maximum of checks. */
export function drawWorkload(context: DrawContext, random: Random, load = 1): Flow[] {
  const flowCounts = context.rules.map(() => randomInt(1, 2, random))
  const flows = flowCounts.reduce((sum, count) => sum + count, 0)
  const checks = Math.floor((context.safetyMs * CHECKS_PER_MS_MAX * load) / flows)
  return context.rules.flatMap((rule, index) =>
    Array.from({ length: flowCounts[index] ?? 1 }, (_, kind) =>
      drawFlow(context, rule, `${rule.name}-k${kind + 1}`, checks, random),
    ),
  )
}

function drawFlow(
  context: DrawContext,
  rule: Rule,
  name: string,
  checks: number,
  random: Random,
): Flow {
  const { safetyMs } = context
  const fromMs = chanceOneIn(3, random) ? random.nextInt(Math.ceil(safetyMs / 2)) : 0
  const untilMs = chanceOneIn(3, random)
    ? randomInt(Math.ceil(safetyMs * 0.6), safetyMs, random)
    : safetyMs
  const periodMs = untilMs - fromMs
  const keys = pick(KEY_COUNTS, random)
  const everyMs = Math.max(1, Math.ceil(periodMs / checks))
  const arrivals = drawArrivals(everyMs, random)
  const meanCost = (pick(DEMANDS_PER_RATE, random) * keys * everyMs * tightestRate(rule)) | 0
  const max = Math.max(1, Math.min(2 * meanCost, costMax(rule)))
  return {
    rule: rule.name,
    keys: { name, count: keys, ...(keys > 1 && chanceOneIn(2, random) ? { zipf: true } : {}) },
    fromMs,
    untilMs,
    arrivals,
    origins: drawOrigins(context, random),
    ...(max > 1 ? { cost: { min: 1, max } } : {}),
    ...drawCorrections(rule, Math.min(checks, Math.ceil(periodMs / everyMs)), max, random),
  }
}

/**
 * A third of all clients correct their answers. Clients of concurrency limits always do, because
 * they release their slots. Reservations are few, because the table of settlements keeps its
 * entries for as long as a run.
 */
function drawCorrections(
  { limits }: Rule,
  checks: number,
  maxCost: number,
  random: Random,
): Pick<Flow, 'corrections'> {
  const isConcurrency = limits.some(({ algorithm }) => algorithm?.type === 'concurrency')
  if (isConcurrency) {
    return {
      corrections: [
        { type: 'refund', oneIn: 1, afterMs: pick(CORRECTION_DELAYS_MS, random), whole: true },
      ],
    }
  }
  if (!chanceOneIn(3, random)) return {}
  const types = shuffled(CORRECTION_TYPES, random).slice(
    0,
    randomInt(1, CORRECTION_TYPES.length, random),
  )
  return { corrections: types.map((type) => drawCorrection(type, checks, maxCost, random)) }
}

function drawCorrection(
  type: (typeof CORRECTION_TYPES)[number],
  checks: number,
  maxCost: number,
  random: Random,
): Correction {
  const afterMs = pick(CORRECTION_DELAYS_MS, random)
  switch (type) {
    case 'refund':
      return { type, oneIn: pick([1, 2, 10], random), afterMs }
    case 'penalty':
      return { type, oneIn: pick([20, 200], random), cost: { min: 1, max: 2 * maxCost } }
    case 'settle':
      return {
        type,
        oneIn: Math.max(1, Math.ceil(checks / RESERVATIONS_MAX)),
        afterMs,
        lapsesMs: 2_500,
      }
  }
}

const CORRECTION_TYPES = ['refund', 'penalty', 'settle'] as const
const RESERVATIONS_MAX = 40
/** Time until a client refunds tokens. */
const CORRECTION_DELAYS_MS: readonly MsRange[] = [
  { min: 0, max: 20 },
  { min: 50, max: 500 },
  { min: 1_000, max: 3_000 },
]

/** Draws an arrival pattern with this average interval. */
function drawArrivals(everyMs: number, random: Random): ArrivalPattern {
  const type = pick(['steady', 'steady', 'bursts', 'clients', 'polite'] as const, random)
  if (type === 'steady') return { type, everyMs }
  const size = pick(ARRIVAL_SIZES[type], random)
  return type === 'bursts'
    ? { type, checks: size, everyMs: size * everyMs }
    : { type, clients: size, thinkMs: size * everyMs }
}

/** Checks of a burst, or clients. */
const ARRIVAL_SIZES = { bursts: [5, 50, 200], clients: [1, 5, 20], polite: [2, 10, 50] }

export function drawOrigins({ nodes }: DrawContext, random: Random): Flow['origins'] {
  if (chanceOneIn(4, random)) return 'sticky'
  if (!chanceOneIn(4, random)) return 'anywhere'
  return shuffled(nodesOf({ nodes }), random).slice(0, randomInt(1, 2, random))
}

/** Tokens per millisecond. */
function tightestRate({ limits }: Rule): number {
  return Math.min(...limits.map(({ rate }: LimitPolicy) => rate.count / rate.periodMs))
}

/** A check that costs more is rejected and reaches no other node. */
function costMax({ limits }: Rule): number {
  return Math.min(...limits.map(({ burst }) => burst))
}
