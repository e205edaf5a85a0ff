import type { ClusterEvent } from '../../../cluster/event.ts'
import type { CopiesWanted } from '../../../cluster/membership/cluster-mode.ts'
import type { EvidenceOptions } from '../../../cluster/membership/evidence/evidence-rules.ts'
import type { NodeDescription } from '../../../cluster/message.ts'
import type { OutboundMessage } from '../../../cluster/outbox.ts'
import { seededRandom } from '../../../cluster/random.ts'
import { TICK_MS } from '../../../cluster/timing.ts'
import type { LinkChange, Transport } from '../../../cluster/transport.ts'
import { decodeMessage, encodeMessage } from '../../../cluster/wire/message-codec.ts'
import { incarnationAt, type NodeId } from '../../../crdt/node-id.ts'
import { memoryAddress, Network, type NetworkOptions } from '../../../sim/engine/network/network.ts'
import type {
  Adjustment,
  Answer,
  CheckRequest,
  Rejection,
} from '../../../src/core/limiter/check.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { DisciplinedClock } from '../../../src/core/node/disciplined-clock.ts'
import { Node, type PendingAnswer } from '../../../src/core/node/node.ts'
import type { CoreNodeOptions } from '../../../src/core/node/node-options.ts'
import { liveCounts } from './limiters.ts'
import { memberRecord, nodeOptions } from './nodes.ts'

export const DEMO: Rule = {
  name: 'demo',
  limits: [{ rate: { count: 100, periodMs: 1_000 }, burst: 100 }],
}

/** For tests of shares, and of bounds that `fair` does not have. */
export const UNDER_SHARE: VirtualClusterOptions = { rules: [{ ...DEMO, onPartition: 'share' }] }

export interface VirtualClusterOptions {
  /** Default: 3. */
  readonly nodes?: number
  readonly rules?: readonly Rule[]
  readonly seed?: number
  readonly startMs?: number
  /** `clockOffsetsMs` then sets wall clocks, which the nodes follow like real ones. */
  readonly hasWallClocks?: boolean
  readonly keysMax?: number
  readonly forgetAfterMs?: number
  readonly network?: Partial<NetworkOptions>
  readonly allowed?: ReadonlySet<NodeId> | undefined
  /** How many nodes hold each key, by node or for all. */
  readonly copies?: CopiesWanted | Readonly<Record<string, CopiesWanted>>
  /** What each node says about itself. Default: nothing. */
  readonly descriptions?: Readonly<Record<string, NodeDescription>>
  /** Default: never. */
  readonly isCongested?: () => boolean
  /** By node. */
  readonly overrides?: (id: NodeId) => Partial<CoreNodeOptions>
  /** By node. */
  readonly evidence?: (id: NodeId) => EvidenceOptions
}

/** Without a rule, `demo`. Without a cost, 1. */
type DemoRequest = Partial<CheckRequest> & Pick<CheckRequest, 'key'>

interface Life {
  readonly node: Node
  readonly transport: Transport
  readonly answers: Map<number, Answer>
  readonly events: ClusterEvent[]
  alive: boolean
  /** What has come while the process was stopped; undefined while it runs. */
  missed: (() => void)[] | undefined
}

const START_MS = 1_700_000_000_000

/**
 * Production nodes on a virtual network in virtual time: what a few processes would do, in
 * microseconds.
 */
export class VirtualCluster {
  readonly network: Network
  readonly ids: readonly NodeId[]
  /** Of every frame that was gossiped, in order. */
  readonly authors: NodeId[] = []
  readonly #options: VirtualClusterOptions
  readonly #lives = new Map<NodeId, Life>()
  nowMs: number
  /** How far the time of a node is ahead. While the node runs, it may only rise. */
  readonly clockOffsetsMs = new Map<NodeId, number>()
  readonly #clocks = new Map<NodeId, DisciplinedClock>()
  /** Gets what a node has just sent and reported. */
  onEffects?: (
    id: NodeId,
    messages: readonly OutboundMessage[],
    events: readonly ClusterEvent[],
  ) => void

  constructor(options: VirtualClusterOptions = {}) {
    this.#options = options
    this.nowMs = options.startMs ?? START_MS
    const { nodes = 3, seed = 1 } = options
    this.network = new Network({
      random: seededRandom(seed),
      delay: { minMs: 1, maxMs: 1 },
      ...options.network,
    })
    this.network.runUntil(this.nowMs)
    this.ids = Array.from({ length: nodes }, (_, index) => `n${index + 1}` as NodeId)
    for (const id of this.ids) this.start(id)
  }

