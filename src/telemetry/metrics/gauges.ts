import type { Gauge } from 'prom-client'
import type { MemberState } from '../../../cluster/message.ts'
import type { MetricRegistry } from './metric-registry.ts'
import type { MetricName } from './metric-texts.ts'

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
  partitionWeight(): number
  /** See `LostCopies`. */
  hasLostCopies(): boolean
  /** See `Refusals`. */
  isRefused(): boolean
  /** How far the node's time is behind the wall clock. */
  clockErrorMs(): number
  /** Clock offsets of linked peers, by name. */
  clockOffsetsMs(): ReadonlyMap<string, number>
  /** The members in the ring. */
  members(): readonly MemberVersion[]
  /** The allotments that this node holds, and the keys of which it has issued allotments. */
  allotments(): { readonly held: number; readonly keys: number }
}

type ReadGauge = (gauge: Gauge, source: GaugeSource) => void

/** Registers gauges that `source` fills when they are collected. */
export function registerGauges(registry: MetricRegistry, source: GaugeSource): void {
  const add = (name: MetricName, labelNames: string[], read: ReadGauge) => {
    registry.collectGauge(name, labelNames, (gauge) => read(gauge, source))
  }
  add('rate_limiter_keys', [], (keys, values) => keys.set(values.keyCount()))
  add('rate_limiter_used_ratio', ['rule'], (ratios, values) => {
    for (const [rule, ratio] of values.usedRatios()) ratios.set({ rule }, ratio)
  })
  add('rate_limiter_peers', ['state'], (peers, values) => {
    for (const [state, count] of values.peersByState()) peers.set({ state }, count)
  })
  add('rate_limiter_partition_weight', [], (weight, values) => weight.set(values.partitionWeight()))
  add('rate_limiter_copies_lost', [], (lost, values) => lost.set(Number(values.hasLostCopies())))
  add('rate_limiter_refused', [], (refused, values) => refused.set(Number(values.isRefused())))
  const labels = ['node', 'release', 'protocol']
  add('rate_limiter_member_info', labels, (info, values) => {
    for (const { name, release, protocolVersion } of values.members()) {
      info.set({ node: name, release: release ?? '', protocol: protocolVersion ?? '' }, 1)
    }
  })
  add('rate_limiter_member_region_info', ['node', 'region'], (info, values) => {
    for (const { name, region } of values.members()) {
      if (region !== undefined) info.set({ node: name, region }, 1)
    }
  })
  add('rate_limiter_held_parts', [], (allotments, values) =>
    allotments.set(values.allotments().held),
  )
  add('rate_limiter_divided_keys', [], (keys, values) => keys.set(values.allotments().keys))
  add('rate_limiter_clock_error_seconds', [], (seconds, values) =>
    seconds.set(values.clockErrorMs() / 1_000),
  )
  add('rate_limiter_clock_offset_seconds', ['peer'], (offset, values) => {
    for (const [peer, ms] of values.clockOffsetsMs()) offset.set({ peer }, ms / 1_000)
  })
}
