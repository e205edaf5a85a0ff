import { setTimeout as delay } from 'node:timers/promises'
import { numberText } from '../../results/row.ts'
import { RULES, sendChecks } from './customers.ts'
import { type Fleet, withFleet } from './fleet.ts'

const KEYS = 200_000
const BATCH = 100

/** Resolves to what each key has left. */
async function checkAll(fleet: Fleet, cost: number): Promise<number[]> {
  const left: number[] = []
  while (left.length < KEYS) {
    const checks = Array.from({ length: BATCH }, (_, at) => ({
      rule: 'plan',
      key: `customer-${left.length + at}`,
      cost,
    }))
    left.push(...(await fleet.checkBatch(checks)).map(({ remaining }) => remaining))
  }
  return left
}

/** 22 of 24 pods get SIGTERM at once. Resolves to the number of keys whose use is lost, and a note. */
export function scaleIn(): Promise<readonly [lost: number, note: string]> {
  return withFleet({ rules: RULES, isCluster: true, podsMax: 24 }, async (fleet) => {
    await fleet.growTo(24, 4)
    await checkAll(fleet, 1)
    await delay(3_000)
    const startMs = performance.now()
    const { failedPercent } = await sendChecks(fleet, () => fleet.remove(fleet.ready.slice(2)))
    const seconds = numberText((performance.now() - startMs) / 1_000)
    const left = await checkAll(fleet, 0)
    const twice = left.filter((tokens) => tokens < 99).length
    const note = `the pods have ended after ${seconds} s; ${numberText(failedPercent)} % of checks failed; ${twice} keys counted twice`
    return [left.filter((tokens) => !(tokens <= 99)).length, note]
  })
}