  /** A new life of a node. */
  start(id: NodeId): void {
    const { rules = [DEMO], keysMax = 1_000, seed = 1 } = this.#options
    const {
      allowed: allowedPeers,
      forgetAfterMs,
      copies,
      isCongested = () => false,
    } = this.#options
    const description = this.#options.descriptions?.[id]
    const transport = this.network.startEndpoint(id)
    const random = seededRandom(seed * 1_000 + this.nowMs + this.ids.indexOf(id))
    const wall = { now: () => this.#wallOf(id) }
    if (this.#options.hasWallClocks)
      this.#clocks.set(id, new DisciplinedClock({ now: () => this.nowMs }, wall))
    const incarnation = incarnationAt(this.#timeOf(id), random.nextInt(4_096))
    const node = new Node(
      nodeOptions(rules, {
        self: memberRecord(id, 'joining', { incarnation, addresses: [memoryAddress(id)] }),
        keysMax,
        joinsCluster: this.ids.length > 1,
        allowedPeers,
        isCongested,
        ...this.#options.evidence?.(id),
        ...(forgetAfterMs !== undefined && { forgetAfterMs }),
        copies: typeof copies === 'object' ? copies[id] : copies,
        ...(description !== undefined && { description }),
        ...this.#options.overrides?.(id),
      }),
      random,
      this.#timeOf(id),
    )
    const life: Life = {
      node,
      transport,
      answers: new Map(),
      events: [],
      alive: true,
      missed: undefined,
    }
    this.#lives.set(id, life)
    const observe = (peer: NodeId, change: LinkChange) => {
      if (life.alive) node.receive(peer, change, this.#timeOf(id))
    }
    transport.attach({
      onFrame: (from, frame) => {
        const decoded = decodeMessage(frame)
        if (decoded.type === 'malformed') throw new Error(`malformed: ${decoded.reason}`)
        const receive = () => {
          if (life.alive) node.receive(from, decoded.message, this.#timeOf(id))
        }
        if (life.missed === undefined) receive()
        else life.missed.push(receive)
      },
      onLinkUp: (peer, protocolVersion) => observe(peer, { type: 'link-up', protocolVersion }),
      onLinkDown: (peer, isClosedByPeer) => observe(peer, { type: 'link-down', isClosedByPeer }),
      onConnectionRefused: (peer) => observe(peer, { type: 'connection-refused' }),
    })
    for (const other of this.ids) if (other !== id) transport.addPeer(other, [memoryAddress(other)])
  }

  node(id: NodeId): Node {
    return this.#life(id).node
  }

  events(id: NodeId): readonly ClusterEvent[] {
    return this.#life(id).events
  }

  /** The process ends at once; its peers' links are reset. */
  kill(id: NodeId): void {
    this.#life(id).alive = false
    this.network.kill(id)
  }

  /**
   * Both ends give their link up, as missing keepalives make them do after a while, and dial each other
   * from then on.
   */
  hangUp(a: NodeId, b: NodeId): void {
    for (const [id, peer] of [
      [a, b],
      [b, a],
    ] as const) {
      const { transport } = this.#life(id)
      transport.removePeer(peer)
      transport.addPeer(peer, [memoryAddress(peer)])
    }
  }

  /** Stops the process: what comes for it waits, and it does not notice that time passes. */
  stop(id: NodeId): void {
    this.#life(id).missed = []
  }

  /**
   * The process goes on. What its clients ask may be read before what its peers have sent: call
   * `catchUp`.
   */
  resume(id: NodeId): { catchUp(): void } {
    const life = this.#life(id)
    const missed = life.missed ?? []
    life.missed = undefined
    return {
      catchUp: () => {
        for (const receive of missed) receive()
        life.node.tick(this.#timeOf(id))
        this.pump()
      },
    }
  }

  /** Lets time pass, a tick at a time. */
  advance(byMs: number): void {
    const untilMs = this.nowMs + byMs
    while (this.nowMs < untilMs) {
      this.nowMs += 1
      this.network.runUntil(this.nowMs)
      for (const [id, { node, alive, missed }] of this.#lives) {
        if (!alive || missed !== undefined || this.nowMs % TICK_MS !== 0) continue
        const clock = this.#clocks.get(id)
        if (clock && (this.nowMs % 1_000 === 0 || node.mustFollowClock)) node.followWallClock(clock)
        node.tick(this.#timeOf(id))
      }
      this.pump()
    }
  }

  /** Lets time pass until something holds; fails after `withinMs`. */
  until(holds: () => boolean, withinMs: number): void {
    const deadlineMs = this.nowMs + withinMs
    while (!holds()) {
      if (this.nowMs >= deadlineMs) throw new Error(`did not come true within ${withinMs} ms`)
      this.advance(TICK_MS)
    }
  }

  /** Waits until all live nodes are in one ring. */
  settle(): void {
    const live = this.ids.filter((id) => this.#life(id).alive)
    this.until(
      () =>
        live.every(
          (id) =>
            this.node(id).replica.membership.placement.members.length === live.length &&
            live.every((peer) => peer === id || this.node(id).replica.membership.isLinked(peer)),
        ),
      10_000,
    )
  }

  /** One check, waited for. */
  check(id: NodeId, request: DemoRequest): Answer {
    return this.#awaited(id, this.node(id).check(withDefaults(request), this.#timeOf(id)))
  }

  /** The same of what no limit refuses. */
  adjust(id: NodeId, action: Adjustment, request: DemoRequest): Answer {
    return this.#awaited(id, this.node(id).adjust(action, withDefaults(request), this.#timeOf(id)))
  }

  #awaited(id: NodeId, outcome: Answer | PendingAnswer | Rejection): Answer {
    if (outcome.type === 'answer') return outcome
    if (outcome.type === 'rejected') throw new Error(outcome.detail)
    this.pump()
    const deadlineMs = this.nowMs + 2_000
    for (;;) {
      const answer = this.#life(id).answers.get(outcome.id)
      if (answer !== undefined) return answer
      if (this.nowMs >= deadlineMs) throw new Error('no answer within 2 s')
      this.advance(1)
    }
  }

  /** Starts a check; its answer is found under the returned function later. */
  ask(id: NodeId, request: DemoRequest): () => Answer | undefined {
    const life = this.#life(id)
    const outcome = life.node.check(withDefaults(request), this.#timeOf(id))
    if (outcome.type === 'rejected') throw new Error(outcome.detail)
    if (outcome.type === 'answer') return () => outcome
    return () => life.answers.get(outcome.id)
  }

  /** Carries out what the nodes want done. */
  pump(): void {
    for (const [author, life] of this.#lives) {
      const { node, transport, answers, events, alive, missed } = life
      if (!alive || missed !== undefined) continue
      const effects = node.drain(this.#timeOf(author))
      for (const outbound of effects.messages) {
        const { message } = outbound
        if (outbound.type === 'send') {
          const version = node.replica.peerMetadata.protocolVersion(outbound.to)
          transport.send(outbound.to, encodeMessage(message, undefined, version))
        } else {
          transport.broadcast(encodeMessage(message))
          this.authors.push(author)
        }
      }
      for (const { id, answer } of effects.answers) answers.set(id, answer)
      events.push(...effects.events)
      this.onEffects?.(author, effects.messages, effects.events)
    }
  }

  /** The live counts of these keys on one node, as comparable text. */
  counts(id: NodeId, keys: readonly string[], rule = 'demo'): string[] {
    return liveCounts(this.node(id).limiter, keys, this.nowMs, rule)
  }

  /** A key that `owner` owns, by the ring of the first live node. */
  keyOwnedBy(owner: NodeId, rule = 'demo'): string {
    const judge = this.ids.find((id) => this.#life(id).alive) as NodeId
    const state = this.node(judge).limiter.rule(rule)
    if (state === undefined) throw new Error(`no rule ${rule}`)
    const { placement } = this.node(judge).replica.membership
    for (let number = 0; ; number++) {
      const key = `key-${number}`
      if (placement.owner(state.hash(key).hi) === owner) return key
    }
  }

  /** How far the time of a node is ahead. */
  aheadMs(id: NodeId): number {
    return this.#timeOf(id) - this.nowMs
  }

  leave(id: NodeId): void {
    this.node(id).leave(this.#timeOf(id))
    this.advance(1_000)
    this.kill(id)
  }

  #timeOf(id: NodeId): number {
    return this.#clocks.get(id)?.nowMs() ?? this.#wallOf(id)
  }

  #wallOf(id: NodeId): number {
    return this.nowMs + (this.clockOffsetsMs.get(id) ?? 0)
  }

  #life(id: NodeId): Life {
    const life = this.#lives.get(id)
    if (life === undefined) throw new Error(`no node ${id}`)
    return life
  }
}

/** A cluster whose nodes are all in one ring. */
export function settledCluster(options: VirtualClusterOptions = {}): VirtualCluster {
  const cluster = new VirtualCluster(options)
  cluster.settle()
  return cluster
}

function withDefaults(request: DemoRequest): CheckRequest {
  return { rule: 'demo', cost: 1, ...request }
}
