import { randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { type MachineLoad, machineLoadDuring } from '../../harness/machine-load.ts'
import {
  type Experience,
  type Load,
  NO_MORE_LOAD,
  type QuotaReading,
  type RuleSettings,
  readQuotas,
  rulesWith,
  sendChecks,
  useQuotas,
} from './customers.ts'
import { type Fleet, type Pod, withFleet, ZONES } from './fleet.ts'

/** In the order of the day. */
export const PHASES = [
  'scale-out',
  'steady',
  'deployment',
  'split',
  'one-killed',
  'zone-lost',
  'scale-in',
] as const
export type PhaseName = (typeof PHASES)[number]
export type OrdinaryPhase = 'scale-out' | 'steady' | 'deployment'

/** The day begins with this many pods, and never ends with fewer. */
export const PODS_MIN = 3
const STEP_PODS_MAX = 4

export interface DayPlan<Name extends PhaseName = PhaseName> {
  readonly pods: number
  /** The number of pods that start at a time. */
  readonly step: number
  readonly phases: readonly Name[]
  readonly settings: RuleSettings
  readonly load: Load
  /** False for the floor: the same processes, which do not know of each other. */
  readonly isCluster: boolean
  /** A phase goes on for at least this time after its last change, so that it includes the work that follows. */
  readonly calmMs: number
  /** The length of the split. A lost zone is replaced after 2/3 of it, and its addresses go after 4/3. */
  readonly outageMs: number
  /** How long the sidecar of an old pod runs on, in a deployment and a scale-in. */
  readonly endingMs: number
  /** The command `weir` of another build. */
  readonly program?: string
}

export interface Phase extends Experience, QuotaReading, MachineLoad {
  readonly seconds: number
  /** Of all pods together. */
  readonly processorSeconds: number
  readonly logLines: number
  /** Those that are ready at the end. */
  readonly pods: number
  /** The resident memory of the largest one. */
  readonly podMegabytes: number
}

export type Day<Name extends PhaseName = OrdinaryPhase> = Readonly<Record<Name, Phase>>

export const coresOf = ({ processorSeconds, seconds }: Phase): number => processorSeconds / seconds

/** A day without faults. A quarter of the pods change at a time, and at most four. */
export function ordinaryDay(pods: number): DayPlan<OrdinaryPhase> {
  return {
    pods,
    step: Math.min(STEP_PODS_MAX, Math.ceil(pods / 4)),
    phases: ['scale-out', 'steady', 'deployment'],
    settings: 'exact',
    load: NO_MORE_LOAD,
    isCluster: true,
    calmMs: 15_000,
    outageMs: 30_000,
    endingMs: 0,
  }
}

/** The most pods that start during the day. */
export function startsOf({ pods, phases }: DayPlan): number {
  const replaced: Partial<Record<PhaseName, number>> = {
    deployment: pods,
    'one-killed': 1,
    'zone-lost': Math.ceil(pods / ZONES),
  }
  return phases.reduce((sum, name) => sum + (replaced[name] ?? 0), pods)
}

function drawPods(fleet: Fleet, count: number): Pod[] {
  const rest = [...fleet.ready]
  return Array.from({ length: count }).flatMap(() => rest.splice(randomInt(rest.length), 1))
}

/** What happens in each phase before its calm end. */
function eventsOf(
  fleet: Fleet,
  { pods, step, outageMs, endingMs, program }: DayPlan,
): Record<PhaseName, () => Promise<void>> {
  const grow = () => fleet.growTo(pods, step, program)
  return {
    'scale-out': grow,
    steady: () => delay(5_000),
    deployment: () => fleet.deploy(step, program, endingMs),
    split: () => fleet.split(drawPods(fleet, Math.floor(pods / 3)), outageMs),
    async 'one-killed'() {
      await fleet.fail(drawPods(fleet, 1), 'killed')
      await grow()
      await delay(5_000)
    },
    async 'zone-lost'() {
      const lost = fleet.ready.filter(({ zone }) => zone === 'zone-0')
      await fleet.fail(lost, 'lost')
      const replace = async () => {
        await delay((2 * outageMs) / 3)
        await grow()
        await delay(outageMs / 3)
      }
      await Promise.all([replace(), delay((4 * outageMs) / 3).then(() => fleet.unlist(lost))])
    },
    'scale-in'() {
      const staying = Math.max(PODS_MIN, Math.floor(pods / 4))
      return fleet.remove(drawPods(fleet, pods - staying), endingMs)
    },
  }
}

/**
 * Plays the phases of the plan on one fleet, and calls `onPhase` after each. Without the phase
 * `scale-out`, the fleet grows before it gets checks.
 *
 * @throws StartError
 */
export function playDay<Name extends PhaseName>(
  plan: DayPlan<Name>,
  onPhase?: (name: Name, phase: Phase) => void,
): Promise<Day<Name>> {
  const { phases, settings, isCluster, calmMs, program } = plan
  const options = { podsMax: startsOf(plan), rules: rulesWith(settings), isCluster }
  return withFleet(options, async (fleet) => {
    const events = eventsOf(fleet, plan)
    const day: Partial<Record<Name, Phase>> = {}
    await fleet.add(1, program)
    await fleet.add(PODS_MIN - 1, program)
    const firstAtFullSize = phases.find((name) => name !== 'scale-out')
    for (const name of phases) {
      const play = (event: PhaseName) => events[event]().then(() => delay(calmMs))
      if (name === firstAtFullSize) await play('scale-out')
      const phase = await playPhase(fleet, name, () => play(name), plan)
      day[name] = phase
      onPhase?.(name, phase)
    }
    return day as Day<Name>
  })
}

/** Customers use their quotas before `play`, and send checks during it. */
export async function playPhase(
  fleet: Fleet,
  name: string,
  play: () => Promise<void>,
  { settings, load }: Partial<Pick<DayPlan, 'settings' | 'load'>> = {},
): Promise<Phase> {
  const keys = await useQuotas(fleet, name, settings)
  await delay(2_000)
  const linesBefore = fleet.log.length
  const [startMs, usedBefore] = [performance.now(), fleet.usedSeconds()]
  const checks = sendChecks(fleet, play, load)
  const [experience, machineLoad] = await Promise.all([checks, machineLoadDuring(checks)])
  return {
    ...experience,
    ...machineLoad,
    seconds: (performance.now() - startMs) / 1_000,
    processorSeconds: fleet.usedSeconds() - usedBefore,
    logLines: fleet.log.length - linesBefore,
    pods: fleet.ready.length,
    podMegabytes: fleet.largestPodMegabytes(),
    ...(await readQuotas(fleet, keys)),
  }
}
