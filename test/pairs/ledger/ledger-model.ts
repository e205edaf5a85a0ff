import type { Model } from '../../model/random-sequences.ts'
import { drawSequence } from './draw-sequence.ts'
import { play } from './play.ts'
import { describe, type Limits, PACE, type Sequence, type Step } from './sequence.ts'

/** Random sequences with all features, for three complete nodes in virtual time. */
export const LEDGER: Model<Sequence> = {
  draw: drawSequence,
  play,
  describe: ({ key, file }) => `${key}, ${describe(file)}`,
  simplify: (sequence) => [...withSimplerFile(sequence), ...withSimplerSteps(sequence)],
  hasOneKey: true,
}

function withSimplerFile(sequence: Sequence): readonly Sequence[] {
  const { file } = sequence
  const { properties, limits } = file
  const isPlain = limits.free.every(({ per }) => per === undefined)
  const hasFileSteps = sequence.steps.some(({ action }) => action === 'file')
  const fewer = isPlain || !hasFileSteps ? fewerLimits(limits.free) : []
  // The steps for tiers that count together are not valid for tiers that count apart.
  const withoutOne = (name: string) =>
    name.startsWith('tier')
      ? without(without(properties, 'tier'), 'tiers_count')
      : without(properties, name)
  return [
    ...Object.keys(properties).map((name) => ({ ...file, properties: withoutOne(name) })),
    ...fewer.map((free) => ({ ...file, limits: { ...limits, free } })),
  ].map((simpler) => ({ ...sequence, file: simpler }))
}

function withSimplerSteps(sequence: Sequence): readonly Sequence[] {
  const { steps } = sequence
  return steps.flatMap((step, at) => {
    const flags = Object.entries(step).filter(([name, value]) => value === true || name === 'cut')
    const limits = 'limits' in step && step.action !== 'file' ? (step.limits ?? []) : []
    const simpler: Step[] = [
      ...flags.map(([name]) => without(step, name)),
      ...fewerLimits(limits).map((fewer) => ({ ...step, limits: fewer })),
    ]
    return simpler.map((one) => ({ ...sequence, steps: steps.with(at, one) }))
  })
}

/** Each counter keeps a slow limit. */
function fewerLimits(limits: Limits): readonly Limits[] {
  const isValid = (some: Limits) =>
    some.length > 0 &&
    some.every(({ per }) => some.some((one) => one.per === per && one.rate !== PACE.rate))
  return limits.map((_, at) => limits.toSpliced(at, 1)).filter(isValid)
}

function without<Value extends object>(value: Value, name: string): Value {
  return Object.fromEntries(Object.entries(value).filter(([other]) => other !== name)) as Value
}
