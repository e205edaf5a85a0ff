import type { NodeId } from '../../../crdt/node-id.ts'
import type { ClientAnswer } from '../../engine/observer.ts'
import type { Simulation } from '../../engine/simulation.ts'
import { quantile } from '../statistics.ts'

/** A check has failed if its answer takes longer. */
export const PATIENCE_MS = 1_000

/** The share of all checks that each kind of customer sends, and the share of its limit that one uses. */
const KINDS = {
  honest: { share: 0.4, ofLimit: 0.8 },
  greedy: { share: 0.48, ofLimit: 2.4 },
  /** Comes once. */
  visitor: { share: 0.12, ofLimit: 0 },
} as const

/** If all checks together are this many times one limit, a greedy customer sends its whole demand. */
export const CHECKS_PER_LIMIT = KINDS.greedy.ofLimit / KINDS.greedy.share

export function isHonest(key: string): boolean {
  return key.startsWith('honest')
}

export interface CustomerDemand {
  readonly rule: string
  readonly cost: number
  /** The checks per second that the limit allows each customer. */
  readonly allowedPerS: number
  /** Of all customers together. */
  readonly checksPerS: number
}

/** What customers have seen. Shares are from 0 to 1. */
export interface CustomerView {
  readonly checks: number
  readonly failed: number
  readonly inexact: number
  readonly honestRefused: number
  readonly p99Ms: number
}

/** Counts the checks that are sent in one period, and their answers. */
export class Tally {
  #sent = 0
  #inexact = 0
  #honest = 0
  #honestRefused = 0
  readonly #latenciesMs: number[] = []

  onSent(): void {
    this.#sent += 1
  }

  onAnswer({ request, answer, requestedMs, answeredMs }: ClientAnswer): void {
    if (answer.type !== 'answer' || answeredMs - requestedMs > PATIENCE_MS) return
    this.#latenciesMs.push(answeredMs - requestedMs)
    if (answer.consistency !== 'exact' && answer.consistency !== 'bounded') this.#inexact += 1
    if (!isHonest(request.key)) return
    this.#honest += 1
    if (!answer.allowed) this.#honestRefused += 1
  }

  /** Complete `PATIENCE_MS` after the period. */
  get view(): CustomerView {
    const failed = this.#sent - this.#latenciesMs.length
    const all = [...this.#latenciesMs].sort((a, b) => a - b).concat(Array(failed).fill(PATIENCE_MS))
    return {
      checks: this.#sent,
      failed: failed / Math.max(1, this.#sent),
      inexact: this.#inexact / Math.max(1, this.#sent),
      honestRefused: this.#honestRefused / Math.max(1, this.#honest),
      p99Ms: quantile(all, 0.99),
    }
  }
}

/** Honest customers, greedy ones and visitors. Each check goes to a random pod that is ready. */
export class Customers {
  /** Counts the checks that are sent from now on. */
  tally = new Tally()

  constructor(world: Simulation, demand: CustomerDemand, readyPods: readonly NodeId[]) {
    const random = world.randomStream('customers')
    const tallies = new Map<number, Tally>()
    world.addObserver({
      onRequest: ({ id }) => {
        this.tally.onSent()
        tallies.set(id, this.tally)
      },
      onAnswer(seen) {
        tallies.get(seen.id)?.onAnswer(seen)
        tallies.delete(seen.id)
      },
    })
    for (const [kind, { share, ofLimit }] of Object.entries(KINDS)) {
      const perS = share * demand.checksPerS
      const customers = Math.ceil(perS / (ofLimit * demand.allowedPerS))
      const send = (turn: number) => {
        const pod = readyPods[random.nextInt(readyPods.length)] as NodeId
        const key = `${kind} ${turn % customers}`
        world.sendRequest(pod, { rule: demand.rule, key, cost: demand.cost })
        world.scheduleAt(world.nowMs + 1_000 / perS, () => send(turn + 1))
      }
      send(0)
    }
  }
}
