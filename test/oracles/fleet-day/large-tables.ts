import type { Violation } from '../../../sim/checkers/oracle.ts'
import { START_MS } from '../../../sim/engine/simulation.ts'
import { Fleet } from '../../../sim/studies/fleet/fleet.ts'
import { PLAN } from './accounts.ts'
import { API, INVARIANTS } from './day.ts'
import { DormantAccounts } from './dormant-accounts.ts'

const PODS = 10
const POD_CORES = 0.1
/** Each pod holds 24,000 of them. Sending these takes far longer than a check may wait. */
const ACCOUNTS = 80_000
/** About three times what a sound build needs, and half the time after which a check has failed. */
const P99_MS_MAX = 500
const CALM_MS = 5_000

/**
 * A pod joins, and two leave, while all have large tables and a tenth of a core. Customers must not notice
 * the hand-overs and repairs.
 */
export function playLargeTables(seed: number): readonly Violation[] {
  const fleet = new Fleet({
    seed,
    pods: PODS,
    podCores: POD_CORES,
    rule: { ...API, onPartition: 'fair' },
    otherRules: [PLAN],
    cost: 1,
    allowedPerS: 10,
    checksPerS: 40,
    keysMax: 131_072,
  })
  const accounts = new DormantAccounts(fleet.world, ACCOUNTS)
  const { failed, honestRefused, p99Ms } = fleet.measure(() => {
    fleet.add(1)
    fleet.world.runFor(CALM_MS)
    fleet.remove(fleet.ready.slice(0, 2))
  }, CALM_MS)
  const violations: Violation[] = []
  const report = (oracle: keyof typeof INVARIANTS, what: string) =>
    violations.push({
      invariant: INVARIANTS[oracle],
      oracle,
      atMs: fleet.world.nowMs - START_MS,
      what,
    })
  if (failed + honestRefused > 0 || p99Ms > P99_MS_MAX) {
    const what = `${failed} fail, ${honestRefused} are wrongly refused, and 1 % take ${Math.round(p99Ms)} ms or more`
    report('refusals', `of all checks, ${what}`)
  }
  const difference = accounts.findDifference()
  if (difference) report(difference.isLost ? 'overshoot' : 'refusals', difference.text)
  return violations
}
