import type { Model } from '../../model/random-sequences.ts'
import { describe } from '../../pairs/ledger/sequence.ts'
import { ALL_CHOICES, type Choices, drawSequence } from './draw-sequence.ts'
import { play } from './play.ts'
import type { Sequence, Step } from './sequence.ts'

/** Random requests and changes for a healthy cluster of complete nodes in virtual time. */
export function sumModel(choices: Partial<Choices> = {}): Model<Sequence> {
  return {
    draw: (random) => drawSequence(random, { ...ALL_CHOICES, ...choices }),
    play,
    describe: ({ steps, ...setup }) => describe(setup),
    simplify,
    hasOneKey: false,
  }
}

function simplify(sequence: Sequence): readonly Sequence[] {
  const { steps } = sequence
  return [
    ...[1, 2, 3].filter((nodes) => nodes < sequence.nodes).map((nodes) => ({ ...sequence, nodes })),
    ...(sequence.hasBillingDay ? [{ ...sequence, hasBillingDay: false }] : []),
    ...steps.flatMap((step, at) =>
      simplerSteps(step).map((one) => ({ ...sequence, steps: steps.with(at, one) })),
    ),
  ]
}

function simplerSteps(step: Step): readonly Step[] {
  if (step.action === 'use up') return [{ ...step, action: 'check', cost: 0 }]
  if (step.action !== 'change') return []
  const { arrival, traffic, edit } = step
  return [
    ...(arrival === 'at-once' ? [] : [{ ...step, arrival: 'at-once' as const }]),
    ...(edit === undefined ? [] : [{ ...step, edit: undefined }]),
    ...(traffic.length > 1 ? [{ ...step, traffic: [] }] : []),
    ...traffic.map((_, at) => ({ ...step, traffic: traffic.toSpliced(at, 1) })),
  ]
}
