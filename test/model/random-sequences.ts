import { setImmediate as afterOtherEvents, setTimeout as delay } from 'node:timers/promises'
import { type Random, seededRandom } from '../../cluster/random.ts'
import type { Client } from './client.ts'
import { describeRules } from './descriptions.ts'
import { Coverage } from './features.ts'
import { play, type Result } from './play.ts'
import type { RuleDefinition } from './rules.ts'
import type { Sequence } from './sequence.ts'
import { type HasSteps, shortestFailure, withSmallerSteps } from './shortest-sequence.ts'

/** What the sequences ask. */
export interface Nodes {
  readonly count: number
  newClient(rules: readonly RuleDefinition[], seed: number): Client
}

export interface RunOptions {
  readonly nodes: Nodes
  /** `oneKeySequence` or `severalKeysSequence`. */
  readonly draw: (random: Random, nodes: number) => Sequence
  readonly firstSeed: number
  readonly sequences: number
  /** Sequences that are played at the same time. Most of them pause. Default: 1, as virtual time needs. */
  readonly parallel?: number
  /** Whether a failure is only named in one line, because it takes long to shorten. Default: false. */
  readonly isBrief?: boolean
}

/** A kind of sequences, and how their answers are judged. */
export interface Model<Played extends HasSteps> {
  draw(random: Random, seed: number): Played
  play(sequence: Played, seed: number): Promise<Result>
  /** What a report says before the steps. */
  describe(sequence: Played): string
  /** The sequence with a smaller step or simpler rules, in each possible way. */
  simplify(sequence: Played): readonly Played[]
  /** Whether all features of a sequence are those of one key, so that each meets the earlier ones. */
  readonly hasOneKey: boolean
}

export interface RunResult {
  /** Each as text: the seed, the shortest sequence that fails, and what is wrong. */
  readonly failures: readonly string[]
  /** Sequences that ended early, because a node was unreachable or late. */
  readonly degraded: number
  readonly coverage: Coverage
}

/** Enough to see what is wrong. No further sequences begin then. */
const FAILURES_MAX = 10

/** After a late answer. If new sequences began at once, they would keep the nodes late. */
const RECOVERY_MS = 3_000

/** Gives each play its own keys, also in several runs on the same nodes. */
let plays = 0

/** Compares the answers with the exact model of the documentation. */
export function playRandomSequences({ nodes, draw, ...run }: RunOptions): Promise<RunResult> {
  return playModel(documentationModel(nodes, draw), run)
}

export function documentationModel(nodes: Nodes, draw: RunOptions['draw']): Model<Sequence> {
  return {
    draw: (random) => draw(random, nodes.count),
    play(sequence, seed) {
      plays += 1
      return play(sequence, nodes.newClient(sequence.rules, seed), `key-${plays}`)
    },
    describe: describeRules,
    simplify: withSmallerSteps,
    hasOneKey: false,
  }
}

export async function playModel<Played extends HasSteps>(
  model: Model<Played>,
  { firstSeed, sequences, parallel = 1, isBrief = false }: Omit<RunOptions, 'nodes' | 'draw'>,
  coverage = new Coverage(),
): Promise<RunResult> {
  const failures: string[] = []
  let seed = firstSeed
  let degraded = 0
  const playAll = async () => {
    while (seed < firstSeed + sequences && failures.length < FAILURES_MAX) {
      const current = seed
      seed += 1
      const sequence = model.draw(mixedRandom(current), current)
      const playOnce = (played: Played) => model.play(played, current)
      const result = await playOnce(sequence)
      // In virtual time nothing else may. Without this, no memory is freed.
      await afterOtherEvents()
      coverage.judged += result.judged ?? 0
      const earlier = new Set<string>()
      for (const features of result.features) {
        coverage.add(features, earlier)
        if (model.hasOneKey) for (const feature of features) earlier.add(feature)
      }
      if (result.isDegraded) {
        degraded += 1
        await delay(RECOVERY_MS)
      }
      if (result.wrong.length === 0) continue
      if (isBrief) {
        failures.push(`seed ${current}, ${model.describe(sequence)}: ${result.wrong.join('; ')}`)
        continue
      }
      const search = { play: playOnce, simplify: model.simplify, isParallel: parallel > 1 }
      const shortest = await shortestFailure({ sequence, result }, search)
      const { lines, wrong } = shortest.result
      const title = `seed ${current}, ${model.describe(shortest.sequence)}`
      failures.push([title, ...lines, ...wrong.map((text) => `    wrong: ${text}`)].join('\n'))
    }
  }
  await Promise.all(Array.from({ length: parallel }, playAll))
  return { failures, degraded, coverage }
}

/** The first numbers of neighbouring seeds are alike: all sequences would have as many keys. */
export function mixedRandom(seed: number): Random {
  const random = seededRandom(seed)
  for (let skipped = 0; skipped < 20; skipped++) random.nextInt(2)
  return random
}
