import { heartbeatFanout } from '../../cluster/gossip/heartbeat-targets.ts'
import { SMALL_CLUSTER_MEMBERS_MAX } from '../../cluster/membership/cluster-mode.ts'
import { FANOUT, GOSSIP_INTERVAL_MS, heartbeatTimeoutMs } from '../../cluster/timing.ts'

// What the size of a cluster means for the formulas and sentences of studies.

export interface GossipSettings {
  readonly nodes: number
  readonly gossipIntervalMs?: number
  readonly fanout?: number
}

export function isLarge(nodes: number): boolean {
  return nodes > SMALL_CLUSTER_MEMBERS_MAX
}

/** The peers that get the counts of a busy node in each round. */
export function peersPerRound({ nodes, fanout = FANOUT }: GossipSettings): number {
  return isLarge(nodes) ? Math.max(fanout, heartbeatFanout(nodes)) : nodes - 1
}

/** The time in which each peer has one turn. */
export function passMs(settings: GossipSettings): number {
  const { nodes, gossipIntervalMs = GOSSIP_INTERVAL_MS } = settings
  return ((nodes - 1) / peersPerRound(settings)) * gossipIntervalMs
}

/** Seconds until a fallback considers a silent peer gone. */
export function silentS(nodes: number): number {
  return heartbeatTimeoutMs(GOSSIP_INTERVAL_MS, isLarge(nodes)) / 1_000
}
