import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RULES } from '../../../bench/scenarios/sidecars/customers.ts'
import { ordinaryDay, playDay, playPhase } from '../../../bench/scenarios/sidecars/day.ts'
import { withFleet } from '../../../bench/scenarios/sidecars/fleet.ts'
import { missingNetworkTools } from '../../chaos/network-links.ts'

// The benchmarks `sidecars-12` to `sidecars-48` measure how many checks fail, are inexact or are refused.
// That depends on the machine. In virtual time, `test/oracles/fleet-day` demands that none fails or is refused.

test('12 sidecars start, run and are replaced, and no quota is lost', async ({ skip }) => {
  const missing = missingNetworkTools()
  skip(missing !== undefined, missing)
  const day = await playDay({ ...ordinaryDay(12), calmMs: 2_000 })
  for (const [name, phase] of Object.entries(day)) {
    expect(phase, name).toMatchObject({ wrongQuotas: 0 })
    // Only answered checks can show a wrong quota.
    expect(phase.quotas, name).toBeGreaterThan(0)
    expect(phase.failedPercent + phase.inexactPercent, name).toBeLessThan(100)
  }
}, 300_000)

test('a zone is lost, the fleet shrinks, and a pod is killed: no count is lost, and no ghost stays', async ({
  skip,
}) => {
  const missing = missingNetworkTools()
  skip(missing !== undefined, missing)
  await withFleet({ podsMax: 12, rules: RULES, isCluster: true }, async (fleet) => {
    await fleet.growTo(12, 3)
    const answer = () => fleet.check('api', 'probe', 0)
    const lost = fleet.ready.filter(({ zone }) => zone === 'zone-0')
    const phase = await playPhase(fleet, 'evening', async () => {
      await fleet.fail(lost, 'lost')
      await delay(12_000)
      await fleet.remove(fleet.ready.slice(3))
      await delay(3_000)
      await expect.poll(answer).toMatchObject({ consistency: 'partitioned', weight: 1 })
      fleet.unlist(lost)
      await expect.poll(answer).toMatchObject({ consistency: 'exact' })
    })
    expect(phase.wrongQuotas).toBe(0)
    await fleet.fail(fleet.ready.slice(2), 'killed')
    await delay(1_000)
    await expect.poll(answer).toMatchObject({ consistency: 'exact' })
  })
}, 300_000)
