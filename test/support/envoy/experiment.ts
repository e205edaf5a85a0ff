import { setTimeout as after } from 'node:timers/promises'
import { gossipDelayBound } from '../../../sim/scenarios/scenario.ts'
import { minimumOvershoot } from '../../chaos/minimum-overshoot.ts'
import type { Fault } from './faults.ts'
import type { GatewayCluster } from './gateway-cluster.ts'
import { OpenLoop, type RequestRecord } from './open-loop.ts'

/** The bounds of faults are for a limit of 100/s. This one is a fifth of it. */
const LIMIT = { rate: { count: 20, periodMs: 1_000 }, burst: 20 }
const BOUND_SCALE = 1 / 5

export const RULES = `version: 1
rules:
  - name: per-user
    match: { descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: 20/s, burst: 20 }]
    on_partition: share
`
const REQUESTS_PER_S = 150
/** Each sends one and a half times its limit. */
const BUSY_USERS = ['ann', 'bob', 'eve']
const OTHER_USERS = Array.from({ length: 60 }, (_, index) => `user-${index}`)
/** Busy users send 30 requests a second, the others one. */
const USERS = [...OTHER_USERS, ...BUSY_USERS.flatMap((user) => Array<string>(30).fill(user))]

/** A fault begins at the start of a phase. */
export const PHASE_MS = 15_000

/** The requests of one phase. */
export interface Phase {
  readonly requests: number
  /** Requests that passed without an answer of a node. */
  readonly lost: number
  /** The highest overshoot of all users, in tokens. */
  readonly overshoot: number
  readonly bound: number
}

export function startLoad({ envoy: { url } }: GatewayCluster): OpenLoop {
  return new OpenLoop({ url, users: USERS, requestsPerS: REQUESTS_PER_S })
}

/** Injects a fault into a loaded cluster. The phase lasts until the cluster has recovered. */
export async function runPhase(
  fault: Fault,
  cluster: GatewayCluster,
  node: string,
  load: OpenLoop,
): Promise<Phase> {
  await Promise.all([after(PHASE_MS), fault.inject(cluster, node).then(() => cluster.healed())])
  const log = await load.takeLog()
  // If the owner is slow for a moment, a fallback decides, as in a fault.
  const hasFallback = log.some(({ decision }) => decision?.includes('degraded'))
  return {
    requests: log.length,
    lost: log.filter(({ isDecided }) => !isDecided).length,
    overshoot: Math.max(...BUSY_USERS.map((user) => overshootOf(user, log))),
    bound: BOUND_SCALE * Math.max(fault.bound(), hasFallback ? gossipDelayBound.bound() : 0),
  }
}

function overshootOf(user: string, log: readonly RequestRecord[]): number {
  const admissions = log.filter((one) => one.user === user && one.isDecided && one.status === 200)
  return minimumOvershoot(admissions, LIMIT)
}
