import type { NodeDescription } from '../../cluster/message.ts'
import { FANOUT, GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import { isDivisible } from '../../src/core/limiter/leasing.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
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
  readonly zones?: number | undefined
  readonly capacities?: readonly number[]
  readonly gossipIntervalMs?: number
  readonly ruleChanges?: readonly unknown[]
  readonly network?: { readonly fanout?: number }
}

/**
 * The description that a node sends to its peers. It has none in a run without regions, zones,
 * capacities, changes of rules and another fanout.
 */
export function descriptionOf(
  {
    regions,
    zones,
    capacities,
    network: { fanout = FANOUT } = {},
    ruleChanges = [],
    gossipIntervalMs = GOSSIP_INTERVAL_MS,
  }: DescribedOptions,
  index: number,
): { readonly description?: NodeDescription } {
  const hasPlaces = (regions ?? zones ?? capacities) !== undefined
  if (!hasPlaces && ruleChanges.length === 0 && fanout === FANOUT) return {}
  const place = {
    region: regions?.names[index],
    capacity: capacities?.[index] ?? 1,
    ...(zones && { zone: `z${index % zones}` }),
  }
  return { description: { rules: 'simulated', gossipIntervalMs, fanout, ...place } }
}

/** Whether regions hold allotments of a key of the rule that has these limits. */
export function isDivided(
  { regions, rules }: { readonly regions?: RegionLayout; readonly rules: readonly Rule[] },
  rule: string,
  limits: readonly LimitPolicy[],
): boolean {
  const isLeased = (one: Rule) => one.name === rule && one.regions === 'lease'
  return regions !== undefined && rules.some(isLeased) && limits.every(isDivisible)
}

/** Under a rule with `regions: each`, a key is another one in each region, such as `key-1@r0`. */
const IN_REGION = '@'

export function keyInRegion(key: string, region = ''): string {
  return `${key}${IN_REGION}${region}`
}

export function keyWithoutRegion(key: string): string {
  return key.split(IN_REGION)[0] as string
}

/** The name from which nodes derive the hasher of this key. */
export function hasherNameOf(rule: string, key: string): string {
  const at = key.indexOf(IN_REGION)
  return at < 0 ? rule : `${rule} in ${key.slice(at + 1)}`
}

export function delayBetweenRegions(network: Network, regions: RegionLayout | undefined): void {
  if (regions === undefined) return
  for (const [from, region] of regions.names.entries()) {
    for (const [to, other] of regions.names.entries()) {
      if (region !== other) network.setDelay(nodeName(from), nodeName(to), regions.delay)
    }
  }
}
