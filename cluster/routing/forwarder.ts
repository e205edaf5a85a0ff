import type { NodeId } from '../../crdt/node-id.ts'
import type { ForwardResult } from '../event.ts'
import type { ForwardedDecision, TraceContext } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import type { Random } from '../random.ts'
import type { Regions } from '../regions/regions.ts'
import { REGION_WAIT_MS } from '../regions/resource-limits.ts'
import type { ReplicatedState } from '../replicated-state.ts'
import { LATE_NODE_MS, Load } from '../scheduler/load.ts'
import { HOPS_MAX } from '../wire/resource-limits.ts'
import { AbandonedChecks } from './abandoned-checks.ts'
import { childSpan } from './child-span.ts'
import { CircuitBreaker } from './circuit-breaker.ts'
import { type DecidedKey, ForwardBatches } from './forward-batches.ts'
import {
  type Deadline,
  delayedBy,
  type InFlightCheck,
  isAwaited,
  NO_TRIED_NODES,
  withTriedNode,
} from './in-flight-check.ts'
import { InFlightTable } from './in-flight-table.ts'
import { LatencyHistogram } from './latency-histogram.ts'
import {
  deadlineOf,
  hedgeTimeMs,
  needsRollCall,
  nextAttemptMs,
  type PendingForward,
} from './pending-forward.ts'
import {
  FORWARD_ATTEMPTS_MAX,
  FORWARD_STALE_MS,
  FORWARDS_PENDING_MAX,
  OWNERSHIP_TRANSFER_MS_MAX,
} from './resource-limits.ts'
import { ROLL_CALL_ROUNDS, RollCall } from './roll-call.ts'

/**
 * The forward timeout of the undo of a refused check. No client waits for it, so it outlasts a pause
 * of the peer, and no second node gives the same tokens back.
 */
const UNDO_TIMEOUT_MS = 10_000
/**
 * A peer that answers nothing from the time of a check until its deadline is skipped by further
 * checks with a deadline for this time, or until it answers. Shorter: more of them wait for it.
 */
const LATE_PEER_MS = 250

/** The time of a roll call has so many parts: one before each round, and as many for the answers to the last. */
const ROUND_PARTS = 2 * ROLL_CALL_ROUNDS.length

/** Ids of checks start below it. Larger ones need more bytes. */
const FIRST_ID_MAX = 2 ** 31
/** The time that a peer needs to send its reply, beyond that of its fastest one. */
const REPLY_MS = 2

/** The peers that may decide a check in place of its owner, in their order. */
type Candidates = (check: InFlightCheck, nowMs: number) => readonly NodeId[]

interface PeerHealth {
  readonly circuitBreaker: CircuitBreaker
  readonly latencies: LatencyHistogram
  lastReplyMs: number
  /** Whether a check has timed out since its last reply, on the present link. */
  isSilent: boolean
  /** Until this time, checks with a short deadline skip this peer; see `silentMs`. */
  lateUntilMs: number
  /**
   * How long the peer has not answered. A deadline is short if it is at most twice as far away:
   * after 20 ms of silence, checks with up to 40 ms left skip the peer.
   */
  silentMs: number
}

/**
 * Forwards checks to other nodes, and sends decisions back.
 *
 * A check waits for its decision until its deadline, or until the link to the peer is lost. Then
 * the caller gets it back and sends it to another node. Each attempt has its own id, so a late
 * decision matches no check. The counts in its frame are still merged (invariant 25), and the tokens
 * that it has taken are given back.
 *
 * An adjustment cannot be taken back. So it expires at the peer before it goes to another node.
 */
