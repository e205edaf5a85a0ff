import type { ClusterEvent } from '../../cluster/event.ts'
import type { Action, ForwardedCheck, Message, Verdict } from '../../cluster/message.ts'
import type { OutboundMessage } from '../../cluster/outbox.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Answer, Reason } from '../../src/core/limiter/check.ts'
import type { LimitPolicy } from '../../src/core/limiter/policy.ts'
import { ruleOfLimitsName } from '../../src/core/limiter/tables/limits-name.ts'
import type { Admission as Report } from '../../src/core/node/overshoot/report-channel.ts'
import { getOrCreate } from './maps.ts'
import type { IndividualLimits } from './workload/individual-limits.ts'

/**
 * A change of a key by a node, at the time of its decision: admitted tokens, a refund, a penalty,
 * a drain or a reset.
 */
export interface Admission {
  readonly atMs: number
  readonly node: NodeId
  readonly rule: string
  /** The key's hash in hex, by which nodes identify it. */
  readonly key: string
  readonly cost: number
  /**
   * Default: a check was admitted. A claim takes nothing; see `Observer.onClaim`. Drains and resets
   * have no cost: their tokens depend on the level.
   */
  readonly action?: EntryAction | undefined
  /** For a refund: it takes back a check, so all limits get their tokens, also beside permits. */
  readonly isUndo?: boolean | undefined
  /** The key's own limits, by which the node has decided. Default: those of the rule. */
  readonly limits?: readonly LimitPolicy[] | undefined
  /** The limits of the rule at the node. Default: those with which the run began. */
  readonly ruleLimits?: readonly LimitPolicy[] | undefined
  /** For a check that may wait: the time until its work starts. */
  readonly delayMs?: number | undefined
  readonly isLowPriority?: boolean | undefined
  /** For tokens that were leased, or admitted out of a lease. */
  readonly lease?: LeaseAdmission | undefined
  /** The asked node has admitted the check at once. No node counts it before its `Booking`. */
  readonly isAtOnce?: boolean | undefined
}

/** A node counts a check that was admitted at once. */
export interface Booking extends Admission {
  /** The time for which it counts, by this node's clock. */
  readonly admittedMs: number
}

export type EntryAction = Action | 'claim'

/** The cost of an entry. A drain does not take the cost that it names. */
export function entryCost(action: Action, cost: number): number {
  return action === 'drain' ? 0 : cost
}

/** Whether an entry can change the tokens of its key. */
function changesKey({ action, cost }: Admission): boolean {
  return cost > 0 || action === 'drain' || action === 'reset'
}

/**
 * Leased tokens have two entries: one when their owner counts them, and one when a client gets
 * them.
 */
export type LeaseAdmission =
  /** The node has counted them for another node, which may admit them within `forMs`. */
  | { readonly type: 'issued'; readonly to: NodeId; readonly forMs: number }
  | { readonly type: 'spent' }

/** A decision that a node has received, until the node reports what it does with it. */
interface ReceivedDecision {
  readonly check: ForwardedCheck | undefined
  readonly verdict: Verdict
}

/**
 * Records everything that any node admits, charges or refunds, even if the client gets no answer.
 * It reads the messages between nodes and the answers to clients, and never the state of a node.
 *
 * A reply that allows a check is an admission by its sender, unless the sender only relays a
 * decision that it received in the same turn. A node reports each received decision in an event, in
 * order: `answered` if it was waiting for it, and then it relays the decision immediately;
 * otherwise `late`.
 */
export class AdmissionLedger {
  readonly entries: Admission[] = []
  /** Forwarded checks by sender, receiver and id, until their replies arrive. */
  readonly #forwardedChecks = new Map<NodeId, Map<NodeId, Map<number, ForwardedCheck>>>()
  /** Forwarded checks to which a reply was sent. */
  readonly #repliedChecks = new WeakSet<ForwardedCheck>()
  /** By node, and by the peer that decided. */
  readonly #receivedDecisions = new Map<NodeId, Map<NodeId, ReceivedDecision[]>>()
  /** Received decisions that a node will relay, by node, action, cost and key. */
  readonly #relayedDecisions = new Map<string, number>()

  /** The last claim of each key that has had limits of its own. */
  readonly #claims = new Map<string, Admission>()
  readonly #individualLimits: IndividualLimits
  /** Called for every new entry. */
  readonly #onRecord: (entry: Admission) => void

  constructor(individualLimits: IndividualLimits, onRecord: (entry: Admission) => void) {
    this.#individualLimits = individualLimits
    this.#onRecord = onRecord
  }

  /** Entries of admitted checks. */
  get admittedChecks(): readonly Admission[] {
    return this.entries.filter(isAdmittedCheck)
  }

