import type { Random } from '../../../cluster/random.ts'
import { turnMsMax } from '../../../sim/checkers/model/documented-bounds.ts'
import type { Violation } from '../../../sim/checkers/oracle.ts'
import { getOrCreate } from '../../../sim/engine/maps.ts'
import type { ClientAnswer } from '../../../sim/engine/observer.ts'
import { mixedStream } from '../../../sim/engine/seeded-values.ts'
import { Simulation, START_MS } from '../../../sim/engine/simulation.ts'
import { chanceOneIn, pick, randomInt } from '../../../sim/swarm/random-choice.ts'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { Algorithm, LimitPolicy } from '../../../src/core/limiter/policy.ts'

const HOUR_MS = 3_600_000
const ALIGNED = { type: 'fixed-window', opens: 'aligned' } as const
const ALGORITHMS: readonly Algorithm[] = [
  { type: 'token-bucket' },
  ALIGNED,
  { type: 'sliding-window' },
  { type: 'fixed-window', opens: 'first-hit' },
]
const ROUNDS = 14
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f']
/** A check and its answer, or a report and a level, are on the wire for at most this time. */
const WIRE_MS = 10

interface Use {
  readonly atMs: number
  readonly cost: number
}

export interface PlayedNumbers {
  readonly steps: readonly string[]
  readonly violations: readonly Violation[]
  readonly mostPods: number
  readonly admittedAtOnce: number
}

/**
 * Compares `remaining` and the reset of each admission with the truth, in a healthy cluster. The numbers may
 * lack what is on its way, and under a limit below an hour a quarter of the burst. Each 16 seeds in a row
 * have each algorithm, with a short and a long period, on 3 and on 10 nodes.
 */
export function playNumbers(seed: number): PlayedNumbers {
  const random = mixedStream(seed, 'numbers')
  const nodes = seed % 16 < 8 ? 3 : 10
  const limits = drawLimits(seed, random)
  const overshoot = { tokens: pick([1, 1, 3], random), isPerNode: true } as const
  const rule = { name: 'api', limits, overshoot, leases: false }
  const world = new Simulation({ seed, nodes, rules: [rule], recordsAnswers: false })
  // A report goes to the owner, and its level or counts come back.
  const onItsWayMs = 2 * turnMsMax(nodes, 500)
  const judge = new NumbersJudge(limits, onItsWayMs)
  world.addObserver({ onAnswer: (seen) => judge.onAnswer(seen) })
  world.runFor(12_000)
  for (let round = 0; round < ROUNDS; round++) {
    for (const key of KEYS) {
      for (let checks = pick([1, 1, 2, 8], random); checks > 0; checks--) {
        const cost = pick([1, 1, 1, 2], random)
        world.sendRequest(pick(world.nodeIds, random), { rule: 'api', key, cost })
        world.runFor(WIRE_MS + random.nextInt(20))
      }
    }
    world.runFor(chanceOneIn(4, random) ? random.nextInt(onItsWayMs) : onItsWayMs)
  }
  const { violations, admittedAtOnce } = judge
  return { steps: [JSON.stringify(rule)], violations, admittedAtOnce, mostPods: nodes }
}

/** A third also have a quota, which some keys use up. */
function drawLimits(seed: number, random: Random): readonly LimitPolicy[] {
  const algorithm = ALGORITHMS[seed % 4] as Algorithm
  const burst = randomInt(20, 50, random)
  const hasQuota = chanceOneIn(3, random)
  // Beside a quota, a rate refills quickly, so that the quota comes to have less left.
  const periodsMs = hasQuota && seed % 4 < 3 ? [5_000] : [60_000, 300_000]
  const periodMs = seed % 8 < 4 ? pick(periodsMs, random) : HOUR_MS
  const first = { rate: { count: burst, periodMs }, burst, algorithm }
  const quota = { rate: { count: 60, periodMs: 24 * HOUR_MS }, burst: 60, algorithm: ALIGNED }
  return hasQuota ? [first, quota] : [first]
}

class NumbersJudge {
  readonly violations: Violation[] = []
  admittedAtOnce = 0
  readonly #limits: readonly LimitPolicy[]
  readonly #onItsWayMs: number
  readonly #uses = new Map<string, (Use & { readonly heldBy: string | undefined })[]>()

  constructor(limits: readonly LimitPolicy[], onItsWayMs: number) {
    this.#limits = limits
    this.#onItsWayMs = onItsWayMs
  }

