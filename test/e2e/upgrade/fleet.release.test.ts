import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { countWrongQuotas, RULES, useQuotas } from '../../../bench/scenarios/sidecars/customers.ts'
import { playPhase } from '../../../bench/scenarios/sidecars/day.ts'
import { withFleet } from '../../../bench/scenarios/sidecars/fleet.ts'
import { missingNetworkTools } from '../../chaos/network-links.ts'
import { complaintsOf } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

// Twelve nodes of 0.4.0 hold every key and expect every heartbeat, and those of this build do not.
// One pod is replaced at a time, because more would overload the nodes of 0.4.0 on two cores.

const PODS = 12

test('12 sidecars keep their counts in an upgrade and a rollback under load', async ({ skip }) => {
  const missing = missingNetworkTools() ?? releaseMissing()
  skip(missing !== undefined, missing)
  const previous = releasedCommand()
  await withFleet({ podsMax: 3 * PODS, rules: RULES, isCluster: true }, async (fleet) => {
    await fleet.growTo(PODS, 1, previous)
    await delay(5_000)
    const unused = await useQuotas(fleet, 'never read in between')
    for (const [name, program] of [['upgrade'], ['rollback', previous]] as const) {
      const phase = await playPhase(fleet, name, () => fleet.deploy(1, program))
      process.stdout.write(`${name}: ${JSON.stringify(phase)}\n`)
      expect.soft(phase.quotas, name).toBeGreaterThan(190)
      expect.soft(phase.wrongQuotas, name).toBe(0)
      expect.soft(phase.failedPercent, name).toBeLessThan(1)
    }
    expect(await countWrongQuotas(fleet, unused)).toBe(0)
    expect(complaintsOf([fleet])).toEqual([])
  })
}, 900_000)
