import { Gauge, type Registry } from 'prom-client'
import type { MemberState } from '../../cluster/message.ts'
import type { PartitionWeights } from '../../cluster/partition/partition-policy.ts'

interface MemberVersion {
  readonly name: string
  readonly release?: string | null
  readonly protocolVersion?: number | null
  readonly region?: string
}

/** Values that are read when the metrics are collected. */
export interface GaugeSource {
  /** Number of keys in the tables of this node. */
  keyCount(): number
  /** By rule: the highest share of its limit that a key has in use, of a sample. */
  usedRatios(): ReadonlyMap<string, number>
  /** Number of other members by state. Must contain every state that is shown, also with 0. */
  peersByState(): ReadonlyMap<MemberState, number>
  /** 1 while all live members are reachable. */
  partitionWeight(weights: PartitionWeights): number
  /** How far the node's time is behind the wall clock. */
  clockErrorMs(): number
  /** Clock offsets of linked peers, by name. */
  clockOffsetsMs(): ReadonlyMap<string, number>
  /** The members in the ring. */
  members(): readonly MemberVersion[]
  /** The parts that this node holds, and the keys of which it has granted parts. */
  parts(): { readonly held: number; readonly keys: number }
  /** Whether the member with this name is in another region. Absent if this node has no region. */
  readonly isRemote?: ((name: string) => boolean) | undefined
}

type ReadGauge = (gauge: Gauge, source: GaugeSource) => void

/** Registers gauges that `source` fills when they are collected. */
export function registerGauges(source: () => GaugeSource | undefined, registers: Registry[]): void {
  const add = (name: string, help: string, labelNames: string[], read: ReadGauge) => {
    const gauge: Gauge = new Gauge({
      ...{ name, help, labelNames, registers },
      collect: () => {
        gauge.reset()
        const values = source()
        if (values !== undefined) read(gauge, values)
      },
    })
  }
  add('rate_limiter_keys', 'Number of keys in the tables.', [], (keys, values) =>
    keys.set(values.keyCount()),
  )
  const used = 'The highest share of its limit that a key has in use, of a sample of keys.'
  add('rate_limiter_used_ratio', used, ['rule'], (ratios, values) => {
    for (const [rule, ratio] of values.usedRatios()) ratios.set({ rule }, ratio)
  })
  add('rate_limiter_peers', 'Number of other members by state.', ['state'], (peers, values) => {
    for (const [state, count] of values.peersByState()) peers.set({ state }, count)
  })
  const share = 'Share of the limits that this node may use, by number of members.'
  add('rate_limiter_partition_weight', share, [], (weight, values) =>
    weight.set(values.partitionWeight('nodes')),
  )
  const demandShare = 'Share of the limits that this node may use, by demand.'
  add('rate_limiter_partition_demand_weight', demandShare, [], (weight, values) =>
    weight.set(values.partitionWeight('demand')),
  )
  const releases = 'The release and the protocol version of each node in the ring; always 1.'
  const labels = ['node', 'release', 'protocol']
  add('rate_limiter_member_info', releases, labels, (info, values) => {
    for (const { name, release, protocolVersion } of values.members()) {
      info.set({ node: name, release: release ?? '', protocol: protocolVersion ?? '' }, 1)
    }
  })
  const regions = 'The region of each node in the ring that has one; always 1.'
  add('rate_limiter_member_region_info', regions, ['node', 'region'], (info, values) => {
    for (const { name, region } of values.members()) {
      if (region !== undefined) info.set({ node: name, region }, 1)
    }
  })
  add('rate_limiter_held_parts', 'Number of parts that this node holds.', [], (parts, values) =>
    parts.set(values.parts().held),
  )
  const divided = 'Number of keys of which this node has granted parts.'
  add('rate_limiter_divided_keys', divided, [], (keys, values) => keys.set(values.parts().keys))
  const error = "How far this node's time is behind its wall clock; negative if it is ahead."
  add('rate_limiter_clock_error_seconds', error, [], (seconds, values) =>
    seconds.set(values.clockErrorMs() / 1_000),
  )
  const ahead = 'Offset of the clock of a peer; positive if it is ahead.'
  add('rate_limiter_clock_offset_seconds', ahead, ['peer'], (offset, values) => {
    for (const [peer, ms] of values.clockOffsetsMs()) offset.set({ peer }, ms / 1_000)
  })
}
