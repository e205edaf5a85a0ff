import { bursts, hotKey, noOvershoot, R, SAFETY_MS, type Scenario, steady } from './scenario.ts'

/** A steady demand at a multiple of the rate. */
function steadyDemand(name: string, times: number): Scenario {
  return {
    ...noOvershoot,
    name,
    description: `no fault, a steady demand of ${times} × R`,
    experiment: hotKey(() => ({ workload: [steady(times * R, 0, SAFETY_MS)] })),
  }
}

/** No node fails, so one decider with one exact bucket decides. */
export const HEALTHY_SCENARIOS: readonly Scenario[] = [
  steadyDemand('steady-half', 0.5),
  steadyDemand('steady-full', 1),
  steadyDemand('steady-tenfold', 10),
  {
    ...noOvershoot,
    name: 'flood-after-idle',
    description: 'an idle key, then 1,000 × R at every node at once',
    experiment: hotKey(() => ({ safetyMs: 3_000, workload: [bursts(100, 1, 2_000, 2_500)] })),
  },
  {
    ...noOvershoot,
    name: 'lossy-gossip',
    description: '30 % of gossip frames are lost, 50 % arrive twice, and 30 % arrive late',
    experiment: hotKey(() => ({
      network: {
        gossipLoss: 0.3,
        gossipDuplicates: 0.5,
        gossipLate: { share: 0.3, delay: { minMs: 100, maxMs: 1_500 } },
      },
    })),
  },
]
