import { Temporal } from 'temporal-polyfill'
import { formatViolation } from '../../../sim/command/output/run-summary.ts'
import { drawLargeSize } from '../../../sim/swarm/draw-experiment.ts'
import { mixedRandom } from '../../model/random-sequences.ts'
import { type Months, playMonths } from '../../oracles/billing-months/play.ts'
import { drawOvershoot, type PlayedDay, playDay } from '../../oracles/fleet-day/day.ts'
import { drawScarcity, type Scarcity } from '../../oracles/fleet-day/scarcity.ts'
import { playNumbers } from '../../oracles/overshoot/numbers.ts'
import { playOvershoot } from '../../oracles/overshoot/play.ts'
import { playTotals } from '../../oracles/overshoot/totals.ts'
import { drawsLargeCluster, type Oracle, type Outcome } from '../oracle.ts'
import { bySimplifying } from './attempt.ts'

// These oracles draw each step while they play, and end at the first difference. So no single step can be
// removed. A shorter experiment has the same seed with fewer nodes, customers or days.

/** Four years, so that one has a 29 February. */
const FIRST_DAYS = { from: Temporal.PlainDate.from('2027-01-29'), count: 1_461 }

export const BILLING_MONTHS: Oracle<Months> = {
  draw: (seed) => ({
    seed,
    customers: 124,
    ...(seed % 3 === 0 && { overshoot: 4 }),
    firstDay: `${FIRST_DAYS.from.add({ days: mixedRandom(seed).nextInt(FIRST_DAYS.count) })}`,
    // Each node is replaced on each day, so a day of a large cluster takes much longer.
    ...(drawsLargeCluster(seed) ? { nodes: drawLargeSize(seed), days: 2 } : { nodes: 3, days: 12 }),
  }),
  play: playBillingMonths,
  shorten: bySimplifying(playBillingMonths, (months) =>
    (['nodes', 'days', 'customers'] as const)
      .filter((name) => months[name] > 1)
      .map((name) => ({ ...months, [name]: Math.ceil(months[name] / 2) })),
  ),
}

async function playBillingMonths(months: Months): Promise<Outcome> {
  const { wrong, summary } = await playMonths(months)
  return { wrong, steps: [summary], nodes: months.nodes }
}

const PODS_MAX = 60
/** Pods with little processor time take longer to start, so their days are longer. */
const SCARCE_PODS_MAX = 20

interface Day {
  readonly podsMax: number
  readonly overshoot?: number
  readonly scarcity?: Scarcity
}

export const FLEET_DAY: Oracle<Day> = {
  ...fleetOracle(playDay),
  draw: (seed) => {
    const scarcity = drawScarcity(seed)
    const day = { podsMax: PODS_MAX, overshoot: drawOvershoot(seed) }
    return scarcity ? { ...day, podsMax: SCARCE_PODS_MAX, scarcity } : day
  },
}
export const OVERSHOOT = fleetOracle((seed, podsMax) => {
  if (seed % 5 === 0) return playTotals(seed, podsMax)
  return seed % 3 === 0 ? playNumbers(seed) : playOvershoot(seed, podsMax, seed % 3 === 1)
})

/** A run draws its own size. Most have more than 8 pods at some time. */
function fleetOracle(
  playFleet: (
    seed: number,
    podsMax: number,
    overshoot?: number,
    scarcity?: Scarcity,
  ) => Pick<PlayedDay, 'violations' | 'steps' | 'mostPods'>,
): Oracle<Day> {
  const play = ({ podsMax, overshoot, scarcity }: Day, seed: number): Outcome => {
    const { violations, steps, mostPods } = playFleet(seed, podsMax, overshoot, scarcity)
    return { wrong: violations.map(formatViolation), steps, nodes: mostPods }
  }
  return {
    draw: () => ({ podsMax: PODS_MAX }),
    play,
    shorten: bySimplifying(play, (day) =>
      [4, 6, 9, 12, 20, 30]
        .filter((pods) => pods < day.podsMax)
        .map((podsMax) => ({ ...day, podsMax })),
    ),
  }
}
