import type { Architecture } from '../architecture.ts'
import { KeyBuckets } from './bucket.ts'
import {
  type ArchitectureModel,
  type HostIndex,
  type ModelNetwork,
  runModel,
} from './model-network.ts'

/**
 * Three levels: edge, region, global. Every server decides immediately by its own view, and
 * regularly reports its admissions to its region. Regions report to the top in the same way. Each
 * reply contains the level of the receiver, which knows more. Uber's global rate limiter has these
 * three levels. Databricks' clients report every 100 ms, and Gubernator's GLOBAL mode has two
 * levels at 100 ms. Any excess is detected and paid back later, so the rate is correct over a
 * longer time but not within a few intervals.
 *
 * Simplification: reports and replies contain exact running totals, so a lost report only causes a
 * delay. Uber's servers get a share of checks to drop instead of a level. There is one region on
 * each side of the split.
 */
export const hierarchical: Architecture = {
  name: 'hierarchical',
  description:
    'servers decide immediately and report to a region, regions report to the top (Uber, Databricks)',
  splitBehaviour: 'each region applies the whole limit',
  run: (input) => runModel(input, hierarchyModel),
}

/** As in Gubernator's GLOBAL mode and in Databricks' reports. */
const REPORT_INTERVAL_MS = 100

function hierarchyModel(world: ModelNetwork): ArchitectureModel {
  const top = new Tier(world, world.addHost(0))
  const regions = ([0, 1] as const).map((side) => new Tier(world, world.addHost(side)))
  const edges = world.servers.map((node) => new Tier(world, node))
  for (const region of regions) world.scheduleEvery(REPORT_INTERVAL_MS, () => region.report(top))
  for (const edge of edges) {
    const region = regions[world.sideOf(edge.place)] ?? top
    world.scheduleEvery(REPORT_INTERVAL_MS, () => edge.report(region))
  }
  return {
    criticalHost: top.place,
    check(arrival, answer) {
      const allowed = edges[arrival.node]?.take(arrival.key, arrival.cost) === true
      answer(world.decide(arrival, allowed))
    },
  }
}

/** Tokens by key since the start. */
type KeyTotals = ReadonlyMap<string, number>

/**
 * One host of the hierarchy: its view of the levels, and the admissions of itself and the hosts
 * below it.
 */
class Tier {
  readonly place: HostIndex
  readonly #world: ModelNetwork
  readonly #buckets = new KeyBuckets()
  readonly #totals = new Map<string, number>()
  /** The last totals that each host below reported. */
  readonly #reported = new Map<HostIndex, KeyTotals>()

  constructor(world: ModelNetwork, place: HostIndex) {
    this.#world = world
    this.place = place
  }

  take(key: string, cost: number): boolean {
    const allowed = this.#buckets.of(key).take(cost, this.#world.nowMs)
    if (allowed) this.#addToTotal(key, cost)
    return allowed
  }

  /** Reports the totals to the host above and applies the levels in its reply. */
  report(parent: Tier): void {
    const totals = new Map(this.#totals)
    this.#world.send(this.place, parent.place, () => {
      parent.#onReport(this.place, totals)
      const levels = parent.#buckets.levelsAt(this.#world.nowMs)
      this.#world.send(parent.place, this.place, () => this.#applyLevels(levels, totals))
    })
  }

  #onReport(from: HostIndex, totals: KeyTotals): void {
    const previous = this.#reported.get(from)
    this.#reported.set(from, totals)
    for (const [key, total] of totals) {
      const increase = total - (previous?.get(key) ?? 0)
      if (increase === 0) continue
      this.#buckets.of(key).charge(increase, this.#world.nowMs)
      this.#addToTotal(key, increase)
    }
  }

  /** The level from above contains the reported totals. Later admissions are added. */
  #applyLevels(levels: ReadonlyMap<string, number>, reported: KeyTotals): void {
    for (const [key, level] of levels) {
      const unreported = (this.#totals.get(key) ?? 0) - (reported.get(key) ?? 0)
      this.#buckets.of(key).setLevel(level + unreported, this.#world.nowMs)
    }
  }

  #addToTotal(key: string, tokens: number): void {
    this.#totals.set(key, (this.#totals.get(key) ?? 0) + tokens)
  }
}
