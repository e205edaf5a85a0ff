import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { QUOTA, RULES, useQuotas } from '../../../bench/scenarios/sidecars/customers.ts'
import { playPhase } from '../../../bench/scenarios/sidecars/day.ts'
import { type Fleet, withFleet } from '../../../bench/scenarios/sidecars/fleet.ts'
import { missingNetworkTools } from '../../chaos/network-links.ts'
import { within } from '../../support/processes/real-node.ts'
import { complaintsOf, DEADLINE_MS } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

// With twelve nodes, only three hold each key. No pod has a disk, so counts last only if the two
// releases hand them over to each other.

const PODS = 12

/** Until `during` ends, new customers use up their monthly quota. Returns those that were admitted. */
async function useUpQuotas(fleet: Fleet, prefix: string, during: Promise<void>): Promise<string[]> {
  const keys: string[] = []
  const isOver = during.then(() => true)
  for (let index = 0; !(await Promise.race([isOver, delay(100, false)])); index++) {
    const key = `${prefix}-${index}`
    if ((await fleet.check('plan', key, QUOTA.used + QUOTA.left))?.allowed) keys.push(key)
  }
  return keys
}

/** The keys that have another number of tokens left. A check that fails is repeated. */
async function findWrong(fleet: Fleet, keys: readonly string[], left: number): Promise<string[]> {
  const wrong: string[] = []
  for (const key of keys) {
    const { remaining } = await within(DEADLINE_MS, () => fleet.check('plan', key, 0))
    if (remaining !== left) wrong.push(`${key}: ${remaining}`)
  }
  return wrong
}

test('12 sidecars keep their counts in an upgrade and a rollback under load', async ({ skip }) => {
  const missing = missingNetworkTools() ?? releaseMissing()
  skip(missing !== undefined, missing)
  const previous = releasedCommand()
  await withFleet({ podsMax: 3 * PODS, rules: RULES, isCluster: true }, async (fleet) => {
    await fleet.growTo(PODS, 1, previous)
    await delay(5_000)
    const unused = await useQuotas(fleet, 'never read in between')
    const usedUp: string[] = []
    for (const [name, program] of [['upgrade'], ['rollback', previous]] as const) {
      const phase = await playPhase(fleet, name, async () => {
        usedUp.push(...(await useUpQuotas(fleet, `during ${name}`, fleet.deploy(1, program))))
      })
      process.stdout.write(`${name}: ${JSON.stringify(phase)}\n`)
      expect.soft(phase.quotas, name).toBeGreaterThan(190)
      expect.soft(phase.wrongQuotas, name).toBe(0)
      expect.soft(phase.failedPercent, name).toBeLessThan(1)
    }
    const wrong = [
      ...(await findWrong(fleet, unused, QUOTA.left)),
      ...(await findWrong(fleet, usedUp, 0)),
    ]
    process.stdout.write(
      `${unused.length} quotas used before and ${usedUp.length} meanwhile: ${wrong.length} wrong\n`,
    )
    expect(Math.min(unused.length, usedUp.length)).toBeGreaterThan(100)
    expect(wrong).toEqual([])
    expect(complaintsOf([fleet])).toEqual([])
  })
}, 900_000)
