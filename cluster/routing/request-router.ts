import type { KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { FallbackReason } from '../event.ts'
import { handsOverAll } from '../hand-over/peers-of-leaver.ts'
import type { Membership } from '../membership/membership.ts'
import {
  type ForwardedCheck,
  type ForwardedDecision,
  type ForwardMessage,
  isUndecided,
  type ReplyMessage,
} from '../message.ts'
import type { Outbox } from '../outbox.ts'
import { RESYNC_AFTER_STALL_MS } from '../timing.ts'
import { HOPS_MAX } from '../wire/resource-limits.ts'
import type { AwaitedKeys } from './awaited-keys.ts'
import type { Forwarder } from './forwarder.ts'
import {
  delayedBy,
  hasExpired,
  type InFlightCheck,
  isAwaited,
  NO_TRIED_NODES,
  withTriedNode,
} from './in-flight-check.ts'
import { type KeyQueues, Place, type WaitReason } from './key-queues.ts'
import type { OwnershipTransfer } from './ownership-transfer.ts'
import {
  FORWARD_ATTEMPTS_MAX,
  FORWARD_TIMEOUT_MS_MAX,
  FORWARD_TIMEOUT_MS_MIN,
  OWNERSHIP_TRANSFER_MS_MAX,
} from './resource-limits.ts'
import type { Decider, RouteSelector } from './route-selector.ts'

/**
 * If a client's check failed at one node, another one is only asked while this much time is left. With
 * less it would take tokens, but answer too late.
 */
const RETRY_MS_MIN = 5
/** How long a new owner waits for the counts of a key. The node that has asked it waits a little longer. */
export const AWAITED_KEY_MS = 120

/** The peer that decides; `self`: this node; `wait`: hold it in the queue of its key. */
export type CheckRoute = Decider | 'wait'

export interface RequestRouterDependencies {
  readonly membership: Membership
  readonly routeSelector: RouteSelector
  readonly forwarder: Forwarder
  readonly ownershipTransfer: OwnershipTransfer
  readonly awaitedKeys: AwaitedKeys
  readonly keyQueues: KeyQueues
  readonly outbox: Outbox
  /** Decides a check immediately and records its admission. */
  readonly decide: (check: InFlightCheck, nowMs: number) => ForwardedDecision
}

/**
 * Routes checks from clients and peers to the node that decides them, and the decisions back. If
 * that node does not answer, the next one is tried. Each check gets a decision; if no other node
 * decides it, this one does (invariant 13).
 */
export class RequestRouter {
  readonly #membership: Membership
  readonly #routeSelector: RouteSelector
  readonly #forwarder: Forwarder
  readonly #ownershipTransfer: OwnershipTransfer
  readonly #awaitedKeys: AwaitedKeys
  readonly #keyQueues: KeyQueues
  readonly #outbox: Outbox
  readonly #decide: RequestRouterDependencies['decide']

  constructor(dependencies: RequestRouterDependencies) {
    this.#membership = dependencies.membership
    this.#routeSelector = dependencies.routeSelector
    this.#forwarder = dependencies.forwarder
    this.#ownershipTransfer = dependencies.ownershipTransfer
    this.#awaitedKeys = dependencies.awaitedKeys
    this.#keyQueues = dependencies.keyQueues
    this.#outbox = dependencies.outbox
    this.#decide = dependencies.decide
  }

  /**
   * Selects where to decide a check of this key: here if this node owns it, else at the first
   * available node of its preference list. A joiner may know the owner before it has a link to any
   * member. Then it holds the check, and does not decide it as a fallback.
   */
  route(hashHi: number, tried: readonly NodeId[], nowMs: number): CheckRoute {
    const { placement, self } = this.#membership
    if (this.holdsKey(hashHi)) return 'wait'
    if (!this.#ownershipTransfer.isPending) return this.#routeSelector.select(hashHi, tried, nowMs)
    if (placement.owner(hashHi) === self.id) return 'wait'
    const selected = this.#routeSelector.select(hashHi, tried, nowMs)
    return selected === 'self' && self.state === 'joining' ? 'wait' : selected
  }

  /** Whether requests of this key wait, even if no transfer is pending. */
  holdsKey(hashHi: number): boolean {
    return this.#keyQueues.has(hashHi) || this.#awaitedKeys.lacksOwn(hashHi)
  }

  dispatch(check: InFlightCheck, route: CheckRoute, nowMs: number): void {
    if ((route === 'self' || route === 'wait') && this.#hold(check, route, nowMs)) return
    if (route === 'self' || hasExpired(check, nowMs)) this.#decideLocally(check, nowMs)
    else if (route === 'wait' || this.#forwarder.isFull)
      this.#decideAsFallback(check, 'backlog', nowMs)
    else this.#forward(route, check, nowMs)
  }

  /** Adds the check to the queue of its key. Returns false if it need not wait, or cannot. */
  #hold(check: InFlightCheck, route: CheckRoute, nowMs: number): boolean {
    const queues = this.#keyQueues
    if (check.inRegion !== undefined || queues.isFull || hasExpired(check, nowMs)) return false
    if (queues.has(check.hashHi)) this.#enqueue(check, 'turn')
    else if (this.#awaitedKeys.fetch(check))
      this.#enqueue(check, 'key fetch', nowMs + AWAITED_KEY_MS)
    else if (route === 'wait') this.#enqueue(check, 'transfer')
    else return false
    this.#ownershipTransfer.onHeld(check, nowMs)
    return true
  }

  /** Only a fetch has `untilMs`. A transfer has one deadline for all keys: see `releaseHeld`. */
  #enqueue(check: InFlightCheck, reason: WaitReason, untilMs?: number): void {
    const place = new Place(check.hashHi, (_, nowMs) => this.#endFetch(check.hashHi, nowMs), check)
    this.#keyQueues.add(place)
    this.#keyQueues.wait(place, reason, untilMs)
  }

  /** Checks that a peer forwards to this node. `lateMs`: by how much the frame was delayed. */
  onForward(from: NodeId, { view, checks }: ForwardMessage, lateMs: number, nowMs: number): void {
    const { self, placement } = this.#membership
    // The sender has probably asked another node. Its undo would not follow a check that this node relays.
    const isTooLate = lateMs > FORWARD_TIMEOUT_MS_MAX && handsOverAll(this.#membership)
    for (const forwarded of checks) {
      const { id, action, rule, hashHi, hashLo, cost, ageMs, hops, isForHolder } = forwarded
      const { isSettlement, validForMs, requestedLeaseTokens, trace, modifiers } = forwarded
      const received: InFlightCheck = {
        rule,
        hashHi,
        hashLo,
        id,
        action,
        cost,
        ageMs,
        isSettlement,
        hops,
        isForHolder,
        requestedLeaseTokens,
        trace,
        modifiers,
        account: forwarded.account,
        atLimitForMs: forwarded.atLimitForMs,
        waitedMs: forwarded.waitedMs,
        forwardedBy: from,
        triedNodes: NO_TRIED_NODES,
        deadline: undefined,
        inRegion: undefined,
        expiresMs: validForMs === undefined ? undefined : nowMs - lateMs + validForMs,
        undoesOwnCheck: false,
        lateAfterMs: nowMs - lateMs + FORWARD_TIMEOUT_MS_MIN,
        hasSameRing: view === placement.view,
      }
      const check = validForMs === undefined ? received : delayedBy(received, lateMs)
      if (isForHolder) this.#decideLocally(check, nowMs)
      else if ((isTooLate && action === 'check') || this.#hasMoved(check, from, view, nowMs))
        this.#complete(check, movedDecision(id), self.id, nowMs)
      else this.#routeAndDispatch(check, nowMs)
    }
  }

  /**
   * Of a stale frame, only an `undo` without an expiry is executed. It gives back what this node has admitted
   * too late, and no other node gets it. The sender may still wait for the reply to another `undo`.
   */
  onStaleForward(from: NodeId, forward: ForwardMessage, lateMs: number, nowMs: number): void {
    const checks: ForwardedCheck[] = []
    for (const check of forward.checks) {
      if (check.action !== 'undo') continue
      if (check.validForMs === undefined) checks.push(delayedBy(check, lateMs))
      else this.#forwarder.reply(from, check, expiredDecision(check.id), nowMs)
    }
    this.onForward(from, { ...forward, checks }, lateMs, nowMs)
  }

  /** Decisions of a peer about checks that this node has forwarded. */
  onReply(from: NodeId, { decisions }: ReplyMessage, nowMs: number): void {
    for (const decision of decisions) {
      const check = this.#forwarder.onReply(from, decision, nowMs)
      if (check === undefined) continue
      const { verdict } = decision
      if (verdict === 'unknown_rule' && !check.inRegion)
        this.#decideAsFallback(check, verdict, nowMs)
      else if (verdict === 'moved') this.#onMoved(check, from, nowMs)
      else if (isUndecided(verdict)) this.reroute(withTriedNode(check, from), nowMs)
      else this.#complete(check, decision, from, nowMs)
    }
  }

  /**
   * When several nodes leave together, this node can know the new owner of a key before the owner does.
   * It is asked once more, because the next node would decide the key beside it.
   */
  #onMoved(check: InFlightCheck, from: NodeId, nowMs: number): void {
    const tried = withTriedNode(check, from)
    const isOwner = !check.inRegion && from === this.#membership.placement.owner(check.hashHi)
    if (isOwner && !check.triedNodes.includes(from) && mayRetry(tried, nowMs))
      this.dispatch(tried, from, nowMs)
    else this.reroute(tried, nowMs)
  }

  onLinkUp(peer: NodeId): void {
    this.#forwarder.onLinkUp(peer)
  }

  onLinkDown(peer: NodeId, nowMs: number): void {
    for (const check of this.#forwarder.onLinkDown(peer, nowMs)) this.reroute(check, nowMs)
  }

  forget(peer: NodeId): void {
    this.#forwarder.forget(peer)
  }

  /** Reroutes checks that were not answered in time. */
  tick(nowMs: number): void {
    for (const check of this.#forwarder.takeTimedOut(nowMs)) this.reroute(check, nowMs)
    this.releaseHeld(nowMs)
  }

  /** A former replica of a key has sent its counts, or a peer answers the roll call. */
  onKeyFetched(from: NodeId, key: KeyRef, nowMs: number): void {
    if (this.#forwarder.rollCall.onKeySent(from, key)) return
    if (this.#awaitedKeys.onSent(from, key.hashHi)) this.#endFetch(key.hashHi, nowMs)
  }

  #endFetch(hashHi: number, nowMs: number): void {
    this.#awaitedKeys.endFetch(hashHi)
    for (const check of this.#keyQueues.takeKey(hashHi)) this.#resume(check, nowMs)
  }

  #resume(check: InFlightCheck, nowMs: number): void {
    // Both attempts of a hedged check may have waited.
    if (!isAwaited(check)) return
    if (check.triedNodes.length > 0) this.reroute(check, nowMs)
    else this.#routeAndDispatch(check, nowMs)
  }

  /**
   * Asks the next node as well when the first one has used half of the client's time. So all nodes
   * use the same fallback for a silent owner. If this node is next, it decides at the deadline.
   */
  hedge(nowMs: number): void {
    this.#forwarder.callRoll((check) => this.#routeSelector.candidates(check, nowMs), nowMs)
    for (const check of this.#forwarder.takeHedged(nowMs)) {
      if (check.inRegion || !mayRetry(check, nowMs) || this.#forwarder.isFull) continue
      const route = this.route(check.hashHi, check.triedNodes, nowMs)
      if (route !== 'self' && route !== 'wait') this.#forward(route, check, nowMs)
    }
  }

  #forward(target: NodeId, check: InFlightCheck, nowMs: number): void {
    const owner = this.#membership.placement.owner(check.hashHi)
    this.#forwarder.forward(target, check, owner, nowMs)
  }

  /**
   * Sends an undecided check to the next candidate, or decides it here. The check never goes back
   * to the peer that forwarded it, which would be a loop (invariant 12). If that peer owns the key
   * by now, it gets `moved` and decides the check itself.
   */
  reroute(check: InFlightCheck, nowMs: number): void {
    if (check.inRegion === undefined) this.#rerouteOnRing(check, nowMs)
    else if (check.inRegion === 'allotment') {
      this.#routeAndDispatch({ ...check, inRegion: undefined, triedNodes: NO_TRIED_NODES }, nowMs)
    } else {
      const next = this.#routeSelector.selectInRegion(check.hashHi, check.triedNodes, nowMs)
      this.dispatch(check, mayRetry(check, nowMs) ? next : 'self', nowMs)
    }
  }

  #rerouteOnRing(check: InFlightCheck, nowMs: number): void {
    const { placement, self } = this.#membership
    const { hashHi, triedNodes } = check
    const senders = forwardingPeers(check)
    const owner = placement.owner(hashHi)
    if (owner !== undefined && senders.includes(owner)) {
      this.#complete(check, movedDecision(check.id), self.id, nowMs)
      return
    }
    const route = mayRetry(check, nowMs)
      ? this.route(hashHi, [...senders, ...triedNodes], nowMs)
      : 'self'
    if (route === 'self') this.#decideUnforwarded(check, 'owner_unreachable', nowMs)
    else this.dispatch(check, route, nowMs)
  }

  /**
   * Routes the checks that need not wait for an ownership transfer any longer. Those that have waited
   * for the maximum time are decided here, because another node would need further time.
   */
  releaseHeld(nowMs: number): void {
    const isOverdue = this.#ownershipTransfer.isOverdue(nowMs)
    this.#ownershipTransfer.update(nowMs)
    if (this.#keyQueues.routedCount === 0 || !this.#ownershipTransfer.mayRelease) return
    for (const check of this.#keyQueues.takeAll('transfer')) {
      if (!isAwaited(check) || isStale(check, nowMs)) continue
      if (isOverdue) this.#decideUnforwarded(check, 'owner_unreachable', nowMs)
      else this.#resume(check, nowMs)
    }
  }

  /** Decides all waiting checks here. */
  decideAll(nowMs: number): void {
    for (const check of this.#forwarder.takeAll(nowMs)) {
      // The peer still gets the undo.
      this.#decideLocally(check.undoesOwnCheck ? { ...check, cost: 0 } : check, nowMs)
    }
    this.#ownershipTransfer.stopWaiting()
    const queues = this.#keyQueues
    for (const check of [...queues.takeAll('transfer'), ...queues.takeAll('key fetch')])
      if (isAwaited(check)) this.#decideLocally(check, nowMs)
    queues.wakeOverdue(nowMs, Number.POSITIVE_INFINITY)
  }

  #routeAndDispatch(check: InFlightCheck, nowMs: number): void {
    const { hashHi, hops } = check
    if (hops >= HOPS_MAX) this.#decideUnforwarded(check, 'hop_limit', nowMs)
    else this.dispatch(check, this.route(hashHi, forwardingPeers(check), nowMs), nowMs)
  }

  /**
   * Whether the sender gets `moved`, and decides the check itself or sends it to another node. This
   * happens if it forwarded the check before it became the owner, or before it knew of a ring
   * change that this node knows. Otherwise a third node with fewer counts would decide the key at
   * the same time as the owner.
   */
  #hasMoved(check: InFlightCheck, sender: NodeId, view: number, nowMs: number): boolean {
    const { hashHi, hops } = check
    const { placement, self, ringChangedMs } = this.#membership
    const owner = placement.owner(hashHi)
    if (hops < HOPS_MAX) return owner === sender
    // It gives back what this node has admitted too late, and its sender would not ask another node.
    if (check.action === 'undo' && check.expiresMs === undefined) return false
    const isInFlux = view !== placement.view && nowMs - ringChangedMs < OWNERSHIP_TRANSFER_MS_MAX
    return owner !== self.id && (isInFlux || self.state === 'left')
  }

  /** Decides the check at this node, even if another node owns the key. */
  #decideUnforwarded(check: InFlightCheck, reason: FallbackReason, nowMs: number): void {
    const { placement, self } = this.#membership
    const isOwner = placement.owner(check.hashHi) === self.id
    if (isOwner) this.dispatch(check, this.#ownershipTransfer.isPending ? 'wait' : 'self', nowMs)
    else if (!this.#hold(check, 'self', nowMs)) this.#decideAsFallback(check, reason, nowMs)
  }

  #decideAsFallback(check: InFlightCheck, reason: FallbackReason, nowMs: number): void {
    this.#outbox.emit({ type: 'fallback', reason })
    this.#decideLocally(check, nowMs)
  }

  #decideLocally(check: InFlightCheck, nowMs: number): void {
    const decision = hasExpired(check, nowMs)
      ? expiredDecision(check.id)
      : this.#decide(check, nowMs)
    this.#complete(check, decision, this.#membership.self.id, nowMs)
  }

  #complete(
    check: InFlightCheck,
    decision: ForwardedDecision,
    decidedByNode: NodeId,
    nowMs: number,
  ): void {
    const { id, forwardedBy, deadline, inRegion } = check
    if (deadline !== undefined) deadline.isAnswered = true
    if (forwardedBy === undefined) {
      this.#outbox.complete({ id, decision, decidedByNode, isInRegion: inRegion !== undefined })
      return
    }
    const { trace, rule, hashHi } = check
    const owner = this.#membership.placement.owner(hashHi)
    if (trace !== undefined) {
      const { verdict } = decision
      const peer = forwardedBy
      this.#outbox.emit({ type: 'trace_decided', peer, rule, trace, verdict, decidedByNode, owner })
    }
    // A peer with another ring may take this node for the owner, and its answer for exact.
    const isDegraded = decidedByNode !== owner && !check.isForHolder
    const reply = isDegraded ? { ...decision, id, isDegraded } : withId(id, decision)
    this.#forwarder.reply(forwardedBy, check, reply, nowMs)
  }
}

/** Whether another node may be asked, after some have not decided the check. */
function mayRetry({ triedNodes, deadline }: InFlightCheck, nowMs: number): boolean {
  const isInTime = deadline === undefined || deadline.atMs - nowMs >= RETRY_MS_MIN
  return isInTime && triedNodes.length < FORWARD_ATTEMPTS_MAX
}

/** Whether the check of a peer was held through a stall of this node. Another node has decided it long ago. */
function isStale({ action, lateAfterMs }: InFlightCheck, nowMs: number): boolean {
  return action === 'check' && nowMs - (lateAfterMs ?? nowMs) > RESYNC_AFTER_STALL_MS
}

/** No copy if this node has made the decision: it has the right id already. */
function withId(id: number, decision: ForwardedDecision): ForwardedDecision {
  return decision.id === id ? decision : { ...decision, id }
}

export function movedDecision(id: number): ForwardedDecision {
  const verdict = 'moved'
  return { id, verdict, limit: 0, remaining: 0, retryAfterMs: 0, resetMs: 0, delayMs: 0 }
}

function expiredDecision(id: number): ForwardedDecision {
  return { ...movedDecision(id), verdict: 'expired' }
}

/** The peer that forwarded a check here, if any. */
function forwardingPeers({ forwardedBy }: InFlightCheck): readonly NodeId[] {
  return forwardedBy === undefined ? [] : [forwardedBy]
}