  onAnswer({ node, request: { key, cost }, answer, answeredMs }: ClientAnswer): void {
    if (answer.type !== 'answer' || !answer.allowed) return
    const isAtOnce = answer.decidedBy === 'at_once'
    if (isAtOnce) this.admittedAtOnce += 1
    const earlier = getOrCreate(this.#uses, key, () => [])
    const own = { atMs: answeredMs, cost, heldBy: isAtOnce ? node : undefined }
    const arrivedMs = answeredMs - this.#onItsWayMs
    const arrived = earlier.filter(({ atMs }) => atMs < arrivedMs)
    // Counts can arrive before the acknowledgement. The node then sees its own tokens twice.
    const held = earlier.filter(({ atMs, heldBy }) => atMs >= arrivedMs && heldBy === node)
    earlier.push(own)
    const twice = isAtOnce ? held.reduce((sum, use) => sum + use.cost, 0) : 0
    const fault = this.#findFault(answer, earlier, [...arrived, own], twice, answeredMs)
    if (fault === undefined) return
    const what = `${node} (${answer.decidedBy}) says of ${key}: ${fault}`
    this.violations.push({ invariant: 21, oracle: 'numbers', atMs: answeredMs - START_MS, what })
  }

  #findFault(
    { remaining, resetMs, limitIndex, decidedBy }: Answer,
    all: readonly Use[],
    arrived: readonly Use[],
    twice: number,
    nowMs: number,
  ): string | undefined {
    const ranges = this.#limits.map((limit) => {
      const { rate, burst, algorithm } = limit
      const quarter = decidedBy === 'at_once' && rate.periodMs < HOUR_MS ? burst / 4 : 0
      // A sliding window counts whole slices, and that tokens have left it is news, too.
      const sliceMs = algorithm?.type === 'sliding-window' ? rate.periodMs / 32 : 0
      const most = truthOf(limit, all, nowMs, sliceMs && sliceMs + this.#onItsWayMs)
      const least = truthOf(limit, arrived, nowMs, 0)
      const tokenMs = algorithm?.type === 'token-bucket' ? rate.periodMs / rate.count : 0
      const wire = tokenMs && WIRE_MS / tokenMs
      return {
        remainingMin: Math.floor(burst - most.used - wire - (tokenMs ? 0 : twice)),
        remainingMax: Math.max(0, burst - least.used + wire + quarter),
        resetMin: Math.min(most.resetMs, least.resetMs) - quarter * tokenMs - WIRE_MS,
        resetMax: Math.max(most.resetMs, least.resetMs) + sliceMs + WIRE_MS,
        isNearEdge: !tokenMs && Math.min(most.edgeMs, least.edgeMs) < WIRE_MS,
      }
    })
    if (ranges.some(({ isNearEdge }) => isNearEdge)) return undefined
    const min = Math.min(...ranges.map(({ remainingMin }) => remainingMin))
    const max = Math.min(...ranges.map(({ remainingMax }) => remainingMax))
    if (remaining < min || remaining > max) return `${remaining} remain, not ${min} to ${max}`
    const { resetMin, resetMax } = ranges[limitIndex] as (typeof ranges)[number]
    const isRight = resetMs >= resetMin && resetMs <= resetMax
    return isRight ? undefined : `reset in ${resetMs} ms, not ${resetMin} to ${resetMax}`
  }
}

/**
 * What an exact limiter says after these uses, the last of which is now. `edgeMs` is the least distance of a use
 * from an edge of its window: a use on the edge may count on either side.
 */
function truthOf(
  { rate: { count, periodMs }, algorithm }: LimitPolicy,
  uses: readonly Use[],
  nowMs: number,
  longerMs: number,
): { readonly used: number; readonly resetMs: number; readonly edgeMs: number } {
  let [used, endMs, edgeMs] = [0, 0, Number.POSITIVE_INFINITY]
  for (const { atMs, cost } of uses) {
    if (algorithm?.type === 'token-bucket') {
      endMs = Math.max(endMs, atMs) + (cost * periodMs) / count
      used = ((endMs - nowMs) * count) / periodMs
    } else if (algorithm?.type === 'fixed-window') {
      edgeMs = Math.min(edgeMs, Math.abs(endMs - atMs))
      const startMs = algorithm.opens === 'aligned' ? atMs - (atMs % periodMs) : atMs
      if (atMs >= endMs) [used, endMs] = [0, startMs + periodMs]
      used += cost
    } else {
      endMs = atMs + periodMs
      if (endMs + longerMs - WIRE_MS > nowMs) used += cost
    }
  }
  return { used, resetMs: endMs - nowMs, edgeMs }
}
