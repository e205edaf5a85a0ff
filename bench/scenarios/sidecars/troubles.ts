import { availableParallelism } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { missingNetworkTools } from '../../../test/chaos/network-links.ts'
import { type Benchmark, createFigure, numberText, type Row } from '../../results/row.ts'
import { type Experience, RULES, sendChecks } from './customers.ts'
import { playPhase } from './day.ts'
import { type Fleet, type Pod, StartError, withFleet } from './fleet.ts'
import { scaleIn } from './scale-in.ts'

const CLUSTER = { rules: RULES, isCluster: true }
/** Pods have compiled their code after this time, and no longer work on their start. */
const SETTLE_MS = 15_000
/** A fleet counts as exact when all answers of this many seconds in a row are. */
const EXACT_SECONDS = 3
const EXACT_WAIT_MS_MAX = 90_000
const STARVED = { cores: 0.01, ms: 20_000 }
const STALL = { ms: 2_000, everyMs: 5_000 }

type Outcome = readonly [value: number, note: string]

function experienceText({ failedPercent, inexactPercent }: Experience): string {
  return `${numberText(failedPercent)} % failed, ${numberText(inexactPercent)} % not exact`
}

/** The time until the last second with a failed or inexact check has ended. */
async function msUntilExact(fleet: Fleet): Promise<number> {
  const startMs = performance.now()
  let waitedMs = 0
  for (let seconds = 0; seconds < EXACT_SECONDS && waitedMs < EXACT_WAIT_MS_MAX;) {
    const { failedPercent, inexactPercent } = await sendChecks(fleet, () => delay(1_000))
    seconds = failedPercent + inexactPercent === 0 ? seconds + 1 : 0
    if (seconds === 0) waitedMs = performance.now() - startMs
  }
  return waitedMs
}

async function startAtOnce(): Promise<Outcome> {
  const secondsOf = (isCluster: boolean) =>
    withFleet({ podsMax: 24, rules: RULES, isCluster }, async (fleet) => {
      const startMs = performance.now()
      await fleet.add(24)
      const readyMs = performance.now() - startMs
      return (readyMs + (await msUntilExact(fleet))) / 1_000
    })
  const [floor, cluster] = [await secondsOf(false), await secondsOf(true)]
  return [cluster / floor, `${numberText(cluster)} s; floor ${numberText(floor)} s`]
}

function starve(): Promise<Outcome> {
  const podCores = availableParallelism()
  return withFleet({ ...CLUSTER, podsMax: 24, podCores }, async (fleet) => {
    await fleet.growTo(24, 4)
    await sendChecks(fleet, () => delay(SETTLE_MS))
    fleet.limitTo(STARVED.cores)
    const starved = await sendChecks(fleet, () => delay(STARVED.ms))
    fleet.limitTo(podCores)
    return [await msUntilExact(fleet), `while starved: ${experienceText(starved)}`]
  })
}

function deployUnderQuota(): Promise<Outcome> {
  return withFleet({ ...CLUSTER, podsMax: 24, podCores: 1 }, async (fleet) => {
    await fleet.growTo(12, 3)
    await sendChecks(fleet, () => delay(SETTLE_MS))
    fleet.limitTo(0.1)
    const phase = await playPhase(fleet, 'deployment', () => fleet.deploy(3))
    // Each pod leaves in order, so each death is a mistake.
    const deaths = fleet.log.filter((line) => /"event":"member".*"state":"dead"/.test(line))
    const quotas = `${phase.wrongQuotas} of ${phase.quotas} quotas wrong`
    return [deaths.length, `${numberText(phase.seconds)} s: ${experienceText(phase)}, ${quotas}`]
  })
}

/** Periods with and without stalls take turns, in an order that cancels a steady drift. */
function stallOne(): Promise<Outcome> {
  return withFleet({ ...CLUSTER, podsMax: 12 }, async (fleet) => {
    await fleet.growTo(12, 3)
    await sendChecks(fleet, () => delay(SETTLE_MS))
    const [{ process: stalling }, ...others] = fleet.ready as [Pod, ...Pod[]]
    const usedS = { calm: 0, stalls: 0 }
    for (const period of ['calm', 'stalls', 'stalls', 'calm'] as const) {
      const beforeS = fleet.usedSeconds(others)
      await sendChecks(fleet, async () => {
        for (let turn = 0; turn < 3; turn++) {
          if (period === 'stalls') stalling.kill('SIGSTOP')
          await delay(STALL.ms)
          stalling.kill('SIGCONT')
          await delay(STALL.everyMs - STALL.ms)
        }
      })
      usedS[period] += fleet.usedSeconds(others) - beforeS
    }
    const { calm, stalls } = usedS
    return [stalls / calm, `${numberText(stalls)} s; without stalls ${numberText(calm)} s`]
  })
}

function benchmarkOf(row: Row, play: () => Promise<Outcome>): Benchmark {
  return {
    name: row.name,
    rows: [row],
    async measure() {
      const missing = missingNetworkTools()
      if (missing !== undefined) return missing
      try {
        const [value, note] = await play()
        return { [row.name]: createFigure([value], note) }
      } catch (error) {
        if (error instanceof StartError) return error.message
        throw error
      }
    },
  }
}

/** A fleet of sidecars that lacks processor time. */
export const sidecarTroubles: readonly Benchmark[] = [
  benchmarkOf(
    {
      name: 'sidecars-at-once',
      measures: '24 pods start at once: time until they are ready and exact ÷ the floor',
      unit: '×',
      target: { atMost: 3 },
    },
    startAtOnce,
  ),
  benchmarkOf(
    {
      name: 'sidecars-starved',
      measures: '24 pods have 10m each for 20 s: time until they are exact again',
      unit: 'ms',
      target: { atMost: 15_000 },
    },
    starve,
  ),
  benchmarkOf(
    {
      name: 'sidecars-quota',
      measures: '12 pods with 100m each are deployed: a living node is declared dead',
      unit: 'times',
      target: { atMost: 0 },
    },
    deployUnderQuota,
  ),
  benchmarkOf(
    {
      name: 'sidecars-stall',
      measures: 'one of 12 pods stalls for 2 s in every 5: processor time of the others ÷ without',
      unit: '×',
      target: { atMost: 1.25 },
    },
    stallOne,
  ),
  benchmarkOf(
    {
      name: 'sidecars-scale-in',
      measures: '24 pods with 200,000 monthly keys shrink to 2 at once: the use of a key is lost',
      unit: 'times',
      target: { atMost: 0 },
    },
    scaleIn,
  ),
]