  /** A node has started. Decisions that its last process received are obsolete. */
  onNodeStart(node: NodeId): void {
    this.#receivedDecisions.delete(node)
  }

  /** A node answers its own client. `decider` is the node that decided. */
  onAnswer(decision: Admission, answer: Answer, decider: NodeId): void {
    const { node, action } = decision
    const isLeased = answer.decidedBy === 'lease'
    const entry: Admission = isLeased ? { ...decision, lease: { type: 'spent' } } : decision
    const isForOwner = isLeased || answer.decidedBy === 'cache'
    if (decider === node && !isForOwner) this.recordClaim(entry)
    if (!hasEffect(action, answer.reason)) return
    if (decider === node) this.record(entry)
    else this.recordUnlessRelayed(entry)
  }

  /** Records a node's own decision for its own client, as the owner or as a fallback. */
  record(entry: Admission): void {
    if (changesKey(entry)) this.#add(entry)
  }

  /**
   * A node has counted requests that an Envoy has reported. They take tokens like a penalty. With cost
   * 0, it only asks for a quota, which gives the key its limits like a check.
   */
  recordReported(reported: Omit<Admission, 'action'>): void {
    const entry: Admission = { ...reported, action: 'penalise' }
    this.recordClaim({ ...entry, cost: 1 })
    this.record(entry)
  }

  /** A booking is no entry, because its check has one already. */
  bookingOf(node: NodeId, { rule: name, key, cost, admittedMs }: Report, atMs: number): Booking {
    const rule = ruleOfLimitsName(name)
    const limits = this.#individualLimits.named(name)
    const ruleLimits = this.#individualLimits.ofRule(node, rule)
    return {
      atMs,
      node,
      rule,
      key: keyHashHex(key.hi, key.lo),
      cost,
      limits,
      ruleLimits,
      admittedMs,
    }
  }