export class Forwarder {
  readonly rollCall: RollCall
  readonly #outbox: Outbox
  readonly #random: Random
  readonly #timeoutMsMax: number
  readonly #regions: Regions | undefined
  readonly #load: Load
  readonly #peerHealth = new Map<NodeId, PeerHealth>()
  readonly #batches: ForwardBatches
  readonly #pending = new InFlightTable<PendingForward>()
  readonly #abandoned = new AbandonedChecks()
  #nextId: number
  #nextDeadlineMs = Number.POSITIVE_INFINITY
  /** When `callRoll` and `takeHedged` must be called. */
  nextHedgeMs = Number.POSITIVE_INFINITY
  /** In a large cluster, each peer answers too few checks for its latencies to be recent. */
  isInLargeCluster = false
  /** When a peer has last answered a check after `forwardTimeoutMs`. */
  #lateReplyMs = Number.NEGATIVE_INFINITY

  /**
   * `incarnation` determines the first id of a check. Decisions for an earlier process of this node
   * may still arrive, and must not match a check of this process.
   */
  constructor(
    state: ReplicatedState,
    outbox: Outbox,
    random: Random,
    timeoutMsMax: number,
    incarnation = 0,
    regions?: Regions,
    load = new Load(),
  ) {
    this.rollCall = new RollCall(outbox)
    this.#load = load
    this.#regions = regions
    this.#nextId = incarnation % FIRST_ID_MAX
    this.#batches = new ForwardBatches(state, outbox)
    this.#outbox = outbox
    this.#random = random
    this.#timeoutMsMax = timeoutMsMax
  }

  /** Number of checks that wait for a peer's decision. */
  get pending(): number {
    return this.#pending.size
  }

  /** No check times out before this time. */
  get nextDeadlineMs(): number {
    return this.#nextDeadlineMs
  }

  get isFull(): boolean {
    return this.#pending.size >= FORWARDS_PENDING_MAX
  }

  /**
   * Whether to send a check to this peer now. Call it only before sending: it may use up a probe.
   */
  allowRequest(peer: NodeId, nowMs: number): boolean {
    const breaker = this.#peerHealth.get(peer)?.circuitBreaker
    if (breaker === undefined) return true
    if (breaker.closeIfExpired(nowMs)) this.#outbox.emit({ type: 'breaker', peer, open: false })
    return breaker.allowRequest(nowMs)
  }

  /** Peers with an open circuit breaker. */
  unresponsivePeers(): NodeId[] {
    return [...this.#peerHealth].flatMap(([peer, { circuitBreaker }]) =>
      circuitBreaker.isOpen ? [peer] : [],
    )
  }

