import type { NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import { peekKind } from '../wire/message-codec.ts'
import { Inbox } from './inbox.ts'
import type { Load } from './load.ts'
import type { WorkBudget } from './work-budget.ts'

type FrameKind = ReturnType<typeof peekKind>

/** The frames that a check waits for. */
const AWAITED: ReadonlySet<FrameKind> = new Set(['forward', 'reply', 'key-fetch'] as const)

/** These frames move many keys or members, and after a change most peers send them at once. */
function isBulk(kind: FrameKind): boolean {
  return (
    kind === 'repair' ||
    kind === 'digest' ||
    kind === 'ownership-transfer' ||
    kind === 'membership-sync'
  )
}

/** How long a step delivers waiting frames. Longer: checks wait for it. */
const FRAME_STEP_MS = 5
/** Steps grow with the backlog, so that a busy node keeps up. With this many bytes, they take twice as long. */
const FRAME_STEP_BYTES = 256 * 1024
/** Above this size of all waiting frames, each new one makes room at once. That slows its sender down. */
export const INBOX_BYTES_MAX = 4 * 1024 * 1024
/** After a step, new connections come first for this many times its duration. */
const YIELD_FACTOR = 10
const YIELD_MS_MAX = 400

/** What runs a node: the driver, or a host of the simulator. */
export interface SchedulerHost {
  /** The time of the node, in whole milliseconds. It goes on while the node works. */
  nowMs(): number
  /** Decodes a frame, and passes it to the node. */
  deliver(from: NodeId, frame: Uint8Array): void
  /** Ticks the node, and sends its messages. */
  tick(): void
  /** Calls `Scheduler.endTurn` when all input of this turn of the event loop is read. */
  awaitEndOfTurn(): void
}

/** The parts of `Replica` that the scheduler needs. */
export interface ScheduledNode {
  readonly membership: Pick<Membership, 'isLinked' | 'recordContact'> & {
    readonly mode: { readonly isLarge: boolean }
  }
  readonly load: Load
  readonly budget: WorkBudget
  readonly needsAllMessages: boolean
}

/**
 * Orders the work of a node within each turn of its event loop:
 *
 * 1. Checks, and the frames that they wait for, are handled as they arrive.
 * 2. Bulk frames wait in a large cluster, where many peers send them at once. Each turn ends with a short
 *    step of them. The frames of one peer keep their order, so the protocol sees only a slower link.
 * 3. The tick comes last, so that it does not take unread frames for silence. Within it, `WorkBudget` lets
 *    the jobs that read whole tables make a step: counts that could be lost, then repairs, then housekeeping.
 *
 * Steps of both kinds yield to clients that are connecting. Node.js accepts one connection in each turn, and a
 * client that gets a late answer opens further ones. With a step in each turn, these would all time out.
 * A node that joins, takes keys over or leaves does not yield, because that work has a deadline.
 */
export class Scheduler {
  readonly #node: ScheduledNode
  readonly #host: SchedulerHost
  readonly #inbox: Inbox
  #isTickDue = false
  #awaitsEndOfTurn = false
  /** For how long the next step yields, and until when once it has begun to. */
  #yieldMs = 0
  #yieldEndMs: number | undefined

  constructor(node: ScheduledNode, host: SchedulerHost) {
    this.#node = node
    this.#host = host
    this.#inbox = new Inbox((from, frame) => host.deliver(from, frame))
  }

  onFrame(from: NodeId, frame: Uint8Array): void {
    const isQueued = this.#inbox.bytes > 0 && this.#inbox.has(from)
    if (!this.#mayWait(from, frame, isQueued)) {
      if (isQueued) this.#inbox.flush(from)
      this.#host.deliver(from, frame)
      return
    }
    this.#node.membership.recordContact(from, this.#host.nowMs())
    this.#inbox.add(from, frame)
    this.#awaitEndOfTurn()
    while (this.#inbox.bytes > INBOX_BYTES_MAX) this.#inbox.deliverNext()
  }

  /** A server of this process has accepted a connection. */
  onAccepted(): void {
    this.#node.load.onAccepted(this.#host.nowMs())
    this.#awaitEndOfTurn()
  }

  onTickDue(): void {
    this.#isTickDue = true
    this.#awaitEndOfTurn()
  }

  endTurn(): void {
    const { load } = this.#node
    this.#awaitsEndOfTurn = false
    load.endTurn()
    try {
      if (this.#hasWork) this.#work(this.#host.nowMs())
    } finally {
      if (load.isAccepting || this.#hasWork) this.#awaitEndOfTurn()
    }
  }

  /** Delivers the waiting frames of a peer. Call it before its link changes. */
  flush(peer: NodeId): void {
    this.#inbox.flush(peer)
  }

  /** Call it before the node leaves: a leaver ignores hand-overs, and their senders may have been killed since. */
  flushAll(): void {
    this.#inbox.flushAll()
  }

  /** Drops the waiting frames of a peer that is blocked. */
  discard(peer: NodeId): void {
    this.#inbox.discard(peer)
  }

  /** `isQueued`: earlier frames of the peer are waiting. */
  #mayWait(from: NodeId, frame: Uint8Array, isQueued: boolean): boolean {
    const kind = peekKind(frame)
    if (isQueued ? AWAITED.has(kind) : !isBulk(kind)) return false
    const { membership } = this.#node
    return membership.mode.isLarge && membership.isLinked(from)
  }

  get #hasWork(): boolean {
    return this.#isTickDue || !this.#inbox.isEmpty
  }

  #work(startMs: number): void {
    const { load, budget, needsAllMessages } = this.#node
    // The time counts from the end of this turn: under a CPU limit, the turn after a step is long by itself.
    this.#yieldEndMs ??= startMs + this.#yieldMs
    // A step of frames alone would begin the next wait, so the jobs of the tick would never have their turn.
    const awaitsTick = !this.#isTickDue && budget.isInUse && startMs >= budget.nextStepMs
    const mayYield = load.isAccepting && !needsAllMessages
    budget.isYielding = mayYield && (startMs < this.#yieldEndMs || awaitsTick)
    if (!budget.isYielding) this.#deliverStep(startMs)
    if (this.#isTickDue) this.#tick()
    if (budget.isYielding) return
    this.#yieldMs = Math.min(YIELD_MS_MAX, YIELD_FACTOR * (this.#host.nowMs() - startMs))
    this.#yieldEndMs = undefined
  }

  #deliverStep(startMs: number): void {
    const endMs = startMs + FRAME_STEP_MS * (1 + this.#inbox.bytes / FRAME_STEP_BYTES)
    do this.#inbox.deliverNext()
    while (!this.#inbox.isEmpty && this.#host.nowMs() < endMs)
  }

  #tick(): void {
    // If a frame throws, the tick stays due: only a tick plans the next one.
    if (this.#node.needsAllMessages) this.#inbox.flushAll()
    this.#isTickDue = false
    this.#host.tick()
    this.#node.budget.endTick(this.#host.nowMs())
  }

  #awaitEndOfTurn(): void {
    if (this.#awaitsEndOfTurn) return
    this.#awaitsEndOfTurn = true
    this.#host.awaitEndOfTurn()
  }
}
