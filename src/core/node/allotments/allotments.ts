import {
  type AllotmentHandler,
  type AllotmentMessage,
  type AllotmentRecall,
  type AllotmentReport,
  type AllotmentTransferMessage,
  type AllotmentUpdate,
  type AllotmentUpdateMessage,
  NO_PROXY,
  OTHER_LIMITS,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import {
  ALLOTMENT_MS,
  ALLOTMENT_RENEWAL_MS,
  ALLOTMENTS_MAX,
} from '../../../../cluster/regions/resource-limits.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import type { InFlightCheck } from '../../../../cluster/routing/in-flight-check.ts'
import { IDLE_TICK_MS } from '../../../../cluster/timing.ts'
import { FRAME_ALLOTMENTS_MAX } from '../../../../cluster/wire/resource-limits.ts'
import { type KeyRef, NO_COUNTS } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { Decision } from '../../limiter/decision.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { Limiter } from '../../limiter/limiter.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { asksForUsage } from '../account.ts'
import { decideWithShare, type LimitShare } from '../limit-share.ts'
import type { ModifierSource } from '../modifier-source.ts'
import { AllotmentLedger, type IssuedAllotment } from './allotment-ledger.ts'
import { sumOf } from './division.ts'
import { type ChargedAction, EnvoyAdjustments } from './envoy-adjustments.ts'
import { countsReports } from './envoy-allotment.ts'
import {
  ALLOTTED_RETRY_MS,
  awaitsAllotted,
  type HeldAllotment,
  keyNumber,
  limitsIdOf,
  refusal,
  slowestRate,
} from './held-allotment.ts'
import { RegionAllotment } from './region-allotment.ts'

type Check = Pick<InFlightCheck, 'action' | 'cost' | 'modifiers' | 'account'> & {
  readonly forwardedBy?: NodeId | undefined
}

interface Report {
  readonly allotment: HeldAllotment
  readonly report: AllotmentReport
}

interface Request {
  readonly owner: NodeId
  readonly askedMs: number
  readonly allotments: readonly HeldAllotment[]
}

/**
 * An allotment is a share of the rate and burst of a key, for a few seconds. Its holder decides
 * checks without asking the key's owner. A holder is a node that decides for its region, or an
 * Envoy, for which a node acts.
 *
 * A node has both roles:
 *
 * - As a holder, it reports its demand to the owner about once a second, and gets a new update.
 * - As an owner, it answers these reports from its `AllotmentLedger`.
 */
export class Allotments implements AllotmentHandler {
  readonly ledger: AllotmentLedger
  readonly #limiter: Limiter
  readonly #replica: Replica
  readonly #modifiers: ModifierSource
  readonly #held = new Set<HeldAllotment>()
  readonly #ofRegion = new Map<number, RegionAllotment>()
  readonly #ofEnvoys = new Map<number, Set<HeldAllotment>>()
  readonly #envoyAdjustments = new EnvoyAdjustments()
  /** Allotments whose report does not wait for others: new and recalled ones. */
  #urgent: HeldAllotment[] = []
  #withUrgentCounts: RegionAllotment[] = []
  /** Recalls that were not sent yet, by holder. */
  readonly #recalls = new Map<NodeId, AllotmentRecall[]>()
  readonly #requests = new Map<number, Request>()
  #lastId: number
  /** The Envoy number of this node's own allotments of keys that it shares with Envoys. */
  readonly #ownEnvoyNumber: number
  #renewedMs = Number.NEGATIVE_INFINITY

  /** False until this node holds an allotment, or hears of one. Until then, checks and flushes ask nothing else. */
  #isUsed = false

  constructor(limiter: Limiter, replica: Replica, modifiers: ModifierSource) {
    this.#limiter = limiter
    this.#replica = replica
    this.#modifiers = modifiers
    this.ledger = new AllotmentLedger({
      replica,
      stateOf: (rule) => limiter.rule(rule),
      dividedLimitsId: (state) => this.#dividedLimitsId(state),
      onRecall: (holder, recall) => this.#recall(holder, recall),
    })
    // Updates for an earlier process of this node may still arrive. The ids start at a number that
    // differs for each process, so that such an update matches no request.
    this.#lastId = replica.membership.self.incarnation % 2 ** 31
    this.#ownEnvoyNumber = this.nextEnvoyNumber()
  }

  get heldCount(): number {
    return this.#held.size
  }

  /** Whether `flush` has counts, recalls or reports that must not wait for the next tick. */
  get hasUrgentMessages(): boolean {
    if (!this.#isUsed) return false
    return this.#withUrgentCounts.length + this.#recalls.size + this.#urgent.length > 0
  }

  /** Asks for the allotment and renews it from now on. False if this node holds too many. */
  hold(allotment: HeldAllotment): boolean {
    this.#isUsed = true
    if (this.#held.size >= ALLOTMENTS_MAX) return false
    this.#held.add(allotment)
    this.#urgent.push(allotment)
    if (allotment instanceof RegionAllotment) return true
    const number = keyNumber(allotment.key)
    this.#ofEnvoys.set(number, (this.#ofEnvoys.get(number) ?? new Set()).add(allotment))
    return true
  }

  /**
   * Returns a number by which the owner tells this node's Envoys apart. An earlier process of this
   * node has probably not used it.
   */
  nextEnvoyNumber(): number {
    return ++this.#lastId
  }

  regionAllotment(key: KeyHash): RegionAllotment | undefined {
    return this.#ofRegion.get(keyNumber(key))
  }

  /**
   * Whether the allotment of a region may decide the check. Adjustments, checks with cost 0, slots
   * and lowered limits need the level of the whole key, which only its owner has.
   */
  isForRegion(state: RuleState, check: Check): boolean {
    if (!state.hasAllotments || check.action !== 'check' || check.cost === 0) return false
    return this.#replica.regions.areKnown && this.#isPlain(state, check) && !asksForUsage(check)
  }

  #dividedLimitsId(state: RuleState): number {
    const isDivided = state.hasAllotments && this.#modifiers.percentOf(state) === 100
    return isDivided ? limitsIdOf(state.rule.limits) : OTHER_LIMITS
  }

  #isPlain(state: RuleState, { modifiers }: Check): boolean {
    return modifiers === undefined && this.#modifiers.percentOf(state) === 100
  }

  /**
   * Decides a check by this node's allotment of the key, and asks for one if there is none. Returns
   * undefined if the allotment cannot decide the check.
   *
   * An owner among Envoys does not hold the allotment of a region. It needs a share for its checks
   * because Envoys divide the key's rate among themselves.
   */
  decide(
    state: RuleState,
    key: KeyHash,
    cost: number,
    nowMs: number,
    role: 'holder' | 'owner' | 'owner among Envoys' = 'holder',
  ): Decision | undefined {
    if (this.#replica.membership.self.state !== 'active') return undefined
    const competesWithEnvoys = role === 'owner among Envoys'
    let allotment = this.regionAllotment(key)
    const isOther = allotment?.isClosed || (allotment?.proxy !== NO_PROXY) !== competesWithEnvoys
    if (allotment === undefined || isOther || !hasLimitsOf(allotment, state)) {
      if (allotment !== undefined) this.#release(allotment)
      allotment = new RegionAllotment(
        state,
        key,
        competesWithEnvoys ? this.#ownEnvoyNumber : NO_PROXY,
        nowMs,
      )
      if (!this.hold(allotment)) return undefined
      this.#ofRegion.set(keyNumber(key), allotment)
    }
    const wasUrgent = allotment.hasUrgentCounts
    const decision = allotment.decide(cost, nowMs, role !== 'holder')
    if (role === 'holder' && !wasUrgent && allotment.hasUrgentCounts)
      this.#withUrgentCounts.push(allotment)
    // The owner gets a due report before the check, because it still reserves the tokens of the last one.
    const isDue = allotment.dueMs <= nowMs && allotment.requestId === undefined
    if (decision === undefined && isDue) this.#urgent.push(allotment)
    return decision
  }

  /**
   * Keeps the owner of a key from admitting tokens that it has allotted to others. Returns undefined
   * if the limits alone decide: the key has no allotments, or they leave room for the check.
   */
  decideAtOwner(
    state: RuleState,
    key: KeyHash,
    check: Check,
    share: LimitShare,
    nowMs: number,
  ): Decision | undefined {
    const { ledger } = this
    const { cost, forwardedBy } = check
    // Internal rules count resets and slots under the hash of the key.
    if (!this.#isUsed || ledger.keyCount === 0 || state.rule.isInternal) return undefined
    ledger.followLimits(state, key)
    if (cost === 0) return undefined
    ledger.recallFor(state, key, check, share, nowMs)
    const others = this.otherAllotments(key, nowMs)
    if (others.length === 0) return undefined

    // Busy holders would get the whole rate and leave nothing for the checks that the owner decides.
    // So the owner competes with an allotment of its own. Among regions, it uses that for checks
    // from its own region. Among Envoys, it uses it for all checks without modifiers.
    const hasEnvoys = others.some(isOfEnvoy)
    // An allotment among Envoys refills even while the key owes tokens.
    if (hasEnvoys && this.#envoyAdjustments.owesPenalty(state, key, nowMs)) return undefined
    const isForRegion = this.isForRegion(state, check)
    const usesOwnAllotment = isForRegion
      ? forwardedBy === undefined || !this.#replica.regions.isRemote(forwardedBy)
      : hasEnvoys && this.#isPlain(state, check)
    const role = isForRegion ? 'owner' : 'owner among Envoys'
    const byAllotment = usesOwnAllotment && this.decide(state, key, cost, nowMs, role)
    if (byAllotment) return byAllotment
    if (hasEnvoys) return this.#decideBesideEnvoys(state, key, check, share, nowMs)

    if (ledger.hasRoom(state, key, cost, share, nowMs)) return undefined
    // If the key itself is used up, its limits give the exact time for a retry. Otherwise the tokens
    // are only allotted, and the node that was asked repeats the check in a moment.
    const { limit, remaining, resetMs } = decideWithShare(state, key, 0, share, nowMs)
    const isUsedUp = remaining < cost && share.limit.type !== 'share'
    if (isUsedUp) return decideWithShare(state, key, cost, share, nowMs)
    // Other checks bring their region a share. One that asks for the usage, for example, never does.
    if (!isForRegion) ledger.takeBack(key, nowMs)
    const refused = refusal({ limit, remaining, resetMs }, ALLOTTED_RETRY_MS)
    return awaitsAllotted(check, remaining) ? { ...refused, askAgain: 'allotted' } : refused
  }

  /**
   * The owner cannot take tokens back from Envoys. So the limits alone decide a check that its own
   * allotment cannot: the first ones, large ones, those that wait, and those under a lowered limit.
   * The Envoys then pay for it as for a penalty.
   */
  #decideBesideEnvoys(
    state: RuleState,
    key: KeyHash,
    check: Check,
    share: LimitShare,
    nowMs: number,
  ): Decision {
    const modifiers = this.#modifiers.ofDecision(state, key, check.modifiers, share)
    const decision = decideWithShare(state, key, check.cost, share, nowMs, modifiers)
    if (decision.type === 'allowed') this.#chargeEnvoys('check', key, check.cost, nowMs)
    return decision
  }

  /** Other holders go on refilling, so the Envoys also pay for their shares. */
  #chargeEnvoys(action: ChargedAction, key: KeyHash, cost: number, nowMs: number): void {
    const ofEnvoys = this.#envoysOf(key, nowMs)
    if (ofEnvoys.length === 0) return
    const others = this.ledger.allotmentsOf(key, nowMs).filter((one) => !ofEnvoys.includes(one))
    const paying = Math.max(PAYING_SHARE_MIN, 1 - sumOf(others, (one) => one.share) / WHOLE_SHARE)
    this.#envoyAdjustments.add(action, key, cost / paying, nowMs)
    if (action !== 'reset') return
    for (const holder of new Set(ofEnvoys.map(({ node }) => node)))
      this.#recall(holder, { hashHi: key.hi, hashLo: key.lo, isEnd: false })
  }

  #envoysOf(key: KeyHash, nowMs: number): IssuedAllotment[] {
    const { id } = this.#replica.membership.self
    return this.ledger.allotmentsOf(key, nowMs).filter((one) => {
      return isOfEnvoy(one) && !(one.node === id && one.proxy === this.#ownEnvoyNumber)
    })
  }

  /**
   * The owner has adjusted the key. Regions follow a reset at once, and a penalty that is more than the
   * limit refills until their next renewal. They learn of refunds by gossip.
   */
  onAdjustment(state: RuleState, key: KeyHash, { action, cost }: Check, nowMs: number): void {
    const { ledger } = this
    if (ledger.keyCount === 0 || state.rule.isInternal) return
    if (state.isDeciding(key)) ledger.followLimits(state, key)
    if (action === 'check' || action === 'undo' || action === 'drain') return
    this.#chargeEnvoys(action, key, cost, nowMs)
    const isLarge = cost > slowestRate(state.rule.limits) * ALLOTMENT_RENEWAL_MS
    if (action === 'reset') ledger.recallAll(key, 'end', nowMs)
    else if (action === 'penalise' && isLarge) ledger.recallAll(key, 'renew', nowMs)
  }

  /** Another node has given tokens of the key back. */
  onCredit(key: KeyHash): void {
    if (this.#ofRegion.size > 0) this.regionAllotment(key)?.onCredit()
  }

  /** Ends the allotments of regions whose limits have changed, at their owner and at their holder. */
  onRulesChanged(): void {
    this.ledger.onRulesChanged()
    for (const allotment of this.#ofRegion.values()) {
      const state = this.#limiter.rule(allotment.state.rule.name)
      const isDivided = state?.hasAllotments || allotment.proxy !== NO_PROXY
      if (state !== undefined && isDivided && hasLimitsOf(allotment, state)) continue
      allotment.isClosed = true
      this.#reportAtOnce(allotment)
    }
  }

  #recall(holder: NodeId, recall: AllotmentRecall): void {
    if (holder === this.#replica.membership.self.id) this.#onRecall(recall)
    else append(this.#recalls, holder, recall)
  }

  #onRecall({ hashHi: hi, hashLo: lo, isEnd }: AllotmentRecall): void {
    for (const ofEnvoy of this.#ofEnvoys.get(keyNumber({ hi, lo })) ?? []) {
      if (ofEnvoy.requestId === undefined) this.#reportAtOnce(ofEnvoy)
    }
    const allotment = this.regionAllotment({ hi, lo })
    if (allotment?.proxy !== NO_PROXY) return
    if (isEnd) allotment.end()
    // A request that is not answered yet has reached the owner after the recall has left.
    if (isEnd || allotment.requestId === undefined) this.#reportAtOnce(allotment)
  }

  #reportAtOnce(allotment: HeldAllotment): void {
    allotment.dueMs = Number.NEGATIVE_INFINITY
    allotment.requestId = undefined
    this.#urgent.push(allotment)
  }

  /**
   * Returns the allotments of the key that other nodes and Envoys may be using. If there are none,
   * the owner has the whole key again, and this method also ends its own allotment.
   */
  otherAllotments(key: KeyHash, nowMs: number): readonly IssuedAllotment[] {
    const allotments = this.ledger.allotmentsOf(key, nowMs)
    const { id } = this.#replica.membership.self
    const own = allotments.filter(
      ({ node, proxy }) => node === id && [NO_PROXY, this.#ownEnvoyNumber].includes(proxy),
    )
    const others = allotments.filter(
      (allotment) =>
        !own.includes(allotment) && (allotment.share > 0 || allotment.tokens.some(Boolean)),
    )
    if (others.length > 0 || own.length === 0) return others
    const held = this.regionAllotment(key)
    if (held !== undefined) this.#release(held)
    for (const allotment of own) this.ledger.remove(key, allotment)
    return others
  }

  #release(allotment: HeldAllotment): void {
    this.#held.delete(allotment)
    const ofEnvoys = this.#ofEnvoys.get(keyNumber(allotment.key))
    if (ofEnvoys?.delete(allotment) && ofEnvoys.size === 0)
      this.#ofEnvoys.delete(keyNumber(allotment.key))
    if (this.regionAllotment(allotment.key) === allotment)
      this.#ofRegion.delete(keyNumber(allotment.key))
  }

  /**
   * Sends the reports that are due. The first report of an allotment leaves at once. Renewals are
   * collected for `IDLE_TICK_MS`, so that they share frames.
   */
  flush(nowMs: number): void {
    if (this.#isUsed) this.#flush(nowMs)
  }

  #flush(nowMs: number): void {
    const isUnused = this.#held.size + this.ledger.keyCount + this.#requests.size === 0
    if (isUnused && !this.hasUrgentMessages) return
    if (this.#recalls.size > 0) this.#sendRecalls()
    if (this.#withUrgentCounts.length > 0) this.#sendUrgentCounts(nowMs)
    const isRenewal = Math.abs(nowMs - this.#renewedMs) >= IDLE_TICK_MS
    if (!isRenewal && this.#urgent.length === 0) return
    const candidates = isRenewal ? this.#held : this.#urgent
    this.#urgent = []
    if (isRenewal) this.#sweep(nowMs)
    for (const [owner, reports] of this.#takeReports(candidates, nowMs)) {
      for (const some of inFrames(reports)) this.#request(owner, some, nowMs)
    }
  }

  #sendRecalls(): void {
    for (const [holder, all] of this.#recalls) {
      if (!this.#replica.membership.isLinked(holder)) continue
      for (const recalls of inFrames(all)) {
        this.#replica.send(holder, {
          type: 'allotment-grant',
          id: NO_REQUEST,
          updates: [],
          recalls,
        })
      }
    }
    this.#recalls.clear()
  }

  #sendUrgentCounts(nowMs: number): void {
    const byOwner = new Map<NodeId, KeyRef[]>()
    for (const allotment of this.#withUrgentCounts) {
      const { state, key } = allotment
      const owner = this.ledger.ownerOf(key.hi, false)
      allotment.onCountsSent()
      if (owner === undefined || !this.#replica.membership.isLinked(owner)) continue
      append(byOwner, owner, { rule: state.rule.name, hashHi: key.hi, hashLo: key.lo })
    }
    this.#withUrgentCounts = []
    for (const [owner, keys] of byOwner) {
      for (const counts of this.#limiter.ownCountsSince(
        keys,
        nowMs - ALLOTMENT_RENEWAL_MS,
        nowMs,
      )) {
        this.#replica.send(owner, {
          type: 'allotment-request',
          id: NO_REQUEST,
          counts,
          reports: [],
        })
      }
    }
  }

  #sweep(nowMs: number): void {
    this.#renewedMs = nowMs
    this.ledger.sweep(nowMs)
    this.#envoyAdjustments.sweep((key) => this.ledger.allotmentsOf(key, nowMs).length > 0)
    for (const [id, { askedMs }] of this.#requests) {
      if (nowMs - askedMs < ALLOTMENT_MS) break
      this.#requests.delete(id)
    }
  }

  #takeReports(allotments: Iterable<HeldAllotment>, nowMs: number): Map<NodeId, Report[]> {
    const { regions } = this.#replica
    const byOwner = new Map<NodeId, Report[]>()
    for (const allotment of allotments) {
      if (nowMs < allotment.dueMs || !this.#held.has(allotment)) continue
      allotment.dueMs = nowMs + ALLOTMENT_RENEWAL_MS
      allotment.requestId = undefined
      const report = allotment.report(nowMs)
      if (report === undefined) this.#release(allotment)
      const isPerRegion =
        report !== undefined && this.#limiter.rule(report.rule)?.isPerRegion === true
      const owner = this.ledger.ownerOf(allotment.key.hi, isPerRegion)
      if (report === undefined || owner === undefined || !regions.isDescribed(owner)) continue
      append(byOwner, owner, { allotment, report })
    }
    return byOwner
  }

  #request(owner: NodeId, some: readonly Report[], nowMs: number): void {
    const { membership } = this.#replica
    const id = ++this.#lastId
    const reports = some.map(({ report }) => report)
    for (const { allotment } of some) allotment.requestId = id
    this.#requests.set(id, {
      owner,
      askedMs: nowMs,
      allotments: some.map(({ allotment }) => allotment),
    })
    if (owner === membership.self.id) {
      this.#onUpdates(owner, this.#issue(owner, id, reports, nowMs), nowMs)
    } else if (membership.isLinked(owner)) {
      const counts = this.#limiter.ownCountsSince(reports, nowMs - ALLOTMENT_MS, nowMs)
      const last = counts.pop() ?? NO_COUNTS
      const type = 'allotment-request'
      for (const more of counts) this.#replica.send(owner, { type, id, counts: more, reports: [] })
      this.#replica.send(owner, { type, id, counts: last, reports })
    }
  }

  receive(from: NodeId, message: AllotmentMessage, nowMs: number): void {
    this.#isUsed = true
    if (message.type === 'allotment-grant') this.#onUpdates(from, message, nowMs)
    else if (message.type === 'allotment-transfer') {
      for (const allotment of message.allotments) this.ledger.importAllotment(allotment, nowMs)
    } else if (message.reports.length > 0) {
      this.#replica.send(from, this.#issue(from, message.id, message.reports, nowMs))
    }
  }

  #issue(
    from: NodeId,
    id: number,
    reports: readonly AllotmentReport[],
    nowMs: number,
  ): AllotmentUpdateMessage {
    const updates = reports.map((report): AllotmentUpdate | undefined => {
      const state = this.#limiter.rule(report.rule)
      if (state === undefined) return undefined
      if (isOfEnvoy(report)) return this.#issueAmongEnvoys(from, report, state, nowMs)
      return this.ledger.issue(from, report, state, nowMs)
    })
    return { type: 'allotment-grant', id, updates }
  }

  /** No node decides for an Envoy in the meantime, so it gets the owner's limits if its node has others. */
  #issueAmongEnvoys(
    from: NodeId,
    { limitsId, ...report }: AllotmentReport,
    state: RuleState,
    nowMs: number,
  ): AllotmentUpdate | undefined {
    const update = this.ledger.issue(from, report, state, nowMs)
    if (update === undefined) return undefined
    const { limits } = state.rule
    const hasOtherLimits = limitsId !== undefined && limitsId !== limitsIdOf(limits)
    return Object.assign(update, {
      // The level lacks what Envoys admit under a limit that is not counted.
      spare: limits.some(countsReports) ? update.spare : 0,
      limits: hasOtherLimits ? limits.map(({ rate, burst }) => ({ rate, burst })) : undefined,
      adjustments: this.#envoyAdjustments.of(
        state,
        { hi: report.hashHi, lo: report.hashLo },
        nowMs,
      ),
    })
  }

  #onUpdates(from: NodeId, { id, updates, recalls }: AllotmentUpdateMessage, nowMs: number): void {
    for (const recall of recalls ?? []) this.#onRecall(recall)
    const request = this.#requests.get(id)
    if (request?.owner !== from) return
    this.#requests.delete(id)
    for (const [at, allotment] of request.allotments.entries()) {
      const update = updates[at]
      if (allotment.requestId !== id || update === undefined) continue
      allotment.requestId = undefined
      allotment.onUpdate(update, request.askedMs, nowMs)
    }
  }

  transfer(isMoved: (hashHi: number) => boolean, nowMs: number): AllotmentTransferMessage[] {
    const all = this.ledger.exportAllotments(isMoved, nowMs)
    return inFrames(all).map((allotments) => ({ type: 'allotment-transfer', allotments }))
  }
}

/** Bounds the factor by which Envoys pay more than a penalty. */
const PAYING_SHARE_MIN = 0.01

function isOfEnvoy({ proxy }: AllotmentReport): boolean {
  return proxy !== NO_PROXY
}

/** The id of a message that is no request and answers none. */
const NO_REQUEST = 0

/** Whether the allotment has the limits of `state`. If so, it uses that state from now on. */
function hasLimitsOf(allotment: RegionAllotment, state: RuleState): boolean {
  if (allotment.state === state) return true
  const isEqual = limitsIdOf(allotment.state.rule.limits) === limitsIdOf(state.rule.limits)
  if (isEqual) allotment.state = state
  return isEqual
}

function append<Item>(lists: Map<NodeId, Item[]>, node: NodeId, item: Item): void {
  const list = lists.get(node)
  if (list === undefined) lists.set(node, [item])
  else list.push(item)
}

function inFrames<Item>(items: readonly Item[]): Item[][] {
  return Array.from({ length: Math.ceil(items.length / FRAME_ALLOTMENTS_MAX) }, (_, frame) => {
    return items.slice(frame * FRAME_ALLOTMENTS_MAX, (frame + 1) * FRAME_ALLOTMENTS_MAX)
  })
}
