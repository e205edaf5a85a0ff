import { Coverage } from '../model/features.ts'
import { mixedRandom, playModel } from '../model/random-sequences.ts'
import {
  drawFeatures,
  FIRST_FAIR_SEED,
  FIRST_OVERSHOOT_SEED,
  hasFair,
  hasOvershoot,
} from './ledger/draw-sequence.ts'
import { LEDGER } from './ledger/ledger-model.ts'
import { PairTable } from './table.ts'

/** Two features have their own seeds. A cell belongs to the last part whose feature it names. */
const PARTS = [
  { feature: '', offset: 0, sequencesMin: 40, hasSeed: () => true },
  { feature: 'overshoot', offset: FIRST_OVERSHOOT_SEED, sequencesMin: 8, hasSeed: hasOvershoot },
  { feature: 'fair', offset: FIRST_FAIR_SEED, sequencesMin: 8, hasSeed: hasFair },
]
type Part = (typeof PARTS)[number]
/** More sequences are played only while a cell is empty. */
const SEQUENCES_MAX = 90
const CANDIDATES = 100
/** Each takes some seconds to shorten. */
const FAILURES_MAX = 5

/**
 * Plays random sequences of the ledger, and returns those that fail. Consecutive seeds need minutes to
 * fill the table. So of each hundred seeds it plays the one that has most of the rare pairs.
 */
export async function playSequences(coverage: Coverage): Promise<readonly string[]> {
  const failures: string[] = []
  for (const part of PARTS) failures.push(...(await playPart(part, coverage)))
  return failures
}

async function playPart(part: Part, coverage: Coverage): Promise<readonly string[]> {
  const failures: string[] = []
  const { offset, sequencesMin, hasSeed } = part
  const isOfPart = (cell: string) =>
    PARTS.findLast(({ feature }) => cell.includes(feature)) === part
  /** A pair that never acts must not keep the others from being played. */
  const tried = new Coverage()
  for (let played = 0; played < SEQUENCES_MAX && failures.length < FAILURES_MAX; played++) {
    if (played >= sequencesMin && !new PairTable(coverage).emptyCells.some(isOfPart)) break
    const all = Array.from({ length: CANDIDATES }, (_, at) => offset + played * CANDIDATES + at)
    const seeds = all.filter(hasSeed)
    const rarities = seeds.map((seed) => rarityOf(featuresOf(seed), coverage, tried))
    const firstSeed = seeds[rarities.indexOf(Math.max(...rarities))] as number
    tried.add(featuresOf(firstSeed))
    failures.push(...(await playModel(LEDGER, { firstSeed, sequences: 1 }, coverage)).failures)
  }
  return failures
}

function featuresOf(seed: number): readonly string[] {
  return [...drawFeatures(mixedRandom(seed), seed)]
}

function rarityOf(features: readonly string[], met: Coverage, tried: Coverage): number {
  const rarities = features.flatMap((one, at) =>
    features.slice(0, at).map((other) => {
      return 1 / (1 + met.countOfPair(one, other)) ** 2 / (1 + tried.countOfPair(one, other))
    }),
  )
  return rarities.reduce((sum, rarity) => sum + rarity, 0)
}
