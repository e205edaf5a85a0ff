import { setImmediate as afterOtherEvents, setTimeout as delay } from 'node:timers/promises'
import { type Random, seededRandom } from '../../cluster/random.ts'
import type { Client } from './client.ts'
import { describeRules } from './descriptions.ts'
import { Coverage } from './features.ts'
import { play, type Result } from './play.ts'
import type { RuleDefinition } from './rules.ts'
import type { Sequence } from './sequence.ts'
import { type Failure, shortestFailure } from './shortest-sequence.ts'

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

export async function playRandomSequences(run: RunOptions): Promise<RunResult> {
  const { nodes, draw, firstSeed, sequences, parallel = 1 } = run
  const failures: string[] = []
  const coverage = new Coverage()
  let seed = firstSeed
  let degraded = 0
  const playWith =
    (seed: number) =>
    (sequence: Sequence): Promise<Result> => {
      plays += 1
      return play(sequence, nodes.newClient(sequence.rules, seed), `key-${plays}`)
    }
  const playAll = async () => {
    while (seed < firstSeed + sequences && failures.length < FAILURES_MAX) {
      const current = seed
      seed += 1
      const sequence = draw(mixedRandom(current), nodes.count)
      const playOnce = playWith(current)
      const result = await playOnce(sequence)
      // In virtual time nothing else may. Without this, no memory is freed.
      await afterOtherEvents()
      for (const features of result.features) coverage.add(features)
      if (result.isDegraded) {
        degraded += 1
        await delay(RECOVERY_MS)
      }
      if (result.wrong.length === 0) continue
      const shortest = await shortestFailure({ sequence, result }, playOnce, parallel > 1)
      failures.push(describeFailure(current, shortest))
    }
  }
  await Promise.all(Array.from({ length: parallel }, playAll))
  return { failures, degraded, coverage }
}

/** The first numbers of neighbouring seeds are alike: all sequences would have as many keys. */
function mixedRandom(seed: number): Random {
  const random = seededRandom(seed)
  for (let skipped = 0; skipped < 20; skipped++) random.nextInt(2)
  return random
}

function describeFailure(seed: number, { sequence, result }: Failure): string {
  const wrong = result.wrong.map((difference) => `    wrong: ${difference}`)
  return [`seed ${seed}, ${describeRules(sequence)}`, ...result.lines, ...wrong].join('\n')
}
