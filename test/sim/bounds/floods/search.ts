import { type Random, seededRandom } from '../../../../cluster/random.ts'
import {
  type Flood,
  type FloodedFault,
  FloodedFleet,
  type Outcome,
  RULES,
  WAVES_MS,
} from './flood.ts'

/** What the clients for Node, Python and Go give a node by default: with one address, and with several. */
export const CLIENT_TIMEOUTS_MS = [500, 250]

export const FLOODS_OF_THE_MANUAL = 12

export interface Search {
  readonly fault: FloodedFault
  readonly pods: number
  readonly floods: number
  readonly seed?: number
  readonly timeoutsMs?: readonly number[]
  readonly onOutcomes?: (outcomes: readonly Outcome[]) => void
}

/**
 * Returns the worst flood for each of `RULES`. The search begins with the obvious one. Then it draws
 * new floods, and changes one property of a worst one, in turn.
 */
export function searchWorstFlood(search: Search): Outcome[] {
  const { fault, pods, floods, seed = 1, timeoutsMs = CLIENT_TIMEOUTS_MS } = search
  const fleet = new FloodedFleet(pods, seed)
  const random = seededRandom(seed)
  let worst = fleet.play(fault, { ...AT_THE_FAULT, timeoutMs: timeoutsMs[0] as number })
  search.onOutcomes?.(worst)
  for (let turn = 1; turn < floods; turn++) {
    const drawn = drawFlood(random, timeoutsMs)
    const { flood } = worst[random.nextInt(RULES.length)] as Outcome
    const property = pick(random, Object.keys(drawn) as (keyof Flood)[])
    const outcomes = fleet.play(fault, turn % 2 ? drawn : { ...flood, [property]: drawn[property] })
    search.onOutcomes?.(outcomes)
    worst = worst.map((one, at) => {
      const other = outcomes[at] as Outcome
      return other.excess >= one.excess ? other : one
    })
  }
  return worst
}

const AT_THE_FAULT = {
  ownerSide: 'cut off',
  depth: 3,
  wavesMs: [1],
  warnedShare: 0,
  spreadMs: 0,
  isLate: false,
} as const

function drawFlood(random: Random, timeoutsMs: readonly number[]): Flood {
  // Half of the waves meet the first attempts of the pods.
  const drawWave = () => random.nextInt(pick(random, [WAVES_MS / 10, WAVES_MS])) - 5
  return {
    ownerSide: pick(random, ['cut off', 'rest'] as const),
    depth: pick(random, [1, 2, 3, 4, 6, 8]),
    wavesMs: Array.from({ length: 1 + random.nextInt(3) }, drawWave),
    warnedShare: pick(random, [0, 0.5, 0.9]),
    spreadMs: pick(random, [0, 20, 400]),
    isLate: random.nextInt(3) === 0,
    timeoutMs: pick(random, timeoutsMs),
  }
}

function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[random.nextInt(items.length)] as Item
}
