import type { ForwardedCheck } from '../../../../cluster/message.ts'
import { limitFraction } from '../../../../cluster/partition/partition-policy.ts'
import {
  type AllotmentRecall,
  type AllotmentReport,
  type AllotmentUpdate,
  MICROTOKENS_PER_TOKEN,
  MILLITOKENS_PER_TOKEN,
  NO_PROXY,
  OTHER_LIMITS,
  type TransferredAllotment,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import {
  ALLOTMENT_IDLE_MS,
  ALLOTMENT_MS,
  ALLOTMENT_TRANSIT_MS,
  ALLOTMENTS_MAX,
} from '../../../../cluster/regions/resource-limits.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import { leaseDurationMs } from '../../limiter/leasing.ts'
import type { Limit } from '../../limiter/limit.ts'
import type { LimitPolicy } from '../../limiter/policy.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { markAllotted } from '../fair/fair-share.ts'
import { decideWithShare, type LimitShare, limitShare } from '../limit-share.ts'
import { sumOf, targetShare } from './division.ts'
import {
  DIVIDED_TOKENS_MIN,
  IDLE_RENEWAL_MS,
  isSlow,
  keyNumber,
  lateTokens,
  limitsIdOf,
  mostTokensOfRegion,
  needsWholeKey,
  RESERVE_SHARE,
  refillPerMs,
} from './held-allotment.ts'

/** Maximum number of allotments of one key. */
const KEY_ALLOTMENTS_MAX = 1_024

/**
 * What the owner must assume about a holder: upper bounds of its share, and of the tokens that it
 * had at `reportedMs`.
 */
export interface IssuedAllotment extends AllotmentReport {
  readonly node: NodeId
  /** The holder's process, if this node knows it. */
  readonly incarnation: number | undefined
  readonly reportedMs: number
  readonly untilMs: number
  /** What the holder was asked since its report. */
  recall?: RecallKind
}

/** `renew`: the holder reports at once. `end`: it first gives up all that it has. */
type RecallKind = 'renew' | 'end'

type Check = Pick<ForwardedCheck, 'cost' | 'modifiers'>

interface AllotmentsOfKey {
  readonly hashHi: number
  readonly isPerRegion: boolean
  allotments: readonly IssuedAllotment[]
  /**
   * No share grows before this time. After a change of the ring, allotments of the former owner may
   * still be in use, and this node may not know them.
   */
  growsFromMs: number
  /** Regions get no share before this time, because some checks need the whole key. */
  recalledUntilMs: number
}

export interface LedgerDependencies {
  readonly replica: Replica
  readonly stateOf: (rule: string) => RuleState | undefined
  /** The id of the limits, if regions may hold allotments under them. Otherwise `OTHER_LIMITS`. */
  readonly dividedLimitsId: (state: RuleState) => number
  readonly onRecall: (holder: NodeId, recall: AllotmentRecall) => void
}

/**
 * The allotments that the owner of a key has issued. Holders count their admissions like every
 * node, so an allotment that ends does not have to be returned. For each limit with the burst B,
 * the ledger keeps this true:
 *
 *     Σ shares ≤ 1        level + Σ tokens that holders can have taken since their reports ≤ B
 */
export class AllotmentLedger {
  readonly #replica: Replica
  readonly #dependencies: LedgerDependencies
  readonly #keys = new Map<number, AllotmentsOfKey>()

  constructor(dependencies: LedgerDependencies) {
    this.#replica = dependencies.replica
    this.#dependencies = dependencies
  }

  get keyCount(): number {
    return this.#keys.size
  }

  allotmentsOf(key: KeyHash, nowMs: number): readonly IssuedAllotment[] {
    const allotments = this.#keys.get(keyNumber(key))?.allotments ?? []
    return allotments.filter((allotment) => this.#mayBeInUse(allotment, nowMs))
  }

  /**
   * This node decides the key by the limits of `state`. Allotments of regions under other limits end.
   * Their holders count what they admit until the recall arrives.
   */
  followLimits(state: RuleState, key: KeyHash): void {
    const known = this.#keys.get(keyNumber(key))
    if (known === undefined) return
    const limitsId = this.#dependencies.dividedLimitsId(state)
    this.#end(known, (allotment) => allotment.limitsId !== limitsId)
  }

  /** Ends the allotments of regions whose limits this node does not have any more. */
  onRulesChanged(): void {
    for (const known of this.#keys.values()) {
      this.#end(known, ({ rule, limitsId }) => limitsId !== this.#limitsIdOfRule(rule))
    }
  }

  #limitsIdOfRule(rule: string): number {
    const state = this.#dependencies.stateOf(rule)
    return state === undefined ? OTHER_LIMITS : this.#dependencies.dividedLimitsId(state)
  }

  #end(known: AllotmentsOfKey, hasOtherLimits: (allotment: IssuedAllotment) => boolean): void {
    for (const allotment of known.allotments) {
      if (allotment.proxy !== NO_PROXY || !hasOtherLimits(allotment)) continue
      this.#recall(allotment, 'end')
      known.allotments = known.allotments.filter((other) => other !== allotment)
    }
  }

  /** Asks a region's holder to report, unless the same request is on its way. */
  #recall(allotment: IssuedAllotment, kind: RecallKind): void {
    const { node, proxy, hashHi, hashLo, recall } = allotment
    if (proxy !== NO_PROXY || recall === kind || recall === 'end') return
    allotment.recall = kind
    this.#dependencies.onRecall(node, { hashHi, hashLo, isEnd: kind === 'end' })
  }

  /** Regions report at once, and get new updates by the present level. */
  recallAll(key: KeyHash, kind: RecallKind, nowMs: number): void {
    for (const allotment of this.allotmentsOf(key, nowMs)) this.#recall(allotment, kind)
  }

  /** The owner decides the key alone for as long as an allotment lasts. */
  takeBack(key: KeyHash, nowMs: number): void {
    const known = this.#keys.get(keyNumber(key))
    if (known !== undefined) this.#keepWholeKey(known, ALLOTMENT_MS, nowMs)
  }

  /** Takes the allotments back from the regions, and issues none for `forMs`. */
  #keepWholeKey(known: AllotmentsOfKey, forMs: number, nowMs: number): void {
    known.recalledUntilMs = Math.max(known.recalledUntilMs, nowMs + forMs)
    for (const allotment of known.allotments) {
      if (allotment.share > 0) this.#recall(allotment, 'end')
    }
  }

  /**
   * Takes the allotments back if the check needs the whole key: it waits for a slot, or it costs too
   * much for one allotment. If it is refused, the key stays whole for its retry.
   */
  recallFor(
    state: RuleState,
    key: KeyHash,
    { cost, modifiers }: Check,
    share: LimitShare,
    nowMs: number,
  ): void {
    const known = this.#keys.get(keyNumber(key))
    if (known === undefined || (cost <= 1 && !modifiers?.maxWaitMs)) return
    const { limits } = state.rule
    const left = tokensLeft(state, key, share, nowMs)
    const division = { left, holders: Math.max(1, known.allotments.length) }
    if (!modifiers?.maxWaitMs && !needsWholeKey(limits, division, cost)) return
    const refillsMs = limits.map((limit, at) => {
      const perMs = refillPerMs(limit, WHOLE_SHARE)
      return perMs > 0 ? (cost - (left[at] as number)) / perMs : 0
    })
    const untilRetryMs = Math.min(ALLOTMENT_IDLE_MS, Math.max(...refillsMs)) + IDLE_RENEWAL_MS
    this.#keepWholeKey(known, Math.max(ALLOTMENT_MS, untilRetryMs), nowMs)
  }

  /**
   * Whether this node may admit `cost` beside the allotments of the key. A slow limit does not refill
   * its reserve, so regions return tokens before that is empty, and all of them when it is.
   */
  hasRoom(state: RuleState, key: KeyHash, cost: number, share: LimitShare, nowMs: number): boolean {
    const known = this.#keys.get(keyNumber(key))
    const left = tokensLeft(state, key, share, nowMs)
    const room = roomBeside(this.allotmentsOf(key, nowMs), state, left, nowMs)
    for (const [at, limit] of state.rule.limits.entries()) {
      const [spare, all] = [(room[at] as number) - cost, (left[at] as number) - cost]
      if (known === undefined || !isSlow(limit)) continue
      if (spare < 0 || all < DIVIDED_TOKENS_MIN)
        this.#keepWholeKey(known, untilWindowsEndMs(state, nowMs), nowMs)
      else if (spare < (all * RESERVE_SHARE) / 2) this.recallAll(key, 'renew', nowMs)
    }
    return cost <= leastWholeTokens(room)
  }

  /** Removes this node's own allotment, which it has stopped using. */
  remove(key: KeyHash, own: IssuedAllotment): void {
    const known = this.#keys.get(keyNumber(key))
    if (known !== undefined)
      known.allotments = known.allotments.filter((allotment) => allotment !== own)
  }

  /** The node that issues the allotments of a key. */
  ownerOf(hashHi: number, isPerRegion: boolean): NodeId | undefined {
    const { membership, regions } = this.#replica
    return (isPerRegion ? regions : membership).placement.owner(hashHi)
  }

  /** Answers the report of a holder. Undefined if this node cannot issue allotments of the key. */
  issue(
    node: NodeId,
    report: AllotmentReport,
    state: RuleState,
    nowMs: number,
  ): AllotmentUpdate | undefined {
    const { membership } = this.#replica
    const key = { hi: report.hashHi, lo: report.hashLo }
    const isOwner = this.ownerOf(key.hi, state.isPerRegion) === membership.self.id
    const mayIssue = isOwner && this.#replica.canDecide(nowMs)
    const known = mayIssue ? this.#ensureKey(key, state.isPerRegion) : undefined
    const others = this.allotmentsOf(key, nowMs).filter(
      (allotment) => !this.#yieldsTo(allotment, node, report, nowMs),
    )
    if (known === undefined || others.length >= KEY_ALLOTMENTS_MAX) return undefined
    if (!this.#hasLimitsOfKey(report, state)) {
      known.allotments = others
      return NO_ALLOTMENT
    }
    const sideShare = limitShare(this.#replica, state, membership.self.id, nowMs)
    markAllotted(state, key, nowMs)
    const left = tokensLeft(state, key, sideShare, nowMs)
    const isEnvoy = report.proxy !== NO_PROXY
    const { limits } = state.rule
    const isScarce = limits.some((limit, at) => {
      return isSlow(limit) && (left[at] as number) < DIVIDED_TOKENS_MIN
    })
    const awaited = node === membership.self.id ? 0 : awaitedCost(report, state, left)
    const isLarge = needsWholeKey(limits, { left, holders: others.length + 1 }, awaited)
    const isWhole = isLarge || isScarce || nowMs < known.recalledUntilMs
    const ofRegions = isWhole ? 0 : fractionBesideDebt(state, left, report)
    const fraction = limitFraction(sideShare.limit) * (isEnvoy ? 1 : ofRegions)
    const pool = Math.floor(fraction * WHOLE_SHARE)
    const { target, free } = this.#divide(report, others, pool, nowMs)
    const share = Math.min(target, free, nowMs < known.growsFromMs ? report.share : WHOLE_SHARE)
    // The holder uses its former share until the update arrives, so the larger of both is recorded.
    // A region without a share refills nothing until then.
    const held = {
      ...report,
      reportedMs: nowMs - (isEnvoy || report.share > 0 ? ALLOTMENT_TRANSIT_MS : 0),
      untilMs: nowMs + ALLOTMENT_MS,
      node,
      incarnation: membership.record(node)?.incarnation,
      share: Math.max(report.share, share),
      limitsId: limitsIdOf(limits),
    }
    // The holder gets tokens up to its share of what the key has left, as far as the other
    // allotments and the owner's reserve leave room. An Envoy gets none: it only accepts a rate and
    // a burst.
    const room = roomBeside([...others, held], state, left, nowMs)
    const added = mostTokensOfRegion(limits, left, share).map((most, at) => {
      const wanted = most - (report.tokens[at] ?? 0) / MILLITOKENS_PER_TOKEN
      const reserve = RESERVE_SHARE * Math.max(0, left[at] as number) + awaited
      return isEnvoy ? 0 : leastWholeTokens([wanted, (room[at] as number) - reserve])
    })
    held.tokens = added.map(
      (tokens, at) => tokens * MILLITOKENS_PER_TOKEN + (report.tokens[at] ?? 0),
    )
    known.allotments = isEnding(report) && report.share === 0 ? others : [...others, held]
    const spare = leastWholeTokens(room.map((tokens, at) => tokens - (added[at] as number)))
    const forMs = isEnvoy ? ALLOTMENT_MS : untilWindowsEndMs(state, nowMs)
    const holders = known.allotments.filter((allotment) => !isEnding(allotment)).length
    const wholeLeft = left.map((tokens) => leastWholeTokens([tokens]))
    const used = limitFraction(sideShare.limit) === 1 ? usedMicrotokens(limits, left) : undefined
    const { limitsId } = report
    return { share, target, forMs, added, left: wholeLeft, spare, holders, limitsId, used }
  }

  /**
   * Whether the holder divides the limits that the key has at this node. Only a check changes these:
   * a holder without checks reports the former limits of a key for some time.
   */
  #hasLimitsOfKey(report: AllotmentReport, state: RuleState): boolean {
    const { limitsId, proxy, hashHi: hi, hashLo: lo } = report
    if (proxy !== NO_PROXY) return true
    if (limitsId !== limitsIdOf(state.rule.limits)) return false
    if (this.#dependencies.dividedLimitsId(state) === OTHER_LIMITS) return false
    return state.isDeciding({ hi, lo }) || state.tables?.storeOf({ hi, lo }) === undefined
  }

  /**
   * Returns the share that the holder should have (`target`), and the share that no other holder
   * has (`free`). `pool` is what this side of a split may divide. Unreachable holders do not use
   * this pool, but they keep their shares until these end, and all shares together stay at most 1.
   */
  #divide(
    report: AllotmentReport,
    others: readonly IssuedAllotment[],
    pool: number,
    nowMs: number,
  ) {
    const unreachable = this.#replica.membership.unreachable(nowMs)
    const reached = others.filter(({ node }) => !unreachable.has(node))
    const sharesOf = (allotments: readonly IssuedAllotment[]) =>
      sumOf(allotments, ({ share }) => share)
    const free = Math.min(pool - sharesOf(reached), WHOLE_SHARE - sharesOf(others))
    const claims = [...reached, report].filter((claim) => !isEnding(claim))
    return {
      target: isEnding(report) ? 0 : targetShare(report, claims, pool),
      free: Math.max(0, free),
    }
  }

  /**
   * Whether a new report replaces this allotment. It replaces the former one of the same holder. It
   * also replaces that of a silent node in the same region, whose place the sender has taken.
   */
  #yieldsTo(
    allotment: IssuedAllotment,
    node: NodeId,
    { proxy }: AllotmentReport,
    nowMs: number,
  ): boolean {
    if (allotment.proxy !== proxy) return false
    if (allotment.node === node) return true
    const { regions, membership } = this.#replica
    const isNeighbour = proxy === NO_PROXY && regions.of(allotment.node) === regions.of(node)
    return isNeighbour && membership.hasMissedHeartbeat(allotment.node, nowMs)
  }

  /**
   * An allotment ends early when its process is known to be gone. That of an Envoy does not, because
   * the Envoy continues to admit requests without the node.
   */
  #mayBeInUse({ node, incarnation, proxy, untilMs }: IssuedAllotment, nowMs: number): boolean {
    if (nowMs >= untilMs) return false
    const { membership } = this.#replica
    const record = membership.record(node)
    if (proxy !== NO_PROXY || record === undefined) return true
    const hasRestarted = incarnation !== undefined && record.incarnation > incarnation
    return !hasRestarted && membership.possiblyAlive().has(node)
  }

  #ensureKey(key: KeyHash, isPerRegion: boolean): AllotmentsOfKey | undefined {
    let known = this.#keys.get(keyNumber(key))
    if (known === undefined && this.#keys.size < ALLOTMENTS_MAX) {
      const { ringChangedMs } = this.#replica.membership
      known = {
        hashHi: key.hi,
        isPerRegion,
        allotments: [],
        growsFromMs: ringChangedMs + ALLOTMENT_MS,
        recalledUntilMs: 0,
      }
      this.#keys.set(keyNumber(key), known)
    }
    return known
  }

  /** Removes allotments that have ended. */
  sweep(nowMs: number): void {
    const { self } = this.#replica.membership
    for (const [number, known] of this.#keys) {
      const isOver = known.allotments.every(({ untilMs }) => nowMs >= untilMs)
      if (isOver && nowMs >= known.recalledUntilMs) this.#keys.delete(number)
      else if (this.ownerOf(known.hashHi, known.isPerRegion) !== self.id)
        known.growsFromMs = nowMs + ALLOTMENT_MS
    }
  }

  /**
   * Lists the allotments of the keys that `isMoved` selects, for their next owner. Each has the
   * most tokens that its holder can have by now.
   */
  exportAllotments(isMoved: (hashHi: number) => boolean, nowMs: number): TransferredAllotment[] {
    return [...this.#keys.values()]
      .filter(({ hashHi, isPerRegion }) => !isPerRegion && isMoved(hashHi))
      .flatMap(({ allotments }) => allotments)
      .filter((allotment) => this.#mayBeInUse(allotment, nowMs))
      .map((allotment) => {
        const limits = this.#dependencies.stateOf(allotment.rule)?.rule.limits ?? []
        const tokens = limits.map((limit, at) =>
          Math.ceil(tokensOf(allotment, limit, at, nowMs) * MILLITOKENS_PER_TOKEN),
        )
        return { ...allotment, tokens, forMs: Math.min(ALLOTMENT_MS, allotment.untilMs - nowMs) }
      })
  }

  importAllotment({ forMs, ...transferred }: TransferredAllotment, nowMs: number): void {
    const known = this.#ensureKey({ hi: transferred.hashHi, lo: transferred.hashLo }, false)
    if (known === undefined) return
    const allotment = {
      ...transferred,
      incarnation: this.#replica.membership.record(transferred.node)?.incarnation,
      reportedMs: nowMs - ALLOTMENT_TRANSIT_MS,
      untilMs: nowMs + forMs,
      limitsId: this.#limitsIdOfRule(transferred.rule),
    }
    const same = known.allotments.find(
      ({ node, proxy }) => node === allotment.node && proxy === allotment.proxy,
    )
    if (same !== undefined && same.untilMs > allotment.untilMs) return
    known.allotments = [...known.allotments.filter((other) => other !== same), allotment].slice(
      -KEY_ALLOTMENTS_MAX,
    )
  }
}

/** The answer to a report under other limits than the key has. */
const NO_ALLOTMENT: AllotmentUpdate = {
  share: 0,
  target: 0,
  forMs: ALLOTMENT_MS,
  added: [],
  left: [],
  spare: 0,
  holders: 0,
  limitsId: OTHER_LIMITS,
}

function usedMicrotokens(limits: readonly LimitPolicy[], left: readonly number[]): number[] {
  return limits.map(({ burst }, at) => {
    const used = Math.max(0, Math.ceil((burst - (left[at] as number)) * MICROTOKENS_PER_TOKEN))
    return Math.min(used, Number.MAX_SAFE_INTEGER)
  })
}

/**
 * A region without a share sends its check to the owner, behind its report. Returns the tokens that
 * the update must leave for this check beside the reserve. 0 for one token, or if the key has too few.
 */
function awaitedCost(
  { proxy, share, shareMin }: AllotmentReport,
  { costMax }: RuleState,
  left: readonly number[],
): number {
  if (proxy !== NO_PROXY || share > 0) return 0
  const cost = Math.floor((shareMin * costMax) / WHOLE_SHARE)
  return cost > 1 && cost <= Math.min(...left) ? cost : 0
}

/** Whether the holder wants no further share. */
function isEnding({ demand, shareMin }: AllotmentReport): boolean {
  return demand === 0 && shareMin === 0
}

/**
 * For each limit, the tokens that the key has left, reduced to the share of this side of a split.
 * Negative if the key owes tokens.
 */
function tokensLeft(state: RuleState, key: KeyHash, share: LimitShare, nowMs: number): number[] {
  // A check with cost 0 makes this node the key's decider. It then keeps the exact level, even if
  // only holders admit tokens.
  decideWithShare(state, key, 0, share, nowMs)
  const used = state.exactUseOf(key, nowMs)
  const fraction = limitFraction(share.limit)
  return state.rule.limits.map(({ burst }, at) => fraction * (burst - (used[at] as number)))
}

/** For each limit, the tokens of `left` that the given allotments do not hold. */
function roomBeside(
  allotments: readonly IssuedAllotment[],
  { rule }: RuleState,
  left: readonly number[],
  nowMs: number,
): number[] {
  return rule.limits.map((limit, at) => {
    return (
      (left[at] as number) - sumOf(allotments, (allotment) => tokensOf(allotment, limit, at, nowMs))
    )
  })
}

/**
 * The most tokens that a holder can have now, including those that it has used since its report.
 */
function tokensOf(
  allotment: IssuedAllotment,
  limit: LimitPolicy,
  at: number,
  nowMs: number,
): number {
  const refilled = refillPerMs(limit, allotment.share) * Math.max(0, nowMs - allotment.reportedMs)
  return (
    (allotment.tokens[at] ?? Math.max(0, ...allotment.tokens)) / MILLITOKENS_PER_TOKEN + refilled
  )
}

/**
 * The fraction of the rate that regions get while the key owes tokens. The rest pays the debt.
 *
 * A small debt may only be the effect of late counts, so the fraction falls gradually: from 1
 * without a debt to 0 at `lateTokens`. At 100/s, a debt of 50 tokens leaves 0.75. A region that has
 * no share gets none until the debt is paid.
 */
function fractionBesideDebt(
  { rule }: RuleState,
  left: readonly number[],
  { share }: AllotmentReport,
): number {
  const fractions = rule.limits.map((limit, at) => {
    const debt = -(left[at] as number)
    if (debt <= 0) return 1
    return share === 0 ? 0 : Math.max(0, 1 - debt / lateTokens(limit))
  })
  return Math.min(...fractions)
}

/**
 * How long an allotment may last. It ends with the window, because its tokens belong to that
 * window.
 */
function untilWindowsEndMs({ rule, store }: RuleState, nowMs: number): number {
  const durations = rule.limits.map((_, at) => {
    return leaseDurationMs(store.limits[at] as Limit, ALLOTMENT_MS, nowMs)
  })
  return Math.max(0, Math.min(ALLOTMENT_MS, ...durations))
}

/** The smallest of the amounts, rounded down and at least 0. */
function leastWholeTokens(amounts: readonly number[]): number {
  return Math.max(0, Math.floor(Math.min(...amounts)))
}
