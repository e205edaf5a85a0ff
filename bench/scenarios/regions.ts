import { setTimeout as delay } from 'node:timers/promises'
import { ALLOTMENT_MS } from '../../cluster/regions/resource-limits.ts'
import { missingForLongLink } from '../../test/support/regions/long-link.ts'
import {
  offer,
  oneByOne,
  ROUND_TRIP_MS,
  RULES,
  usedShare,
  warmUp,
} from '../../test/support/regions/region-load.ts'
import { type TimedAnswer, TwoRegions } from '../../test/support/regions/two-regions.ts'
import { interleave, median } from '../results/interleave.ts'
import {
  type Benchmark,
  countText,
  createFigure,
  numberText,
  type Results,
  type Row,
  type RowResult,
  skipped,
} from '../results/row.ts'

const LATENCY: Row = {
  name: 'regions-latency',
  measures: `a check with regions: lease, ${ROUND_TRIP_MS} ms between the regions ÷ a check in one place`,
  unit: '×',
  target: { atMost: 1.5 },
}
const ACCURACY: Row = {
  name: 'regions-accuracy',
  measures: 'share of the limit that both regions admit together, at four times its rate',
  unit: '%',
  target: { atLeast: 97 },
}
const TRAFFIC: Row = {
  name: 'regions-traffic',
  measures: 'bytes per second between the regions, with 1,000 checks/s of 100 keys',
  unit: 'B',
}

const MEASUREMENTS = new Map([
  [LATENCY, latency],
  [ACCURACY, accuracy],
  [TRAFFIC, traffic],
])

/** Six real nodes in two regions. */
export const regions: Benchmark = {
  name: 'regions',
  rows: [...MEASUREMENTS.keys()],
  async measure(_stand, _scale, wanted) {
    const missing = missingForLongLink()
    if (missing !== undefined) return missing
    const results: Results = {}
    for (const [row, measure] of MEASUREMENTS) {
      if (wanted(row)) results[row.name] = await withCluster(ROUND_TRIP_MS, measure)
    }
    return results
  },
}

async function withCluster<T>(
  roundTripMs: number,
  use: (cluster: TwoRegions) => Promise<T>,
): Promise<T> {
  const cluster = new TwoRegions(roundTripMs)
  try {
    await cluster.start(RULES)
    return await use(cluster)
  } finally {
    await cluster.stop()
  }
}

async function latency(far: TwoRegions): Promise<RowResult> {
  const load = { keys: 100, perSecond: 200 }
  const turns = await withCluster(0, async (near) => {
    await warmUp(far)
    // The first check of a key in a region asks for its part.
    await offer(far, { ...load, rule: 'lease', forMs: 3_000 })
    return interleave(
      { rounds: 10, roundMs: 500, warmUpMs: 6_000 },
      {
        near: (forMs) => oneByOne(near, { ...load, rule: 'owner', forMs }),
        lease: (forMs) => oneByOne(far, { ...load, rule: 'lease', forMs }),
      },
    )
  })
  const [nearMs, leaseMs] = [medianMs(turns.near.flat()), medianMs(turns.lease.flat())]
  if (nearMs >= ROUND_TRIP_MS / 8) return skipped('the machine is too busy to show a delay')
  const owner = await offer(far, { ...load, rule: 'owner', forMs: 3_000 })
  // About half of the owners are in the other region.
  if (owner.filter(hasWaited).length < 0.4 * owner.length) throw new Error('the link has no delay')
  const notes = [
    `in one place ${numberText(nearMs)} ms`,
    `lease ${numberText(leaseMs)} ms, ${waitedText(turns.lease.flat())}`,
    `owner ${numberText(medianMs(owner))} ms, ${waitedText(owner)}`,
  ]
  return createFigure([leaseMs / nearMs], notes.join('; '))
}

async function accuracy(cluster: TwoRegions): Promise<RowResult> {
  await warmUp(cluster)
  // More than half of the burst stays in reserve. A short run would mostly measure that.
  const answers = await offer(cluster, { rule: 'lease', keys: 1, perSecond: 400, forMs: 60_000 })
  return createFigure([100 * usedShare(answers)], waitedText(answers))
}

async function traffic(cluster: TwoRegions): Promise<RowResult> {
  await delay(ALLOTMENT_MS)
  const bytesPerSecond = async (activity: () => Promise<unknown>) => {
    const [bytes, startMs] = [cluster.link.bytes(), performance.now()]
    await activity()
    return Math.round((1_000 * (cluster.link.bytes() - bytes)) / (performance.now() - startMs))
  }
  const idle = await bytesPerSecond(() => delay(10_000))
  const load = { rule: 'lease', keys: 100, perSecond: 1_000 }
  await offer(cluster, { ...load, forMs: 3_000 })
  const busy = await bytesPerSecond(() => offer(cluster, { ...load, forMs: 10_000 }))
  return createFigure([busy], `both directions with all headers; idle ${countText(idle)} B/s`)
}

function medianMs(answers: readonly TimedAnswer[]): number {
  const decided = answers.filter(({ status }) => status === 200)
  return median(decided.map(({ sentMs, doneMs }) => doneMs - sentMs))
}

function hasWaited({ sentMs, doneMs }: TimedAnswer): boolean {
  return doneMs - sentMs >= ROUND_TRIP_MS
}

function waitedText(answers: readonly TimedAnswer[]): string {
  const percent = (100 * answers.filter(hasWaited).length) / answers.length
  return `${percent.toFixed(1)} % took ${ROUND_TRIP_MS} ms or more`
}
