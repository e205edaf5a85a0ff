import type { NodeDescription } from '../../cluster/message.ts'
import { FANOUT, GOSSIP_INTERVAL_MS } from '../../cluster/resource-limits.ts'
import type { Network } from './network/network.ts'
import type { Delay } from './network/network-path.ts'
import { nodeName } from './seeded-values.ts'

export interface RegionLayout {
  /** By node. */
  readonly names: readonly string[]
  /** The latency of paths between regions. */
  readonly delay: Delay
}

/** The options of a simulation that a node describes to its peers. */
interface DescribedOptions {
  readonly regions?: RegionLayout
  readonly capacities?: readonly number[]
  readonly gossipIntervalMs?: number
}

/**
 * The description that a node sends to its peers. It has none in a run without regions and
 * capacities.
 */
export function descriptionOf(
  { regions, capacities, gossipIntervalMs = GOSSIP_INTERVAL_MS }: DescribedOptions,
  index: number,
): { readonly description?: NodeDescription } {
  if (regions === undefined && capacities === undefined) return {}
  const place = { region: regions?.names[index], capacity: capacities?.[index] ?? 1 }
  return { description: { rules: 'simulated', gossipIntervalMs, fanout: FANOUT, ...place } }
}

export function delayBetweenRegions(network: Network, regions: RegionLayout | undefined): void {
  if (regions === undefined) return
  for (const [from, region] of regions.names.entries()) {
    for (const [to, other] of regions.names.entries()) {
      if (region !== other) network.setDelay(nodeName(from), nodeName(to), regions.delay)
    }
  }
}
