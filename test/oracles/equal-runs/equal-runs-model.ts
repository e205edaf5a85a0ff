import type { Model } from '../../model/random-sequences.ts'
import { describe } from '../../pairs/ledger/sequence.ts'
import { play } from './play.ts'
import { drawSequence, type Sequence, VARIANTS, type Variant } from './sequence.ts'

/** Random sequences that must have the same answers in two ways of writing or running them. */
export function equalRunsModel(
  variants: readonly Variant[] = VARIANTS,
  size?: number,
): Model<Sequence> {
  return {
    draw: (random, seed) => drawSequence(random, variants[seed % variants.length] as Variant, size),
    play,
    describe: ({ steps, ...setup }) => describe(setup),
    simplify(sequence) {
      const { nodes, variant } = sequence
      return nodes === 1 || variant === 'rolling restart' ? [] : [{ ...sequence, nodes: 1 }]
    },
    hasOneKey: false,
  }
}
