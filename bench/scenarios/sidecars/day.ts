import { setTimeout as delay } from 'node:timers/promises'
import { countWrongQuotas, type Experience, RULES, sendChecks, useQuotas } from './customers.ts'
import { type Fleet, withFleet } from './fleet.ts'

/** A phase goes on for this time after its last change, so that it includes the work that follows. */
const CALM_MS = 15_000
const STEP_PODS_MAX = 4

export interface Phase extends Experience {
  readonly seconds: number
  /** Of all pods together. */
  readonly processorSeconds: number
  readonly quotas: number
  readonly wrongQuotas: number
}

export type Day = Readonly<Record<'scale-out' | 'steady' | 'deployment', Phase>>

/**
 * A fleet grows from three pods to its size, runs, and is replaced by a deployment. A quarter of the pods
 * change at a time, and at most four.
 *
 * @throws StartError
 */
export function playDay(pods: number, isCluster: boolean, calmMs = CALM_MS): Promise<Day> {
  const step = Math.min(STEP_PODS_MAX, Math.ceil(pods / 4))
  return withFleet({ podsMax: 2 * pods, rules: RULES, isCluster }, async (fleet) => {
    await fleet.add(1)
    await fleet.add(2)
    const scaleOut = await playPhase(fleet, 'scale-out', async () => {
      await fleet.growTo(pods, step)
      await delay(calmMs)
    })
    await delay(calmMs)
    const steady = await playPhase(fleet, 'steady', () => delay(calmMs + 5_000))
    const deployment = await playPhase(fleet, 'deployment', async () => {
      await fleet.deploy(step)
      await delay(calmMs)
    })
    return { 'scale-out': scaleOut, steady, deployment }
  })
}

/** Customers use their quotas before `play`, and send checks during it. */
export async function playPhase(
  fleet: Fleet,
  name: string,
  play: () => Promise<void>,
): Promise<Phase> {
  const keys = await useQuotas(fleet, name)
  await delay(2_000)
  const [startMs, usedBefore] = [performance.now(), fleet.usedSeconds()]
  const experience = await sendChecks(fleet, play)
  return {
    ...experience,
    seconds: (performance.now() - startMs) / 1_000,
    processorSeconds: fleet.usedSeconds() - usedBefore,
    quotas: keys.length,
    wrongQuotas: await countWrongQuotas(fleet, keys),
  }
}
