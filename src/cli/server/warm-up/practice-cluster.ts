import { setTimeout as delay } from 'node:timers/promises'
import { pino } from 'pino'
import type { Transport, TransportListener } from '../../../../cluster/transport.ts'
import { PROTOCOL_VERSION } from '../../../../cluster/wire/protocol-version.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { RuleBook } from '../../../rules/book/rule-book.ts'
import { Checks } from '../../../runtime/checks/checks.ts'
import { ReservationIds } from '../../../runtime/checks/reservation-ids.ts'
import { createCoreNode } from '../../../runtime/create-core.ts'
import { openRuntime, type Runtime } from '../../../runtime/open-runtime.ts'
import { createWallClock } from '../../../runtime/timing/clock.ts'
import { createMetrics, type Metrics } from '../../../telemetry/metrics/metrics.ts'
import { Timeline } from '../../../telemetry/timeline/timeline.ts'

const READY_POLL_MS = 5
/** If the nodes take longer, the first one answers alone. */
const READY_MS_MAX = 1_000
const KEYS_MAX = 1_000

interface PracticeNode extends Runtime {
  readonly checks: Checks
  readonly metrics: Metrics
}

/** Two complete nodes without a network. Each owns half of the keys. */
export class PracticeCluster {
  /** The node to ask. */
  readonly first: PracticeNode
  readonly #second: PracticeNode

  private constructor(first: PracticeNode, second: PracticeNode) {
    this.first = first
    this.#second = second
  }

  /** Resolves when the nodes have joined each other. */
  static async start(book: RuleBook): Promise<PracticeCluster> {
    const [a, b] = [new MemoryTransport('a' as NodeId), new MemoryTransport('b' as NodeId)]
    const cluster = new PracticeCluster(startNode(book, a, false), startNode(book, b, true))
    a.link(b)
    b.link(a)
    const endMs = performance.now() + READY_MS_MAX
    while (!cluster.#hasJoined && performance.now() < endMs) await delay(READY_POLL_MS)
    return cluster
  }

  /** Whether each node knows that the other one owns keys, too. */
  get #hasJoined(): boolean {
    return [this.first, this.#second].every(({ status }) => {
      return status.cluster().members.filter(({ state }) => state === 'active').length === 2
    })
  }

  stop(): void {
    for (const { driver } of [this.first, this.#second]) driver.stop()
  }
}

function startNode(
  book: RuleBook,
  transport: MemoryTransport,
  joinsCluster: boolean,
): PracticeNode {
  const clock = createWallClock()
  const parts = {
    name: transport.self,
    book,
    transport,
    cluster: joinsCluster ? { seeds: ['the other node'] } : {},
    hashKey: { hi: 1, lo: 2 },
    keysMax: KEYS_MAX,
  }
  const metrics = createMetrics({ book })
  const runtime = openRuntime({
    core: createCoreNode(parts, Math.floor(clock.nowMs())),
    book,
    clock,
    log: pino({ level: 'silent' }),
    recorders: { metrics, timeline: new Timeline(), tracing: undefined, tick: () => undefined },
    transport,
  })
  const { driver, queries } = runtime
  const reservationIds = new ReservationIds(new Uint8Array(32))
  driver.start()
  return { ...runtime, metrics, checks: new Checks({ driver, queries, reservationIds, metrics }) }
}

/** Connects two nodes of this process. */
class MemoryTransport implements Transport {
  readonly self: NodeId
  readonly addresses: readonly string[] = []
  #listener: TransportListener | undefined
  #peer: MemoryTransport | undefined

  constructor(self: NodeId) {
    this.self = self
  }

  attach(listener: TransportListener): void {
    this.#listener = listener
  }

  link(peer: MemoryTransport): void {
    this.#peer = peer
    this.#listener?.onLinkUp(peer.self, PROTOCOL_VERSION)
  }

  broadcast(frame: Uint8Array): void {
    setImmediate(() => this.#peer?.receive(this.self, frame))
  }

  send(_to: NodeId, frame: Uint8Array): boolean {
    this.broadcast(frame)
    return this.#peer !== undefined
  }

  receive(from: NodeId, frame: Uint8Array): void {
    this.#listener?.onFrame(from, frame)
  }

  addPeer(): void {
    // The link is permanent.
  }

  removePeer(): void {
    // The link is permanent.
  }
}