  #add(entry: Admission): void {
    this.entries.push(entry)
    this.#onRecord(entry)
  }

  /**
   * Everything that would change the tokens of a key gives it the limits that it contains, even if
   * it is refused.
   */
  recordClaim(decision: Admission): void {
    const { rule, key, node, limits, ruleLimits } = decision
    if (!this.#individualLimits.areUsed || !changesKey(decision)) return
    const name = `${rule}/${key}`
    const last = this.#claims.get(name)
    if (last === undefined && limits === undefined && ruleLimits === undefined) return
    const isSameDecider = last?.node === node || decision.isAtOnce
    if (last && isSameDecider && last.limits === limits && last.ruleLimits === ruleLimits) return
    const claim: Admission = { ...decision, cost: 0, action: 'claim' }
    this.#claims.set(name, claim)
    this.#add(claim)
  }

  /**
   * A node sends a message. A reply that allows a check is an admission by the sender at this time.
   */
  onSend(from: NodeId, outbound: OutboundMessage, atMs: number): void {
    if (outbound.type !== 'send') return
    const { to, message } = outbound
    if (message.type === 'forward') {
      const receivers = getOrCreate(this.#forwardedChecks, from, () => new Map())
      const checks = getOrCreate(receivers, to, () => new Map())
      for (const check of message.checks) checks.set(check.id, check)
    } else if (message.type === 'reply') {
      const checks = this.#forwardedChecks.get(to)?.get(from)
      for (const { id, verdict, lease, delayMs } of message.decisions) {
        const check = checks?.get(id)
        if (check !== undefined) this.#repliedChecks.add(check)
        const mayClaim = this.#individualLimits.areUsed
        if (check === undefined || (!hasEffect(check.action, verdict) && !mayClaim)) continue
        const entry = this.#entryOf(check, from, atMs, delayMs)
        const isApplied = hasEffect(check.action, verdict)
        if (isApplied && this.#takeRelayed(entry)) continue
        this.recordClaim(entry)
        if (!isApplied) continue
        this.record(entry)
        if (lease === undefined) continue
        const { tokens, forMs } = lease
        this.record({ ...entry, cost: tokens, lease: { type: 'issued', to, forMs } })
      }
    }
  }

  #entryOf(check: ForwardedCheck, node: NodeId, atMs: number, delayMs = 0): Admission {
    const { action, cost, rule: limitsName, hashHi, hashLo, modifiers } = check
    const rule = ruleOfLimitsName(limitsName)
    const limits = this.#individualLimits.named(limitsName)
    // A node undoes a check of its own that two nodes have decided.
    const isUndo = action === 'undo'
    return {
      atMs,
      node,
      rule,
      key: keyHashHex(hashHi, hashLo),
      cost: entryCost(action, cost),
      action: isUndo ? 'refund' : action,
      isUndo,
      limits,
      ruleLimits: this.#individualLimits.ofRule(node, rule),
      delayMs: modifiers?.maxWaitMs === undefined ? undefined : delayMs,
      isLowPriority: modifiers?.isLowPriority,
      lease: undefined,
      isAtOnce: false,
    }
  }

  /** The node may have made refunds or resets for the peer, and can no longer answer. */
  #onLinkDown(node: NodeId, peer: NodeId, atMs: number): void {
    const checks = this.#forwardedChecks.get(peer)?.get(node)
    for (const check of checks?.values() ?? []) {
      const isRefund = check.action !== 'check' && check.action !== 'penalise'
      if (isRefund && !this.#repliedChecks.has(check)) this.record(this.#entryOf(check, node, atMs))
    }
  }

  /** A node has received and decoded a message. */
  onReceive(node: NodeId, from: NodeId, message: Message): void {
    if (message.type !== 'reply') return
    const checks = this.#forwardedChecks.get(node)?.get(from)
    const deciders = getOrCreate(this.#receivedDecisions, node, () => new Map())
    const decisions = getOrCreate(deciders, from, () => [])
    for (const { id, verdict } of message.decisions) {
      decisions.push({ check: checks?.get(id), verdict })
      checks?.delete(id)
    }
    // Removes empty entries, because a thousand nodes form a million pairs, of which few
    // communicate at any time.
    if (checks?.size === 0) this.#forwardedChecks.get(node)?.delete(from)
  }

  /** A node reports what it did with the oldest decision that it received from a peer. */
  onEvent(node: NodeId, event: ClusterEvent, atMs: number): void {
    if (event.type === 'link' && !event.up) this.#onLinkDown(node, event.peer, atMs)
    if (event.type !== 'forward_result') return
    const { peer, result } = event
    if (result !== 'answered' && result !== 'late') return
    const pending = this.#receivedDecisions.get(node)?.get(peer)
    const decision = pending?.shift()
    if (pending?.length === 0) this.#receivedDecisions.get(node)?.delete(peer)
    if (result === 'late' || decision?.check === undefined) return
    const { hashHi, hashLo, action, cost } = decision.check
    if (!hasEffect(action, decision.verdict)) return
    const relayedKey = relayedDecisionKey(
      node,
      action,
      entryCost(action, cost),
      keyHashHex(hashHi, hashLo),
    )
    this.#relayedDecisions.set(relayedKey, (this.#relayedDecisions.get(relayedKey) ?? 0) + 1)
  }

  /**
   * A node tells its own client that another node allowed a check. Messages to peers come before
   * answers to clients. If the relayed decision was matched with a reply to a peer, the node
   * decided the peer's check itself, at the same cost.
   */
  recordUnlessRelayed(entry: Admission): void {
    if (!this.#takeRelayed(entry)) this.record(entry)
  }

  /** Whether this node only relays the decision of another node. */
  #takeRelayed({ node, action = 'check', cost, key }: Admission): boolean {
    if (this.#relayedDecisions.size === 0) return false
    const name = relayedDecisionKey(node, action, cost, key)
    const count = this.#relayedDecisions.get(name) ?? 0
    if (count === 0) return false
    if (count === 1) this.#relayedDecisions.delete(name)
    else this.#relayedDecisions.set(name, count - 1)
    return true
  }
}

/**
 * Whether a decision has changed the tokens of the key. Only checks can be refused. The answer to
 * an adjustment says whether the key owes tokens afterwards.
 */
function hasEffect(action: EntryAction = 'check', verdict: Verdict | Reason): boolean {
  if (verdict === 'allowed' || verdict === 'under_limit') return true
  const isUndone = ['overloaded', 'unknown_rule', 'moved', 'expired'].includes(verdict)
  return action !== 'check' && !isUndone
}

/** Whether an entry is an admitted check. */
export function isAdmittedCheck({ action = 'check', lease }: Admission): boolean {
  return action === 'check' && lease?.type !== 'issued'
}

function relayedDecisionKey(node: NodeId, action: EntryAction, cost: number, key: string): string {
  return `${node} ${action} ${cost} ${key}`
}

/** Keys seen lately, by the high word of their hash. */
const knownKeys = new Map<number, { readonly hashLo: number; readonly hex: string }>()
const KNOWN_KEYS_MAX = 65_536

/**
 * A key's hash in hex. Usually the same string object as before, which maps find faster than an
 * equal one.
 */
export function keyHashHex(hashHi: number, hashLo: number): string {
  const known = knownKeys.get(hashHi)
  if (known?.hashLo === hashLo) return known.hex
  const hex = hashHi.toString(16).padStart(8, '0') + hashLo.toString(16).padStart(8, '0')
  if (knownKeys.size >= KNOWN_KEYS_MAX) knownKeys.clear()
  knownKeys.set(hashHi, { hashLo, hex })
  return hex
}
