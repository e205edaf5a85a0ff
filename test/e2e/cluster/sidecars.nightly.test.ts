import { expect, test } from 'vitest'
import { playDay } from '../../../bench/scenarios/sidecars/day.ts'
import { missingNetworkTools } from '../../chaos/network-links.ts'

// The benchmarks `sidecars-12` to `sidecars-48` have the processor time and larger fleets.

test('12 sidecars start, run and are replaced, and customers hardly notice', async ({ skip }) => {
  const missing = missingNetworkTools()
  skip(missing !== undefined, missing)
  const day = await playDay(12, true, 2_000)
  for (const [name, phase] of Object.entries(day)) {
    expect(phase, name).toMatchObject({ wrongQuotas: 0 })
    expect(phase.quotas, name).toBeGreaterThan(190)
    expect(phase.failedPercent, name).toBeLessThan(1)
    expect(phase.inexactPercent, name).toBeLessThan(3)
  }
}, 300_000)
