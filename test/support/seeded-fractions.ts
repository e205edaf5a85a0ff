import { mixedStream } from '../../sim/engine/seeded-values.ts'

const STEPS = 2 ** 30

/** A source of numbers in `[0, 1)` that are the same in each run. */
export function seededFractions(seed = 1): () => number {
  const random = mixedStream(seed, 'fractions')
  return () => random.nextInt(STEPS) / STEPS
}
