import { setTimeout as delay } from 'node:timers/promises'
import { countWrongQuotas, type Experience, RULES, sendChecks, useQuotas } from './customers.ts'
import { Fleet } from './fleet.ts'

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
export async function playDay(pods: number, isCluster: boolean, calmMs = CALM_MS): Promise<Day> {
  const fleet = new Fleet({ podsMax: 2 * pods, rules: RULES, isCluster })
  const step = Math.min(STEP_PODS_MAX, Math.ceil(pods / 4))
  try {
    await fleet.add(1)
    await fleet.add(2)
    const scaleOut = await playPhase(fleet, 'scale-out', async () => {
      while (fleet.ready.length < pods) await fleet.add(Math.min(step, pods - fleet.ready.length))
      await delay(calmMs)
    })
    await delay(calmMs)
    const steady = await playPhase(fleet, 'steady', () => delay(calmMs + 5_000))
    const deployment = await playPhase(fleet, 'deployment', async () => {
      const old = [...fleet.ready]
      while (old.length > 0) {
        const replaced = old.splice(0, step)
        await fleet.add(replaced.length)
        await fleet.remove(replaced)
      }
      await delay(calmMs)
    })
    return { 'scale-out': scaleOut, steady, deployment }
  } finally {
    await fleet.stop()
  }
}

async function playPhase(fleet: Fleet, name: string, play: () => Promise<void>): Promise<Phase> {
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
