import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { targetOf } from '../../../src/control/managed/limit-entry.ts'
import type { MemoryCluster } from '../../support/in-process/memory-cluster.ts'
import type { Action, Delivery } from './oracle.ts'
import { ALGORITHMS, type Algorithm, type Arrival, RESTARTS, type Sequence } from './sequence.ts'
import type { OwnLimit, Settings } from './settings.ts'

const OPTIONS = { author: '' }
/** Until all nodes have a limit that was set at run time. */
const SPREAD_MS = 20
/** No action takes longer on average. */
const ACTION_MS_MAX = 700
const RESTART_MS_MAX = 4_000

/** Writes rules files, and brings changes to the nodes. */
export class Operator {
  readonly #algorithm: Algorithm
  readonly #hasBillingDay: boolean
  readonly #expiriesMs = new Map<number, number>()
  /** The actions that are not finished. */
  #rest: readonly Action[]

  constructor({ algorithm, hasBillingDay }: Sequence, script: readonly Action[]) {
    this.#algorithm = algorithm
    this.#hasBillingDay = hasBillingDay
    this.#rest = script
  }

  rulesOf({ tiers, isMissing, file }: Settings): object {
    const [free, pro] = [file.ofTiers.free, file.ofTiers.pro].map((limit) =>
      this.#limits(limit as number),
    )
    const rule = {
      name: isMissing ? 'renamed' : 'main',
      ...(this.#hasBillingDay && { billing_day: '{descriptor.since}' }),
      ...(tiers === 'none' ? free : { tier: '{descriptor.plan}', tier_default: 'free' }),
      ...(tiers !== 'none' && { tiers_count: tiers }),
    }
    const overrides = [...file.ofKeys].map(([key, own]) => this.#override(key, own))
    return {
      version: 1,
      ...(tiers !== 'none' && { tiers: { free, pro } }),
      rules: [rule],
      overrides: isMissing ? [] : overrides,
    }
  }

  async deliver(cluster: MemoryCluster, delivery: Delivery): Promise<void> {
    const { arrival, node, settings } = delivery
    this.#rest = this.#rest.slice(this.#rest.indexOf(delivery))
    if (arrival === 'run-time') return this.#set(cluster, delivery)
    return deliverFile(cluster, this.rulesOf(settings), arrival, node)
  }

  async expire(cluster: MemoryCluster, expiry: number): Promise<void> {
    const waitMs = (this.#expiriesMs.get(expiry) ?? Date.now()) - Date.now()
    if (waitMs < 0) throw new Error('the steps before an expiry took longer than planned')
    await cluster.pause(waitMs + 1)
  }

  async #set(cluster: MemoryCluster, { edit, node, settings }: Delivery): Promise<void> {
    if (edit === undefined || 'tiers' in edit) return
    const { limits } = cluster.node(node).control
    const editor = new LimitEditor(limits)
    const ofAll =
      'tier' in edit && settings.tiers !== 'none' ? { tier: edit.tier } : { rule: 'main' }
    const target = 'key' in edit ? { rule: 'main', key: edit.key } : ofAll
    const expiry = 'key' in edit && edit.expires ? settings.expiries : undefined
    const result = await cluster.until(
      edit.limit === undefined
        ? editor.remove(limits.idOf(targetOf({ ...target, limits: 'unlimited' })), OPTIONS)
        : editor.set({ ...target, ...this.#limits(edit.limit, expiry) }, OPTIONS),
    )
    if (result.type === 'refused') throw new Error(result.detail)
    await cluster.pause(SPREAD_MS)
  }

  #override(key: string, { limit, expiry }: OwnLimit): object {
    return { rule: 'main', key, ...this.#limits(limit, expiry) }
  }

  #limits(count: number, expiry?: number) {
    const limits = [ALGORITHMS[this.#algorithm](count)]
    if (expiry === undefined) return { limits }
    if (!this.#expiriesMs.has(expiry)) this.#expiriesMs.set(expiry, this.#nextExpiryMs())
    return { limits, expires: new Date(this.#expiriesMs.get(expiry) as number).toISOString() }
  }

  /** A time after all actions that come before the next `expire`. */
  #nextExpiryMs(): number {
    let atMs = Date.now() + ACTION_MS_MAX
    for (const next of this.#rest) {
      if (next.action === 'expire') break
      const isRestart = next.action === 'deliver' && RESTARTS.includes(next.arrival)
      atMs += isRestart ? RESTART_MS_MAX : ACTION_MS_MAX
    }
    return atMs
  }
}

async function deliverFile(cluster: MemoryCluster, rules: object, arrival: Arrival, node: number) {
  if (arrival === 'at-once') return cluster.reload(rules)
  if (arrival === 'node-by-node') return cluster.reload(rules, [node])
  await cluster.reload(rules, [])
  if (arrival === 'disk') return cluster.restartAll()
  if (arrival === 'replace') return cluster.replace(node)
  return cluster.roll(node, { keepsDisk: arrival === 'rolling-with-disk' })
}

/** A single node has no peer that could keep its counts, so it rolls with its disk. */
export async function deliverToAll(cluster: MemoryCluster, rules: object, arrival: Arrival) {
  const { length } = cluster.nodes
  const way = arrival === 'rolling' && length === 1 ? 'rolling-with-disk' : arrival
  const turns = arrival === 'at-once' || arrival === 'disk' ? 1 : length
  for (let node = 0; node < turns; node++) await deliverFile(cluster, rules, way, node)
}
