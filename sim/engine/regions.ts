import type { NodeDescription } from '../../cluster/message.ts'
import { FANOUT, GOSSIP_INTERVAL_MS } from '../../cluster/resource-limits.ts'
import type { Network } from './network/network.ts'
import { nodeName } from './seeded-values.ts'
import type { SimulationOptions } from './simulation-options.ts'

/** What a node says about itself. Without regions and capacities no node needs to know. */
export function descriptionOf(
  { regions, capacities, gossipIntervalMs = GOSSIP_INTERVAL_MS }: SimulationOptions,
  index: number,
): { readonly description?: NodeDescription } {
  if (regions === undefined && capacities === undefined) return {}
  const place = { region: regions?.names[index], capacity: capacities?.[index] ?? 1 }
  return { description: { rules: 'simulated', gossipIntervalMs, fanout: FANOUT, ...place } }
}

export function delayBetweenRegions(network: Network, { regions }: SimulationOptions): void {
  if (regions === undefined) return
  for (const [from, region] of regions.names.entries()) {
    for (const [to, other] of regions.names.entries()) {
      if (region !== other) network.setDelay(nodeName(from), nodeName(to), regions.delay)
    }
  }
}
