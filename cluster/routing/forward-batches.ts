import type { KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { ForwardedCheck, ForwardedDecision } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import type { ReplicatedState } from '../replicated-state.ts'
import {
  FRAME_CHECKS_MAX,
  FRAME_RULE_NAMES_LENGTH_MAX,
  MESSAGE_RULES_MAX,
} from '../wire/resource-limits.ts'

export type DecidedKey = KeyRef & Pick<ForwardedCheck, 'account'>

/** A limit in a usage, with its ended period, needs the room of so many decisions. */
export const USAGE_ROOM = 2

/** Checks and decisions for one peer since the last flush. */
interface Batch {
  readonly peer: NodeId
  isOpen: boolean
  checks: ForwardedCheck[]
  /** The distinct rules of `checks`. A frame holds at most `MESSAGE_RULES_MAX`. */
  rules: string[]
  /** The sum of the lengths of `rules`. */
  ruleNamesLength: number
  /** The room for the optional fields of `checks` and for the usage of `decisions`, counted in checks. */
  options: number
  usages: number
  decisions: ForwardedDecision[]
  decidedKeys: KeyRef[]
}

/**
 * Collects what is sent to each peer. All checks for one peer between two calls of `flush` travel in
 * one frame, together with this node's counts of their keys. So do all decisions.
 */
export class ForwardBatches {
  readonly #state: ReplicatedState
  readonly #outbox: Outbox
  readonly #batches = new Map<NodeId, Batch>()
  /** Those that were used since the last flush. */
  #open: Batch[] = []
  /** Fingerprint of the ring, sent with each frame. */
  view = 0

  constructor(state: ReplicatedState, outbox: Outbox) {
    this.#state = state
    this.#outbox = outbox
  }

  addCheck(peer: NodeId, check: ForwardedCheck, nowMs: number): void {
    const batch = this.#batchFor(peer)
    const { checks, rules } = batch
    checks.push(check)
    if (!rules.includes(check.rule)) {
      rules.push(check.rule)
      batch.ruleNamesLength += check.rule.length
    }
    if (check.account !== undefined) batch.options += 1
    if ((check.atLimitForMs ?? check.waitedMs) !== undefined) batch.options += 1
    const isFull =
      checks.length + batch.options >= FRAME_CHECKS_MAX ||
      rules.length >= MESSAGE_RULES_MAX ||
      batch.ruleNamesLength > FRAME_RULE_NAMES_LENGTH_MAX
    if (isFull) this.#sendChecks(batch, nowMs)
  }

  addDecision(peer: NodeId, key: DecidedKey, decision: ForwardedDecision, nowMs: number): void {
    const batch = this.#batchFor(peer)
    batch.decisions.push(decision)
    // A read of the usage changes nothing, so an operator can watch the counts arrive by gossip.
    if (key.account?.usage !== 'only') batch.decidedKeys.push(key)
    batch.usages += USAGE_ROOM * (decision.usage?.length ?? 0)
    if (batch.decisions.length + batch.usages >= FRAME_CHECKS_MAX) this.#sendDecisions(batch, nowMs)
  }

  /** Sends nothing to this peer. */
  discard(peer: NodeId): void {
    this.#batches.delete(peer)
    this.#open = this.#open.filter((batch) => batch.peer !== peer)
  }

  /** Sends all batches. */
  flush(nowMs: number): void {
    if (this.#open.length === 0) return
    for (const batch of this.#open) {
      batch.isOpen = false
      if (batch.checks.length > 0) this.#sendChecks(batch, nowMs)
      if (batch.decisions.length > 0) this.#sendDecisions(batch, nowMs)
    }
    this.#open = []
  }

  #sendChecks(batch: Batch, nowMs: number): void {
    const { peer, checks } = batch
    const counts = this.#state.countsOf(distinctKeys(checks), { type: 'all', except: peer }, nowMs)
    this.#outbox.send(peer, { type: 'forward', sentMs: nowMs, view: this.view, checks, counts })
    batch.checks = []
    batch.rules = []
    batch.ruleNamesLength = 0
    batch.options = 0
  }

  #sendDecisions(batch: Batch, nowMs: number): void {
    const { peer, decisions, decidedKeys } = batch
    const counts = this.#state.countsOf(distinctKeys(decidedKeys), { type: 'self' }, nowMs)
    this.#outbox.send(peer, { type: 'reply', view: this.view, decisions, counts })
    batch.decisions = []
    batch.decidedKeys = []
    batch.usages = 0
  }

  #batchFor(peer: NodeId): Batch {
    let batch = this.#batches.get(peer)
    if (batch === undefined) {
      batch = {
        peer,
        isOpen: false,
        checks: [],
        rules: [],
        ruleNamesLength: 0,
        options: 0,
        usages: 0,
        decisions: [],
        decidedKeys: [],
      }
      this.#batches.set(peer, batch)
    }
    if (!batch.isOpen) this.#open.push(batch)
    batch.isOpen = true
    return batch
  }
}

/**
 * Removes duplicates, so that a hundred checks of a hot key carry its counts once. It remembers one key
 * for each of its slots. So a duplicate may stay, which only costs bytes.
 */
function distinctKeys(keys: readonly KeyRef[]): readonly KeyRef[] {
  if (keys.length === 1) return keys
  const slots = new Array<KeyRef | undefined>(2 * keys.length)
  return keys.filter((key) => {
    const slot = (key.hashLo >>> 1) % slots.length
    const seen = slots[slot]
    slots[slot] = key
    return seen?.hashLo !== key.hashLo || seen.hashHi !== key.hashHi || seen.rule !== key.rule
  })
}