  /**
   * The peers to skip for a check that must be answered in `withinMs`: they have missed a deadline,
   * have not answered since, and would be late again. Empty unless `owner` is one of them.
   */
  latePeers(owner: NodeId, withinMs: number, nowMs: number): readonly NodeId[] {
    if (!isLate(this.#peerHealth.get(owner), withinMs, nowMs)) return NO_TRIED_NODES
    return [...this.#peerHealth].flatMap(([peer, health]) => {
      return isLate(health, withinMs, nowMs) ? [peer] : []
    })
  }

  /** `owner`: the owner of the key, if it is known. */
  forward(
    target: NodeId,
    check: InFlightCheck,
    owner: NodeId | undefined,
    nowMs: number,
    expires = check.action !== 'check',
  ): void {
    if (this.#pending.size === 0) this.#nextDeadlineMs = Number.POSITIVE_INFINITY
    const id = ++this.#nextId
    const isSenderLate = this.#isLate(nowMs) && !check.undoesOwnCheck
    const isFirst = check.triedNodes.length === 0
    const isPatient = isSenderLate && isFirst && !check.hasSameRing
    const attempts = isPatient ? FORWARD_ATTEMPTS_MAX - 1 : 1
    const timeoutMs = Math.max(
      this.#timeoutMs(target, nowMs),
      isSenderLate ? attempts * this.#timeoutMsMax : 0,
    )
    const deadlineMs = nowMs + (check.undoesOwnCheck ? UNDO_TIMEOUT_MS : timeoutMs)
    const validForMs = expires ? this.#validForMs(target, check, deadlineMs, nowMs) : undefined
    const hedgeMs = hedgeTimeMs(check, deadlineMs, nowMs)
    const trace = check.trace && this.#startTrace(target, check.rule, check.trace)
    const pending: PendingForward = {
      check,
      target,
      sentMs: nowMs,
      deadlineMs,
      validForMs,
      hedgeMs,
      isHedged: false,
      isSenderLate,
      // The sender waits only for one attempt of a relay.
      attempts: check.hasSameRing ? FORWARD_ATTEMPTS_MAX : attempts,
      rollCallMs: Number.POSITIVE_INFINITY,
      rounds: 0,
      isSecond: check.deadline?.isForwarded === true,
      isRelayed: target !== owner && isFirst && !check.inRegion,
      trace,
    }
    if (needsRollCall(pending))
      pending.rollCallMs = nextAttemptMs(pending) - (ROUND_PARTS - 1) * this.#roundMs(pending)
    this.#pending.add(id, pending)
    if (check.deadline !== undefined) check.deadline.isForwarded = true
    this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, deadlineMs)
    this.nextHedgeMs = Math.min(this.nextHedgeMs, hedgeMs, pending.rollCallMs)
    const hops = hopsAtTarget(check)
    const { rule, hashHi, hashLo, action, cost, ageMs, isSettlement, modifiers } = check
    const isForHolder = check.inRegion === undefined ? undefined : true
    const requestedLeaseTokens = hops === 1 && !isForHolder ? check.requestedLeaseTokens : undefined
    this.#batches.addCheck(
      target,
      {
        rule,
        hashHi,
        hashLo,
        id,
        action,
        cost,
        ageMs,
        isSettlement,
        validForMs,
        hops,
        isForHolder,
        requestedLeaseTokens,
        trace,
        modifiers,
        account: check.account,
        atLimitForMs: check.atLimitForMs,
        waitedMs: check.waitedMs || undefined,
      },
      nowMs,
    )
  }

