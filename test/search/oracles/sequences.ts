import { drawLargeSize } from '../../../sim/swarm/draw-experiment.ts'
import { VIRTUAL_NODES } from '../../model/memory-client.ts'
import type { Result } from '../../model/play.ts'
import { documentationModel, type Model, mixedRandom } from '../../model/random-sequences.ts'
import { oneKeySequence } from '../../model/sequence.ts'
import { severalKeysSequence } from '../../model/several-keys-sequence.ts'
import { type HasSteps, shortestFailure } from '../../model/shortest-sequence.ts'
import { equalRunsModel } from '../../oracles/equal-runs/equal-runs-model.ts'
import { VARIANTS } from '../../oracles/equal-runs/sequence.ts'
import { SMALL_CLUSTERS } from '../../oracles/sum/draw-sequence.ts'
import { periodsModel } from '../../oracles/sum/periods/play.ts'
import { sumModel } from '../../oracles/sum/sum-model.ts'
import { LEDGER as LEDGER_MODEL } from '../../pairs/ledger/ledger-model.ts'
import { drawsLargeCluster, type Oracle } from '../oracle.ts'
import { attempt } from './attempt.ts'

// The oracles whose experiments are sequences of requests and changes.

/** A sequence with 18 nodes takes long, so it is rare. */
const LARGE_CLUSTERS = [9, 9, 9, 10, 10, 12, 18]

export const SUM = oracleOf((seed) =>
  sumModel({ nodes: drawsLargeCluster(seed) ? LARGE_CLUSTERS : SMALL_CLUSTERS }),
)

export const SUM_PERIODS = oracleOf((seed) =>
  periodsModel(drawsLargeCluster(seed) ? LARGE_CLUSTERS : SMALL_CLUSTERS),
)

export const EQUAL_RUNS = oracleOf((seed) =>
  equalRunsModel(VARIANTS, drawsLargeCluster(seed) ? drawLargeSize(seed) : undefined),
)

export const LEDGER = oracleOf(() => LEDGER_MODEL)

export const MODEL = oracleOf((seed) =>
  documentationModel(VIRTUAL_NODES, seed % 2 === 0 ? oneKeySequence : severalKeysSequence),
)

function oracleOf<Sequence extends HasSteps & { readonly nodes?: number }>(
  modelOf: (seed: number) => Model<Sequence>,
): Oracle<Sequence> {
  return {
    draw: (seed) => modelOf(seed).draw(mixedRandom(seed), seed),
    async play(sequence, seed) {
      const model = modelOf(seed)
      const { wrong, lines } = await model.play(sequence, seed)
      const { nodes } = sequence
      return { wrong, steps: [model.describe(sequence), ...lines], ...(nodes && { nodes }) }
    },
    async shorten({ experiment: sequence, seed }, hasTime) {
      const model = modelOf(seed)
      const first = await attempt(() => model.play(sequence, seed))
      const play = async (shorter: Sequence): Promise<Result> => {
        const passed = passedResult(shorter)
        if (!hasTime()) return passed
        const outcome = await attempt(() => model.play(shorter, seed))
        // A wrong answer must not turn into the exception of a sequence that lacks a needed step.
        return hasThrown(outcome) === hasThrown(first) ? { ...passed, ...outcome } : passed
      }
      const failure = { sequence, result: { ...passedResult(sequence), ...first } }
      const search = { play, simplify: model.simplify, isParallel: false }
      return (await shortestFailure(failure, search)).sequence
    },
  }
}

function hasThrown(outcome: object): boolean {
  return !('played' in outcome)
}

function passedResult({ steps }: HasSteps): Result {
  return { lines: [], played: steps.length, features: [], wrong: [], isDegraded: false }
}
