import { pino } from 'pino'
import { onTestFinished, vi } from 'vitest'
import type { Transport, TransportListener } from '../../cluster/transport.ts'
import { PROTOCOL_VERSION } from '../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { EnvoyLimits } from '../../src/protocols/envoy/envoy-limits.ts'
import { readEnvoySettings } from '../../src/protocols/envoy/settings.ts'
import { Shedding } from '../../src/protocols/server/overload/shedding.ts'
import type { RuleAnswer } from '../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../src/rules/load.ts'
import type { RuleBook } from '../../src/rules/rule-book.ts'
import { Checks } from '../../src/runtime/checks/checks.ts'
import { ReservationIds } from '../../src/runtime/checks/reservation-ids.ts'
import { createCoreNode } from '../../src/runtime/create-core.ts'
import { openRuntime } from '../../src/runtime/open-runtime.ts'
import { createMetrics } from '../../src/telemetry/metrics/metrics.ts'
import { Timeline } from '../../src/telemetry/timeline/timeline.ts'

const LATENCY_MS = 1
const READY_MS = 3_000

export type ClusterNode = ReturnType<typeof openNode>

/** Complete nodes without listeners, in the fake time of the test. Each frame takes a millisecond. */
export class MemoryCluster {
  readonly nodes: readonly ClusterNode[]
  readonly #links: Links

  private constructor(nodes: readonly ClusterNode[], links: Links) {
    this.nodes = nodes
    this.#links = links
  }

  /** Starts the nodes `n1`, `n2` and so on. `regionOf` gets the name of a node. */
  static async start(
    count: number,
    rules: object,
    regionOf?: (name: string) => string,
  ): Promise<MemoryCluster> {
    vi.useFakeTimers({ now: 1_800_000_000_000 })
    const links: Links = new Map()
    const book = parseRulesValue(rules)
    const ids = Array.from({ length: count }, (_, at) => `n${at + 1}` as NodeId)
    const nodes = ids.map((id) => openNode(book, transportOf(id, links), regionOf?.(id)))
    onTestFinished(() => {
      for (const { driver } of nodes) driver.stop()
      vi.useRealTimers()
    })
    for (const { driver } of nodes) driver.start()
    for (const [id, listener] of links) {
      for (const peer of ids) if (peer !== id) listener.onLinkUp(peer, PROTOCOL_VERSION)
    }
    await vi.advanceTimersByTimeAsync(READY_MS)
    return new MemoryCluster(nodes, links)
  }

  /** The node with this index, or the last one if there are fewer. */
  node(index = 0): ClusterNode {
    return this.nodes[Math.min(index, this.nodes.length - 1)] as ClusterNode
  }

  /** A key of the rule that `node(index)` owns. */
  keyOf(rule: string, index: number, prefix = 'key'): string {
    const { name } = this.node(index).driver
    for (let number = 0; ; number++) {
      const inspection = this.node().status.inspect(rule, `${prefix}-${number}`)
      if ('code' in inspection) throw new Error(inspection.detail)
      if (inspection.owners[0] === name) return inspection.key
    }
  }

  kill(index: number): void {
    const id = this.node(index).driver.name as NodeId
    this.#links.delete(id)
    for (const listener of this.#links.values()) listener.onLinkDown(id)
  }

  /** Lets time pass until the result is there. */
  async until<Result>(result: Result | Promise<Result>): Promise<Result> {
    let isDone = false
    const done = Promise.resolve(result).finally(() => {
      isDone = true
    })
    await vi.advanceTimersByTimeAsync(0)
    while (!isDone) await vi.advanceTimersToNextTimerAsync()
    return done
  }

  /** Decides a check at a node. */
  async check(input: Parameters<Checks['check']>[0], index = 0): Promise<RuleAnswer> {
    const result = await this.until(this.node(index).checks.check(input))
    if (result.type === 'rejected') throw new Error(result.detail)
    return result
  }
}

type Links = Map<NodeId, TransportListener>

function transportOf(self: NodeId, links: Links): Transport & { addresses: string[] } {
  const send = (to: NodeId, frame: Uint8Array) => {
    if (!links.has(self) || !links.has(to)) return false
    const copy = Uint8Array.from(frame)
    setTimeout(() => links.get(to)?.onFrame(self, copy), LATENCY_MS)
    return true
  }
  return {
    self,
    addresses: [],
    attach: (listener) => void links.set(self, listener),
    send,
    broadcast(frame) {
      for (const id of links.keys()) if (id !== self) send(id, frame)
    },
    addPeer: () => undefined,
    removePeer: () => undefined,
  }
}

function openNode(
  book: RuleBook,
  transport: ReturnType<typeof transportOf>,
  region: string | undefined,
) {
  const name = transport.self
  const cluster = { seeds: name === 'n1' ? [] : ['n1'], ...(region && { region }) }
  const hashKey = { hi: 1, lo: 2 }
  const core = createCoreNode(
    { name, book, transport, cluster, hashKey, keysMax: 2_000 },
    Date.now(),
  )
  const metrics = createMetrics({ book })
  const { driver, status, queries } = openRuntime({
    core,
    book,
    clock: { nowMs: () => Date.now() },
    log: pino({ level: 'silent' }),
    recorders: { metrics, timeline: new Timeline(), tracing: undefined, tick: () => undefined },
    transport,
  })
  /** The answers that operators see. */
  const observed: RuleAnswer[] = []
  const checks = new Checks({
    driver,
    queries,
    metrics,
    reservationIds: new ReservationIds(new Uint8Array(32)),
    observer: { observe: (answer) => void observed.push(answer) },
  })
  const shedding = new Shedding(metrics.rejectedRequests)
  const settings = readEnvoySettings({})
  const envoy = new EnvoyLimits({ checks, driver, status, metrics, shedding, settings })
  return { driver, status, checks, envoy, observed }
}
