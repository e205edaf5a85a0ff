import { type Random, seededRandom } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { AdaptiveLimits } from '../../../src/control/adaptive/adaptive-limits.ts'
import type { RequestGroup } from '../../../src/control/adaptive/load-totals.ts'
import { parseRulesValue } from '../../../src/rules/load.ts'
import type { NodeReport, Query, Reports } from '../../../src/runtime/cluster/cluster-queries.ts'
import { Timeline } from '../../../src/telemetry/timeline/timeline.ts'
import { VirtualCluster } from '../../support/virtual-cluster.ts'
import { ToyService } from './toy-service.ts'

export const DOWN_TO = 30
const BOOK = parseRulesValue({
  version: 1,
  rules: [
    {
      name: 'demo',
      limits: [{ rate: '100/s', burst: 10 }],
      adapt: { down_to: `${DOWN_TO}%`, when: { latency_p95: '500ms', errors: '5%' } },
    },
  ],
})
/** One request in each step: as many as the limit admits. */
const STEP_MS = 10

/** What an application reports of a request, and how much later. Undefined: nothing. */
export type Reporting = (
  request: RequestGroup,
  node: NodeId,
  random: Random,
) => { readonly request: RequestGroup; readonly lateMs: number } | undefined

type Answer = (question: unknown) => unknown

interface Life {
  readonly limits: AdaptiveLimits
  readonly timeline: Timeline
  readonly answer: Answer
}

/** Production nodes with an adaptive limit before a toy service, in virtual time. */
export class SimulatedCluster {
  readonly nodes: VirtualCluster
  readonly service = new ToyService(120, 50)
  readonly lives = new Map<NodeId, Life>()
  reporting: Reporting = (request, _, random) => ({ request, lateMs: random.nextInt(250) })
  /** The share of the questions between nodes that get no answer. */
  lostShare = 0
  readonly #random: Random
  #side: readonly NodeId[] = []
  #due: { readonly atMs: number; readonly run: () => void }[] = []

  constructor(seed: number) {
    this.#random = seededRandom(seed)
    this.nodes = new VirtualCluster({ nodes: 5, seed, rules: BOOK.coreRules })
    this.nodes.settle()
    for (const id of this.nodes.ids) this.#startLimits(id)
  }

  kill(id: NodeId): void {
    this.nodes.kill(id)
    this.lives.delete(id)
  }

  restart(id: NodeId): void {
    this.nodes.start(id)
    this.#startLimits(id)
  }

  /** Separates these nodes from the others. None: the split ends. */
  split(side: readonly NodeId[]): void {
    this.#side = side
    this.nodes.network.healAll()
    const others = this.nodes.ids.filter((id) => !side.includes(id))
    for (const id of side) for (const other of others) this.nodes.network.cut(id, other)
  }

  /** The percent of each live node, second by second. */
  async run(seconds: number): Promise<number[][]> {
    const percents: number[][] = []
    for (let second = 0; second < seconds; second++) {
      for (let step = 0; step < 1_000 / STEP_MS; step++) await this.#step()
      percents.push([...this.lives.values()].map(({ limits }) => limits.list()[0]?.percent ?? 0))
    }
    return percents
  }

  async #step(): Promise<void> {
    const ids = [...this.lives.keys()]
    const id = ids[this.#random.nextInt(ids.length)] as NodeId
    const answer = this.nodes.ask(id, { key: 'shop' })
    this.nodes.advance(STEP_MS)
    const { nowMs } = this.nodes
    if (answer()?.allowed) this.#serve(id, nowMs)
    const due = this.#due.filter(({ atMs }) => atMs <= nowMs)
    this.#due = this.#due.filter(({ atMs }) => atMs > nowMs)
    for (const { run } of due) run()
    for (const { limits, timeline } of this.lives.values()) {
      limits.tick(nowMs)
      timeline.endPassed(nowMs)
    }
    await Promise.resolve()
  }

  #serve(id: NodeId, nowMs: number): void {
    const latencyMs = this.service.take(nowMs)
    const reported = this.reporting({ latencyMs }, id, this.#random)
    if (reported === undefined) return
    const report = { rule: 'demo', requests: [reported.request] }
    const run = () => this.lives.get(id)?.limits.report(report)
    this.#due.push({ atMs: nowMs + latencyMs + reported.lateMs, run })
  }

  #startLimits(id: NodeId): void {
    const node = this.nodes.node(id)
    const timeline = new Timeline()
    let answer: Answer = () => undefined
    const limits = new AdaptiveLimits({
      membership: node.replica.membership,
      queries: {
        answer(query, reporter) {
          answer = (question) => (query.isQuestion(question) ? reporter(question) : undefined)
        },
        ask: (query, question) => this.#ask(id, query, JSON.stringify(question)),
      },
      timeline,
      book: () => BOOK,
      nowMs: () => this.nodes.nowMs,
      apply: (adaptations) => node.modifiers.adapt(adaptations),
    })
    this.lives.set(id, { limits, timeline, answer })
  }

  #ask<Report>(
    from: NodeId,
    { isReport, timeoutMs }: Query<unknown, Report>,
    question: string,
  ): Promise<Reports<Report>> {
    const reports: NodeReport<Report>[] = []
    for (const [id, { answer }] of this.lives) {
      if (this.#side.includes(id) !== this.#side.includes(from)) continue
      const value = JSON.parse(JSON.stringify(answer(JSON.parse(question))))
      if (!isReport(value)) throw new Error(`the report of ${id} is not valid`)
      const isLost = id !== from && this.#random.nextInt(100) < 100 * this.lostShare
      if (!isLost) reports.push({ id, node: id, value })
    }
    const atMs = this.nodes.nowMs + (reports.length < this.lives.size ? timeoutMs : 0)
    return new Promise((resolve) => {
      this.#due.push({ atMs, run: () => this.lives.has(from) && resolve({ reports, missing: [] }) })
    })
  }
}
