import { ALGORITHM_SCENARIOS } from './algorithms.ts'
import { CLOCK_SCENARIOS } from './clocks.ts'
import { CLUSTER_RESTART_SCENARIOS } from './cluster-restarts.ts'
import { CUT_OFF_CLIENT_SCENARIOS } from './cut-off-clients.ts'
import { GOSSIP_FAULT_SCENARIOS } from './gossip-faults.ts'
import { HEALTHY_SCENARIOS } from './healthy.ts'
import { HOSTILE_SCENARIOS } from './hostile.ts'
import { INDIVIDUAL_LIMIT_SCENARIOS } from './individual-limits.ts'
import { JOIN_AND_LEAVE_SCENARIOS } from './joins-and-leaves.ts'
import { LARGE_CLUSTER_SCENARIOS } from './large-clusters.ts'
import { LEASE_SCENARIOS } from './leases.ts'
import { MODIFIER_SCENARIOS } from './modifiers.ts'
import { OWNER_FAILURE_SCENARIOS } from './owner-failure.ts'
import { QUOTA_SCENARIOS } from './quotas.ts'
import { REGION_SCENARIOS } from './regions.ts'
import { ROLLOUT_SCENARIOS } from './rollouts.ts'
import type { Scenario } from './scenario.ts'
import { SPLIT_SCENARIOS } from './splits.ts'

/** All scenarios, in the order of the table in test/sim/bounds/README.md. */
export const SCENARIOS: readonly Scenario[] = [
  ...HEALTHY_SCENARIOS,
  ...OWNER_FAILURE_SCENARIOS,
  ...CLUSTER_RESTART_SCENARIOS,
  ...SPLIT_SCENARIOS,
  ...CUT_OFF_CLIENT_SCENARIOS,
  ...CLOCK_SCENARIOS,
  ...JOIN_AND_LEAVE_SCENARIOS,
  ...HOSTILE_SCENARIOS,
  ...GOSSIP_FAULT_SCENARIOS,
  ...ALGORITHM_SCENARIOS,
  ...LEASE_SCENARIOS,
  ...REGION_SCENARIOS,
  ...QUOTA_SCENARIOS,
  ...INDIVIDUAL_LIMIT_SCENARIOS,
  ...ROLLOUT_SCENARIOS,
  ...MODIFIER_SCENARIOS,
  ...LARGE_CLUSTER_SCENARIOS,
]

export function findScenario(name: string): Scenario {
  const scenario = SCENARIOS.find((one) => one.name === name)
  if (scenario === undefined) throw new Error(`there is no scenario ${name}`)
  return scenario
}
