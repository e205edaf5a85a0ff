import { mixedStream } from '../../../sim/engine/seeded-values.ts'
import type { FleetOptions } from '../../../sim/studies/fleet/fleet.ts'
import { SIDECAR_GRACE_PERIOD_MS } from '../../../sim/swarm/draw-scarcity.ts'
import { pick } from '../../../sim/swarm/random-choice.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'

/** With 0.1 cores, the broadcasts of a small cluster leave so little time that a single join can fail a check. */
const POD_CORES: readonly number[] = [0.15, 0.2, 0.3]
const DORMANT_ACCOUNTS: readonly number[] = [1_000, 2_000, 4_000]
/** What a new pod costs each other one: its link, broadcasts and frames. */
const JOIN_MS = 36
/** New pods start one by one, so that they need this share of each limit. The rest is for checks. */
const JOINS_SHARE = 1 / 2
/** However far a fleet scales in, its limits add up to this. With less, the checks alone overload it. */
const FLEET_CORES_MIN = 0.3

/** Work takes time, and a pod is killed 2 s after its SIGTERM. */
export interface Scarcity {
  /** The CPU limit of each pod. */
  readonly podCores: number
  readonly dormantAccounts: number
}

/** A third of the seeds have it, with and without `overshoot`. */
export function drawScarcity(seed: number): Scarcity | undefined {
  return Math.floor(seed / 3) % 3 === 0 ? scarcityOf(seed) : undefined
}

export function scarcityOf(seed: number): Scarcity {
  const random = mixedStream(seed, 'scarcity')
  return { podCores: pick(POD_CORES, random), dormantAccounts: pick(DORMANT_ACCOUNTS, random) }
}

export function podsMinOf({ podCores }: Scarcity): number {
  return Math.ceil(FLEET_CORES_MIN / podCores)
}

/** `rule`: that of the customers. */
export function scarceFleetOptions({ podCores }: Scarcity, rule: Rule) {
  return {
    podCores,
    gracePeriodMs: SIDECAR_GRACE_PERIOD_MS,
    startIntervalMs: JOIN_MS / (JOINS_SHARE * podCores),
    keysMax: 65_536,
    // Owners can be late. Only under this policy does a fallback refuse no honest customer.
    rule: { ...rule, onPartition: 'fair' },
  } satisfies Partial<FleetOptions>
}
