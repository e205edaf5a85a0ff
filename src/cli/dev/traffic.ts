import { Agent, request } from 'node:http'
import { json } from 'node:stream/consumers'
import { parseRate } from '../../rules/values/rate.ts'
import type { KeyInspection } from '../../runtime/node-api.ts'
import { readAdmin } from '../node-requests.ts'
import type { ServeAnnouncement } from '../server/serve-context.ts'
import { CHART_SECONDS, type TrafficSecond, type TrafficState } from './demo-state.ts'
import type { RuleLimit } from './examples.ts'
import { tokensPerSecond } from './output.ts'

const KEY = 'visitor'
const HONEST_KEY = 'honest'
/** The part of its limit that the honest key uses. */
const HONEST_SHARE = 0.8
/** The demand is a multiple of the limit, as far as a laptop sends it without effort. */
const DEMAND_FACTOR = 3
const DEMAND_MAX = 600
const TICK_MS = 10
/** After a longer pause of this process, the missed checks are not sent. */
const CATCH_UP_MS = 200
/** Longer than a node waits for owners on the other side of a split. */
const ANSWER_TIMEOUT_MS = 5_000
/** To each node. In the first seconds of a split, each waiting check needs one. */
const SOCKETS_MAX = 200
const PENDING_MAX = 2_000

/** The answers of one second, while they are counted. */
interface Counts {
  readonly allowedBy: Map<string, number>
  readonly deciders: Set<string>
  refused: number
  unanswered: number
  limit: number | null
}

interface Answer {
  readonly allowed?: boolean
  readonly owner?: string
}

/** Sends checks of two keys to all running nodes, as a load balancer does, and counts the answers. */
export class DemoTraffic {
  readonly #rule: string
  readonly #demand: number
  readonly #honestDemand: number
  readonly #honest = { allowed: 0, refused: 0, unanswered: 0 }
  readonly #nodes: () => readonly ServeAnnouncement[]
  readonly #agent = new Agent({ keepAlive: true, maxSockets: SOCKETS_MAX })
  /** By second since 1970. */
  readonly #counts = new Map<number, Counts>()
  #limit: number | null
  #timers: NodeJS.Timeout[] = []
  #pending = 0

  constructor({ rule, limit }: RuleLimit, nodes: () => readonly ServeAnnouncement[]) {
    this.#rule = rule
    this.#limit = tokensPerSecond(limit)
    this.#demand = Math.min(DEMAND_MAX, DEMAND_FACTOR * Math.ceil(this.#limit))
    this.#honestDemand = HONEST_SHARE * Math.min(DEMAND_MAX, this.#limit)
    this.#nodes = nodes
  }

  get isOn(): boolean {
    return this.#timers.length > 0
  }

  start(): void {
    this.stop()
    let lastMs = performance.now()
    let due = 0
    let honestDue = 0
    const tick = () => {
      const nowMs = performance.now()
      const seconds = Math.min(CATCH_UP_MS, nowMs - lastMs) / 1_000
      due += seconds * this.#demand
      honestDue += seconds * this.#honestDemand
      lastMs = nowMs
      for (; due >= 1; due -= 1) void this.#check()
      for (; honestDue >= 1; honestDue -= 1) void this.#checkHonest()
    }
    this.#timers = [setInterval(tick, TICK_MS), setInterval(() => void this.#readLimit(), 1_000)]
  }

  stop(): void {
    for (const timer of this.#timers.splice(0)) clearInterval(timer)
  }

  /** The seconds up to `lastSecond`, which must be over. */
  state(lastSecond: number): TrafficState {
    const seconds = Array.from({ length: CHART_SECONDS }, (_, index): TrafficSecond => {
      const counts = this.#counts.get(lastSecond - CHART_SECONDS + 1 + index) ?? this.#noCounts()
      const { allowedBy, deciders, ...numbers } = counts
      return { ...numbers, allowedBy: Object.fromEntries(allowedBy), deciders: [...deciders] }
    })
    const honest = { key: HONEST_KEY, ...this.#honest }
    return { rule: this.#rule, key: KEY, demand: this.#demand, isOn: this.isOn, seconds, honest }
  }

  #anyNode(): ServeAnnouncement | undefined {
    const nodes = this.#nodes()
    // In a fixed order, the same node would get each token that returns.
    return nodes[Math.floor(Math.random() * nodes.length)]
  }

  async #checkHonest(): Promise<void> {
    const { allowed } = await this.#ask(this.#anyNode(), HONEST_KEY)
    if (allowed === undefined) this.#honest.unanswered += 1
    else this.#honest[allowed ? 'allowed' : 'refused'] += 1
  }

  async #check(): Promise<void> {
    const node = this.#anyNode()
    const { allowed, owner } = await this.#ask(node, KEY)
    const counts = this.#presentCounts()
    if (node === undefined || allowed === undefined) counts.unanswered += 1
    else if (allowed) counts.allowedBy.set(node.name, (counts.allowedBy.get(node.name) ?? 0) + 1)
    else counts.refused += 1
    if (owner !== undefined && owner === node?.name) counts.deciders.add(owner)
  }

  /** The answer is empty if the node gives none. */
  async #ask(node: ServeAnnouncement | undefined, key: string): Promise<Answer> {
    if (node === undefined || this.#pending >= PENDING_MAX) return {}
    const headers = { 'content-type': 'application/json' }
    const options = { method: 'POST', headers, agent: this.#agent, timeout: ANSWER_TIMEOUT_MS }
    this.#pending += 1
    const answer = await new Promise((resolve) => {
      const sent = request(`${node.http[0]}/v1/check`, options, (response) => {
        json(response).then(resolve, () => resolve({}))
      })
      sent.on('error', () => resolve({})).on('timeout', () => sent.destroy())
      sent.end(JSON.stringify({ rule: this.#rule, key, cost: 1 }))
    })
    this.#pending -= 1
    return answer as Answer
  }

  /** The visitor can change the limit on the page. Of several limits, the chart has the fastest. */
  async #readLimit(): Promise<void> {
    const [node] = this.#nodes()
    if (node === undefined) return
    const [options, query] = [
      { admin: node.admin, output: 'json' } as const,
      { rule: this.#rule, key: KEY },
    ]
    const inspection = await readAdmin<KeyInspection>(options, '/api/v1/debug', query, 'limits')
      // The former limit stays, and another node is asked in a second.
      .catch(() => undefined)
    if (inspection === undefined) return
    const rates = inspection.limits.flatMap(({ limit }) => {
      const rate = parseRate(limit.split(' ', 1)[0] ?? '')
      return 'periodMs' in rate ? tokensPerSecond({ rate }) : []
    })
    this.#limit = inspection.blocked ? 0 : rates.length === 0 ? null : Math.max(...rates)
  }

  #presentCounts(): Counts {
    const second = Math.floor(Date.now() / 1_000)
    const present = this.#counts.get(second)
    if (present !== undefined) return present
    for (const old of this.#counts.keys()) {
      if (old < second - CHART_SECONDS) this.#counts.delete(old)
    }
    const counts = this.#noCounts()
    this.#counts.set(second, counts)
    return counts
  }

  #noCounts(): Counts {
    const limit = this.#limit
    return { allowedBy: new Map(), deciders: new Set(), refused: 0, unanswered: 0, limit }
  }
}
