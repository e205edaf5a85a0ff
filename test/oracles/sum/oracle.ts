import type { Arrival, Change, Edit, Mistake, Request, Sequence, Step } from './sequence.ts'
import { type Asker, edited, firstSettings, isMoved, limitOf, type Settings } from './settings.ts'

// The sum oracle: remaining = limit − sum. It writes down all answers before any node runs.

export interface Question extends Request {
  readonly action: 'check' | 'refund'
  readonly allowed: boolean
  /** What the key has used after the request. */
  readonly sum: number
  /** The limit of the key at the asked node. */
  readonly limit: number
  /** Lower than `limit` while the owner may have a file with a lowered limit already. */
  readonly leastLimit: number
  /** Two values only while files differ: the owner subtracts the sum from the limit in its own file. */
  readonly remaining: readonly number[]
}

export interface Delivery {
  readonly action: 'deliver'
  readonly arrival: Arrival
  readonly node: number
  readonly edit: Edit | undefined
  readonly settings: Settings
}

export type Action = Question | Delivery | { readonly action: 'expire'; readonly expiry: number }

const GRADUAL: readonly Arrival[] = ['node-by-node', 'rolling', 'rolling-with-disk', 'replace']

/** The actions of each step. Any list of steps is valid: costs are adapted, and impossible edits left out. */
export function scriptOf(sequence: Sequence): readonly (readonly Action[])[] {
  const oracle = new Oracle(sequence)
  return sequence.steps.map((step) => oracle.actionsOf(step))
}

class Oracle {
  readonly #nodes: number
  readonly #mayExceed: boolean
  readonly #sums = new Map<string, number>()
  /** Each key with each tier in which the sequence asks for it. */
  readonly #askers: readonly Asker[]
  #settings: Settings

  constructor(sequence: Sequence) {
    this.#nodes = sequence.nodes
    this.#mayExceed = sequence.mayExceed
    this.#settings = firstSettings(sequence)
    this.#askers = sequence.steps.flatMap((step): readonly Asker[] => {
      return step.action === 'change' ? step.traffic : 'key' in step ? [step] : []
    })
  }

  actionsOf(step: Step): readonly Action[] {
    if (step.action === 'change') return this.#change(step)
    if (step.action === 'mistake') return this.#mistake(step)
    if (step.action === 'use up') return this.#useUp(step)
    if (step.action !== 'expire') return this.#ask(step)
    const expiry = this.#settings.expiries
    const next = { ...this.#settings, expiries: expiry + 1 }
    const refunds = this.#refundExcess(next)
    this.#settings = next
    return [...refunds, { action: 'expire', expiry }]
  }

  /** `inForce`: the settings of the asked node, and those of other nodes. */
  #ask(request: Request, inForce = [this.#settings]): readonly Question[] {
    const { key, tier } = request
    const limits = [...new Set(inForce.map((settings) => limitOf(settings, request)))]
    const before = this.#sumOf(request)
    const action = request.action === 'refund' ? 'refund' : 'check'
    let cost = Math.min(request.cost, ...limits)
    const allowed = action === 'refund' || before + cost <= Math.max(...limits)
    if (action === 'check' && allowed)
      cost = Math.min(cost, this.#leastLimit(request, inForce) - before)
    // Above a limit, the verdict depends on the file of the owner, and for cost 0 on the algorithm.
    if (cost <= 0 && before > Math.min(...limits)) return []
    const sum = action === 'refund' ? Math.max(0, before - cost) : before + (allowed ? cost : 0)
    this.#sums.set(key, sum)
    const limit = limits[0] as number
    const values = limits.map((one) => Math.min(Math.max(0, one - sum), limit))
    const node = request.node % this.#nodes
    const [leastLimit, remaining] = [Math.min(...limits), [...new Set(values)]]
    return [{ action, key, tier, cost, node, allowed, sum, limit, leastLimit, remaining }]
  }

  #mistake({ arrivals }: Mistake): readonly Action[] {
    return arrivals.flatMap((arrival, at) => {
      this.#settings = { ...this.#settings, isMissing: at < arrivals.length - 1 }
      return this.#change({ action: 'change', arrival, node: 0, traffic: [] })
    })
  }

  #useUp(request: Request): readonly Question[] {
    const cost = this.#leastLimit(request, [this.#settings]) - this.#sumOf(request)
    if (cost <= 0) return this.#ask({ ...request, cost: 1 })
    return [...this.#ask({ ...request, cost }), ...this.#useUp(request)]
  }

  #change({ edit, arrival: drawn, node: first, traffic }: Change): readonly Action[] {
    // Nothing keeps the counts of a single node that restarts without its disk.
    const arrival = drawn === 'rolling' && this.#nodes === 1 ? 'disk' : drawn
    const before = this.#settings
    const settings = edit
      ? edited(before, edit, arrival === 'run-time' ? 'runTime' : 'file')
      : before
    if (settings === undefined) return []
    const actions: Action[] = [...this.#refundExcess(settings)]
    const changed: number[] = []
    const movedKeys = new Set<string>()
    const deliveries = GRADUAL.includes(arrival) ? this.#nodes : 1
    while (changed.length < deliveries) {
      for (const request of traffic.filter(({ after }) => after === changed.length)) {
        // A key that moves is used first under the former file, and then only under the new one.
        const isBound = movedKeys.has(request.key)
        const node = isBound
          ? (changed[request.node % changed.length] as number)
          : request.node % this.#nodes
        if (changed.includes(node) && isMoved(before, settings, request)) movedKeys.add(request.key)
        const inForce = changed.includes(node) ? [settings, before] : [before, settings]
        actions.push(...this.#ask({ ...request, node }, inForce))
      }
      const node = (first + changed.length) % this.#nodes
      changed.push(node)
      actions.push({ action: 'deliver', arrival, node, edit, settings })
    }
    this.#settings = settings
    return actions
  }

  /** Keeps all keys within the limits that come next. */
  #refundExcess(next: Settings): readonly Question[] {
    if (this.#mayExceed) return []
    const refunds: Question[] = []
    for (const asker of this.#askers) {
      const excess = () => this.#sumOf(asker) - limitOf(next, asker)
      while (excess() > 0)
        refunds.push(...this.#ask({ ...asker, action: 'refund', cost: excess(), node: 0 }))
    }
    return refunds
  }

  #leastLimit(request: Asker, inForce: readonly Settings[]): number {
    const askers = this.#mayExceed
      ? [request]
      : this.#askers.filter(({ key }) => key === request.key)
    return Math.min(
      ...inForce.flatMap((settings) => askers.map((asker) => limitOf(settings, asker))),
    )
  }

  #sumOf({ key }: Asker): number {
    return this.#sums.get(key) ?? 0
  }
}