  /** Makes the rounds of roll calls that are due. */
  callRoll(candidatesOf: Candidates, nowMs: number): void {
    this.#pending.forEach((pending) => {
      if (nowMs < pending.rollCallMs) return
      pending.rollCallMs = Number.POSITIVE_INFINITY
      if (this.#isOverloaded(nowMs)) return
      const { check, target, isRelayed } = pending
      const roundMs = this.#roundMs(pending)
      // After a stall of this node, the peers still need their time.
      const untilMs = Math.max(nextAttemptMs(pending), nowMs + 2 * roundMs)
      if (isRelayed || check.triedNodes.length > 0) this.rollCall.ask(target, untilMs, nowMs)
      const candidates = candidatesOf(withTriedNode(check, target), nowMs)
      const count = ROLL_CALL_ROUNDS[pending.rounds++] as number
      const isDone =
        this.rollCall.call(candidates, count, untilMs, nowMs) || candidates.length <= count
      if (!isDone) pending.rollCallMs = nowMs + roundMs
    })
  }

  /** This node is late, and so were its peers. Their silence then is no split, and questions add to their work. */
  #isOverloaded(nowMs: number): boolean {
    return nowMs - this.#lateReplyMs < LATE_NODE_MS && this.#load.isLate(nowMs)
  }

  /** A roll call takes the last `forwardTimeoutMs` before the next attempt, or all the time until then. */
  #roundMs(pending: PendingForward): number {
    return Math.min(this.#timeoutMsMax, nextAttemptMs(pending) - pending.sentMs) / ROUND_PARTS
  }

  /**
   * A late node of a large cluster gives the owner the time of all attempts but the last. Its peers are probably
   * as late, and further attempts would add to their work (as in Lifeguard, Dadgar et al. 2018). The last
   * attempt is for a replica: this node may have no counts.
   */
  #isLate(nowMs: number): boolean {
    return this.isInLargeCluster && this.#load.isLate(nowMs)
  }

  /**
   * The deadline of a check whose client names none. Only a late node needs it: it notices each timeout
   * late, and its stalls extend them.
   */
  defaultDeadline(nowMs: number): Deadline | undefined {
    if (!this.#isLate(nowMs) || this.#regions?.own !== undefined) return undefined
    const waitMs = Math.max(OWNERSHIP_TRANSFER_MS_MAX, FORWARD_ATTEMPTS_MAX * this.#timeoutMsMax)
    return { atMs: nowMs + waitMs, isAnswered: false }
  }

  /**
   * A peer gets the whole time until it misses it. Garbage collection or a busy machine delay a
   * healthy peer by many times its usual latency, and a fallback would then decide with older counts.
   */
  #timeoutMs(target: NodeId, nowMs: number): number {
    const regions = this.#regions
    const longestMs = this.#timeoutMsMax + REGION_WAIT_MS
    if (regions?.mayAwaitTransfer(nowMs)) return longestMs
    const { latencies, isSilent } = this.#healthOf(target)
    const ceilingMs = regions?.isRemote(target) ? longestMs : this.#timeoutMsMax
    return isSilent && !this.isInLargeCluster ? latencies.timeoutMs(ceilingMs) : ceilingMs
  }

  /** The longest delay with which the reply still arrives in time, also at a peer that has asked this node. */
  #validForMs(target: NodeId, check: InFlightCheck, deadlineMs: number, nowMs: number): number {
    const waitMs = Math.max(0, Math.min(deadlineMs, check.expiresMs ?? deadlineMs) - nowMs)
    // The histogram ends below the round trip to a distant region.
    const fastestMs = this.#regions?.isRemote(target)
      ? undefined
      : this.#healthOf(target).latencies.fastestMs
    const roundTripMs = Math.min(waitMs / 2, (fastestMs ?? waitMs) + REPLY_MS)
    return Math.min(FORWARD_STALE_MS, Math.floor(waitMs - roundTripMs))
  }

  /** Returns the span of this attempt, which is the parent of the peer's. */
  #startTrace(peer: NodeId, rule: string, parent: TraceContext): TraceContext {
    const trace = childSpan(parent, this.#random)
    this.#outbox.emit({ type: 'trace_forwarded', peer, rule, trace, parent })
    return trace
  }

  reply(peer: NodeId, key: DecidedKey, decision: ForwardedDecision, nowMs: number): void {
    this.#batches.addDecision(peer, key, decision, nowMs)
  }

  /** Sends everything since the last flush. `view`: fingerprint of the ring. */
  flush(view: number, nowMs: number): void {
    this.#batches.view = view
    this.#batches.flush(nowMs)
  }

  /** Returns the check that a decision belongs to. Undefined if the decision is late, or the peer is asked again. */
  onReply(
    from: NodeId,
    { id, verdict }: ForwardedDecision,
    nowMs: number,
  ): InFlightCheck | undefined {
    const found = this.#pending.get(id)
    const pending = found?.target === from ? found : undefined
    const health = this.#healthOf(from)
    const { circuitBreaker, latencies } = health
    health.lastReplyMs = nowMs
    health.isSilent = false
    health.lateUntilMs = 0
    if (circuitBreaker.onSuccess()) this.#outbox.emit({ type: 'breaker', peer: from, open: false })
    if (pending !== undefined) {
      this.#pending.take(id)
      if (this.#pending.size === 0) this.nextHedgeMs = Number.POSITIVE_INFINITY
      const durationMs = nowMs - pending.sentMs
      if (!pending.isRelayed && !pending.check.undoesOwnCheck) {
        latencies.record(durationMs)
        if (pending.isSenderLate && durationMs > this.#timeoutMs(from, nowMs))
          this.#lateReplyMs = nowMs
      }
      if (isAwaited(pending.check)) {
        this.#emitResult(from, 'answered', durationMs, pending.trace)
        return verdict === 'expired' ? this.#onExpired(pending, nowMs) : pending.check
      }
      this.#abandoned.add(id, pending, nowMs)
    } else this.#lateReplyMs = nowMs
    this.#emitResult(from, 'late', 0, pending?.trace)
    if (verdict === 'allowed') this.#undo(id, from, nowMs)
    return undefined
  }

  /**
   * If the reply comes before the adjustment can have expired, a clock has drifted and the peer is not
   * late. It then gets the adjustment again, without an expiry.
   */
  #onExpired(
    { check, target, sentMs, validForMs = 0 }: PendingForward,
    nowMs: number,
  ): InFlightCheck | undefined {
    const delayed = delayedBy(check, nowMs - sentMs)
    if (check.undoesOwnCheck || nowMs - sentMs >= validForMs) return delayed
    this.forward(target, delayed, undefined, nowMs, false)
    return undefined
  }

  #emitResult(peer: NodeId, result: ForwardResult, durationMs: number, trace?: TraceContext): void {
    this.#outbox.emit({ type: 'forward_result', peer, result, durationMs, trace })
  }

  /** Checks whose deadline has passed. The caller sends them to another node. */
  takeTimedOut(nowMs: number): InFlightCheck[] {
    if (nowMs < this.#nextDeadlineMs) return []
    this.#nextDeadlineMs = Number.POSITIVE_INFINITY
    return this.#takePending(nowMs, (pending, id) => {
      if (pending.deadlineMs <= nowMs) this.#waitForRelay(pending, nowMs)
      const { target, sentMs, deadlineMs, isRelayed, trace } = pending
      if (deadlineMs > nowMs) {
        this.#nextDeadlineMs = Math.min(this.#nextDeadlineMs, deadlineMs)
        return false
      }
      this.#abandoned.add(id, pending, nowMs)
      this.#emitResult(target, 'timeout', nowMs - sentMs, trace)
      if (!isRelayed) this.#onSilence(target, nowMs)
      return true
    })
  }

  /**
   * A relay that has answered the roll call is waiting for the owner, and decides the check in a moment.
   * So it gets the time of a second attempt: the next node would decide the key beside it.
   */
  #waitForRelay(pending: PendingForward, nowMs: number): void {
    const { check, target, isRelayed, attempts, rounds } = pending
    if (!isRelayed || attempts > 1 || rounds === 0 || check.action !== 'check') return
    if (!isAwaited(check) || !this.rollCall.hasAnswered(target)) return
    pending.attempts += 1
    pending.deadlineMs += Math.min(this.#timeoutMsMax, (deadlineOf(check) - nowMs) / 2)
  }

  #onSilence(peer: NodeId, nowMs: number): void {
    const health = this.#healthOf(peer)
    health.isSilent = true
    if (health.circuitBreaker.onFailure(nowMs))
      this.#outbox.emit({ type: 'breaker', peer, open: true })
  }

  /**
   * Checks for which half of the time has passed. The caller asks a second node as well, and the
   * first decision counts. Also finds the peers that are late.
   */
  takeHedged(nowMs: number): readonly InFlightCheck[] {
    this.nextHedgeMs = Number.POSITIVE_INFINITY
    const hedged: InFlightCheck[] = []
    this.#pending.forEach((pending) => {
      if (nowMs >= pending.hedgeMs) {
        const { check, isHedged } = pending
        pending.hedgeMs = isHedged ? Number.POSITIVE_INFINITY : deadlineOf(check)
        pending.isHedged = true
        if (isHedged) this.#skipIfLate(pending, nowMs)
        else if (isAwaited(check)) hedged.push(withTriedNode(check, pending.target))
      }
      this.nextHedgeMs = Math.min(this.nextHedgeMs, pending.hedgeMs, pending.rollCallMs)
    })
    return hedged
  }

  /** A peer that answers other checks is not late: the time of this client is too short for it. */
  #skipIfLate({ check, target, sentMs, isSecond }: PendingForward, nowMs: number): void {
    if (isSecond) return
    const health = this.#healthOf(target)
    if (health.lastReplyMs > sentMs) return
    const formerMs = nowMs < health.lateUntilMs ? health.silentMs : 0
    health.silentMs = Math.max(formerMs, deadlineOf(check) - sentMs)
    health.lateUntilMs = nowMs + LATE_PEER_MS
  }

  /** Returns all checks that wait for this peer. The caller sends them to another node. */
  onLinkDown(peer: NodeId, nowMs: number): InFlightCheck[] {
    this.#batches.discard(peer)
    if (this.#healthOf(peer).circuitBreaker.onLinkDown(nowMs))
      this.#outbox.emit({ type: 'breaker', peer, open: true })
    return this.#takePending(nowMs, ({ target, sentMs, trace }) => {
      if (target !== peer) return false
      this.#emitResult(peer, 'unlinked', nowMs - sentMs, trace)
      return true
    })
  }

  takeAll(nowMs: number): InFlightCheck[] {
    return this.#takePending(nowMs, () => true)
  }

  onLinkUp(peer: NodeId): void {
    this.rollCall.forget(peer)
    const health = this.#peerHealth.get(peer)
    if (health === undefined) return
    health.isSilent = false
    if (health.circuitBreaker.onSuccess()) this.#outbox.emit({ type: 'breaker', peer, open: false })
  }

  forget(peer: NodeId): void {
    this.rollCall.forget(peer)
    this.#peerHealth.delete(peer)
    this.#batches.discard(peer)
  }

  /** This node was stalled for `stallMs`: extends the deadlines of checks that it sent before. */
  compensateStall(stallMs: number, nowMs: number): void {
    this.#pending.forEach((pending) => {
      if (pending.sentMs <= nowMs - stallMs && !pending.isSenderLate) pending.deadlineMs += stallMs
    })
  }

  /**
   * Gives back what a peer has taken for a check that another node had decided meanwhile. If this
   * request is lost, the tokens count twice until they are refilled. So it is never repeated: a
   * second one would admit too much. Its answer is reported as late, and ignored.
   *
   * A peer that answers late has usually decided late. So the tokens count as taken just now: as if
   * none had been refilled, and in the current window.
   */
  #undo(id: number, peer: NodeId, nowMs: number): void {
    const abandoned = this.#abandoned.take(id, peer)
    if (abandoned === undefined) return
    const { rule, hashHi, hashLo, cost } = abandoned.check
    const undo = { id: ++this.#nextId, action: 'undo', rule, hashHi, hashLo, cost } as const
    this.#batches.addCheck(peer, { ...undo, hops: HOPS_MAX }, nowMs)
  }

  #takePending(
    nowMs: number,
    hasFailed: (pending: PendingForward, id: number) => boolean,
  ): InFlightCheck[] {
    const failed: InFlightCheck[] = []
    this.#pending.forEach((pending, id) => {
      if (!hasFailed(pending, id)) return
      this.#pending.take(id)
      const { check, target, sentMs, deadlineMs } = pending
      if (!isAwaited(check)) return
      const attempts = deadlineMs <= nowMs ? pending.attempts : 1
      failed.push(withTriedNode(delayedBy(check, nowMs - sentMs), target, attempts))
    })
    return failed
  }

  #healthOf(peer: NodeId): PeerHealth {
    let health = this.#peerHealth.get(peer)
    if (health === undefined) {
      health = {
        circuitBreaker: new CircuitBreaker(),
        latencies: new LatencyHistogram(),
        lastReplyMs: 0,
        isSilent: false,
        lateUntilMs: 0,
        silentMs: 0,
      }
      this.#peerHealth.set(peer, health)
    }
    return health
  }
}

/** After a failed attempt the next node decides as a fallback and does not forward. Neither is an undo relayed. */
function hopsAtTarget({ inRegion, triedNodes, hops, undoesOwnCheck }: InFlightCheck): number {
  if (inRegion !== undefined) return 1
  return triedNodes.length > 0 || undoesOwnCheck ? HOPS_MAX : hops + 1
}

function isLate(health: PeerHealth | undefined, withinMs: number, nowMs: number): boolean {
  return health !== undefined && nowMs < health.lateUntilMs && withinMs / 2 <= health.silentMs
}
