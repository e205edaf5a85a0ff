import type { ForwardedCheck } from '../../../../cluster/message.ts'
import { limitFraction } from '../../../../cluster/partition/partition-policy.ts'
import {
  type AllotmentGrant,
  type AllotmentReport,
  NO_PROXY,
  TOKEN_PARTS,
  type TransferredAllotment,
  WHOLE_SHARE,
} from '../../../../cluster/regions/allotment-messages.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import {
  ALLOTMENT_MS,
  ALLOTMENT_RENEWAL_MS,
  ALLOTMENT_TRANSIT_MS,
  ALLOTMENTS_MAX,
  KEY_ALLOTMENTS_MAX,
} from '../../../../cluster/resource-limits.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import { leaseDurationMs } from '../../limiter/lease-grant.ts'
import type { Limit } from '../../limiter/limit.ts'
import type { LimitPolicy } from '../../limiter/policy.ts'
import type { RuleState } from '../../limiter/tables/rule-state.ts'
import { decideWithShare, type LimitShare, limitShare } from '../limit-share.ts'
import { sumOf, targetShare } from './division.ts'
import {
  IDLE_RENEWAL_MS,
  keyNumber,
  lateTokens,
  mostTokens,
  needsWholeKey,
  refillPerMs,
} from './held-allotment.ts'

/** The most that a holder can have. `tokens`: at `reportedMs`. */
export interface GrantedAllotment extends AllotmentReport {
  readonly node: NodeId
  readonly reportedMs: number
  readonly untilMs: number
}

type Check = Pick<ForwardedCheck, 'cost' | 'modifiers'>

interface AllotmentsOfKey {
  readonly hashHi: number
  readonly isPerRegion: boolean
  parts: readonly GrantedAllotment[]
  /** Until then there may be parts that this node does not know, so no share grows. */
  growsFromMs: number
  /** Until then regions get no share, because some checks need the whole key. */
  recalledUntilMs: number
}

/** The owner keeps this share of the tokens that are left, for checks of regions without any. */
const RESERVE_SHARE = 0.25

/**
 * The parts that the owner of a key has granted. Holders count their admissions like every node, so
 * a part that ends needs no return. For each limit the ledger keeps this true:
 *
 *     Σ shares ≤ 1        level + Σ tokens that holders can have taken since their reports ≤ B
 */
export class AllotmentLedger {
  readonly #replica: Replica
  readonly #keys = new Map<number, AllotmentsOfKey>()

  constructor(replica: Replica) {
    this.#replica = replica
  }

  get keyCount(): number {
    return this.#keys.size
  }

  allotmentsOf(key: KeyHash, nowMs: number): readonly GrantedAllotment[] {
    const parts = this.#keys.get(keyNumber(key))?.parts ?? []
    return parts.filter((part) => this.#mayBeInUse(part, nowMs))
  }

  /** Tokens that this node may admit beside the parts of the key. */
  spareTokens(state: RuleState, key: KeyHash, share: LimitShare, nowMs: number): number {
    const left = tokensLeft(state, key, share, nowMs)
    return wholeTokens(roomBeside(this.allotmentsOf(key, nowMs), state, left, nowMs))
  }

  /** Takes the parts back from the regions if the check waits for a slot, or no part can have its cost. */
  recallFor(
    state: RuleState,
    key: KeyHash,
    { cost, modifiers }: Check,
    share: LimitShare,
    nowMs: number,
  ): void {
    const known = this.#keys.get(keyNumber(key))
    if (known === undefined || (cost <= 1 && !modifiers?.maxWaitMs)) return
    const parts = {
      left: tokensLeft(state, key, share, nowMs),
      holders: Math.max(1, known.parts.length),
    }
    const isNeeded = modifiers?.maxWaitMs || needsWholeKey(state.rule.limits, parts, cost)
    if (isNeeded) known.recalledUntilMs = nowMs + ALLOTMENT_MS
  }

  /** When a check that only the parts leave no room for may pass. */
  retryAfterMs(key: KeyHash, nowMs: number): number {
    const untilMs = this.#keys.get(keyNumber(key))?.recalledUntilMs ?? 0
    return ALLOTMENT_RENEWAL_MS + (nowMs < untilMs ? IDLE_RENEWAL_MS : 0)
  }

  /** This node has stopped using its own part. */
  remove(key: KeyHash, own: GrantedAllotment): void {
    const known = this.#keys.get(keyNumber(key))
    if (known !== undefined) known.parts = known.parts.filter((part) => part !== own)
  }

  /** The node that grants the parts of a key. */
  ownerOf(hashHi: number, isPerRegion: boolean): NodeId | undefined {
    const { membership, regions } = this.#replica
    return (isPerRegion ? regions : membership).placement.owner(hashHi)
  }

  /** Answers the report of a holder. Undefined if this node cannot grant parts of the key. */
  grant(
    node: NodeId,
    report: AllotmentReport,
    state: RuleState,
    nowMs: number,
  ): AllotmentGrant | undefined {
    const { membership } = this.#replica
    const key = { hi: report.hashHi, lo: report.hashLo }
    const isOwner = this.ownerOf(key.hi, state.isPerRegion) === membership.self.id
    const mayGrant = isOwner && this.#replica.canDecide(nowMs)
    const known = mayGrant ? this.#ensureKey(key, state.isPerRegion) : undefined
    const others = this.allotmentsOf(key, nowMs).filter(
      (part) => !this.#yieldsTo(part, node, report, nowMs),
    )
    if (known === undefined || others.length >= KEY_ALLOTMENTS_MAX) return undefined
    const sideShare = limitShare(this.#replica, state, membership.self.id, nowMs)
    const left = tokensLeft(state, key, sideShare, nowMs)
    const isProxy = report.proxy !== NO_PROXY
    const ofRegions = nowMs < known.recalledUntilMs ? 0 : fractionBesideDebt(state, left, report)
    const fraction = limitFraction(sideShare.limit) * (isProxy ? 1 : ofRegions)
    const pool = Math.floor(fraction * WHOLE_SHARE)
    const { target, free } = this.#divide(report, others, pool, nowMs)
    const share = Math.min(target, free, nowMs < known.growsFromMs ? report.share : WHOLE_SHARE)
    // The holder uses its former share until it has the answer.
    const times = { reportedMs: nowMs - ALLOTMENT_TRANSIT_MS, untilMs: nowMs + ALLOTMENT_MS }
    const held = { ...report, ...times, node, share: Math.max(report.share, share) }
    const room = roomBeside([...others, held], state, left, nowMs)
    const added = mostTokens(state.rule.limits, left, share).map((most, at) => {
      const wanted = most - (report.tokens[at] ?? 0) / TOKEN_PARTS
      const reserve = RESERVE_SHARE * Math.max(0, left[at] as number)
      return isProxy ? 0 : wholeTokens([wanted, (room[at] as number) - reserve])
    })
    held.tokens = added.map((tokens, at) => tokens * TOKEN_PARTS + (report.tokens[at] ?? 0))
    known.parts = isEnding(report) && report.share === 0 ? others : [...others, held]
    const spare = wholeTokens(room.map((tokens, at) => tokens - (added[at] as number)))
    const forMs = isProxy ? ALLOTMENT_MS : untilWindowsEndMs(state, nowMs)
    const holders = known.parts.filter((part) => !isEnding(part)).length
    const wholeLeft = left.map((tokens) => wholeTokens([tokens]))
    return { share, target, forMs, added, left: wholeLeft, spare, holders }
  }

  /**
   * What the holder should have, and what no other one has. `pool`: for this side of a split. Holders
   * on other sides keep their shares until these end.
   */
  #divide(
    report: AllotmentReport,
    others: readonly GrantedAllotment[],
    pool: number,
    nowMs: number,
  ) {
    const unreachable = this.#replica.membership.unreachable(nowMs)
    const reached = others.filter(({ node }) => !unreachable.has(node))
    const sharesOf = (parts: readonly GrantedAllotment[]) => sumOf(parts, ({ share }) => share)
    const free = Math.min(pool - sharesOf(reached), WHOLE_SHARE - sharesOf(others))
    const claims = [...reached, report].filter((claim) => !isEnding(claim))
    return {
      target: isEnding(report) ? 0 : targetShare(report, claims, pool),
      free: Math.max(0, free),
    }
  }

  /** A report replaces the former one, and that of a silent holder in the same region. */
  #yieldsTo(
    part: GrantedAllotment,
    node: NodeId,
    { proxy }: AllotmentReport,
    nowMs: number,
  ): boolean {
    if (part.proxy !== proxy) return false
    if (part.node === node) return true
    const { regions, membership } = this.#replica
    const isNeighbour = proxy === NO_PROXY && regions.of(part.node) === regions.of(node)
    return isNeighbour && membership.hasMissedHeartbeat(part.node, nowMs)
  }

  /** A proxy continues without its node. */
  #mayBeInUse({ node, proxy, untilMs }: GrantedAllotment, nowMs: number): boolean {
    if (nowMs >= untilMs) return false
    const { membership } = this.#replica
    return proxy !== NO_PROXY || membership.possiblyAlive().has(node) || !membership.record(node)
  }

  #ensureKey(key: KeyHash, isPerRegion: boolean): AllotmentsOfKey | undefined {
    let known = this.#keys.get(keyNumber(key))
    if (known === undefined && this.#keys.size < ALLOTMENTS_MAX) {
      const { ringChangedMs } = this.#replica.membership
      const times = { growsFromMs: ringChangedMs + ALLOTMENT_MS, recalledUntilMs: 0 }
      known = { hashHi: key.hi, isPerRegion, parts: [], ...times }
      this.#keys.set(keyNumber(key), known)
    }
    return known
  }

  /** Removes parts that have ended. */
  sweep(nowMs: number): void {
    const { self } = this.#replica.membership
    for (const [number, known] of this.#keys) {
      const isOver = known.parts.every(({ untilMs }) => nowMs >= untilMs)
      if (isOver && nowMs >= known.recalledUntilMs) this.#keys.delete(number)
      else if (this.ownerOf(known.hashHi, known.isPerRegion) !== self.id)
        known.growsFromMs = nowMs + ALLOTMENT_MS
    }
  }

  /** The parts of the keys that `isMoved` selects, with all tokens that they can have by now. */
  exportParts(
    isMoved: (hashHi: number) => boolean,
    stateOf: (rule: string) => RuleState | undefined,
    nowMs: number,
  ): TransferredAllotment[] {
    return [...this.#keys.values()]
      .filter(({ hashHi, isPerRegion }) => !isPerRegion && isMoved(hashHi))
      .flatMap(({ parts }) => parts)
      .filter((part) => this.#mayBeInUse(part, nowMs))
      .map((part) => {
        const limits = stateOf(part.rule)?.rule.limits ?? []
        const tokens = limits.map((limit, at) =>
          Math.ceil(tokensOf(part, limit, at, nowMs) * TOKEN_PARTS),
        )
        return { ...part, tokens, forMs: Math.min(ALLOTMENT_MS, part.untilMs - nowMs) }
      })
  }

  importPart({ forMs, ...transferred }: TransferredAllotment, nowMs: number): void {
    const known = this.#ensureKey({ hi: transferred.hashHi, lo: transferred.hashLo }, false)
    if (known === undefined) return
    const part = {
      ...transferred,
      reportedMs: nowMs - ALLOTMENT_TRANSIT_MS,
      untilMs: nowMs + forMs,
    }
    const same = known.parts.find(({ node, proxy }) => node === part.node && proxy === part.proxy)
    if (same !== undefined && same.untilMs > part.untilMs) return
    known.parts = [...known.parts.filter((other) => other !== same), part].slice(
      -KEY_ALLOTMENTS_MAX,
    )
  }
}

/** Whether the holder wants no further share. */
function isEnding({ demand, shareMin }: AllotmentReport): boolean {
  return demand === 0 && shareMin === 0
}

/** For each limit, the tokens that counts leave for this side of a split. Negative for a debt. */
function tokensLeft(state: RuleState, key: KeyHash, share: LimitShare, nowMs: number): number[] {
  // From now on this node keeps the exact level, also when other nodes admit the tokens.
  decideWithShare(state, key, 0, share, nowMs)
  const used = state.exactUseOf(key, nowMs)
  const fraction = limitFraction(share.limit)
  return state.rule.limits.map(({ burst }, at) => fraction * (burst - (used[at] as number)))
}

function roomBeside(
  parts: readonly GrantedAllotment[],
  { rule }: RuleState,
  left: readonly number[],
  nowMs: number,
): number[] {
  return rule.limits.map((limit, at) => {
    return (left[at] as number) - sumOf(parts, (part) => tokensOf(part, limit, at, nowMs))
  })
}

/** What a holder has, or has admitted since its report. */
function tokensOf(part: GrantedAllotment, limit: LimitPolicy, at: number, nowMs: number): number {
  const refilled = refillPerMs(limit, part.share) * Math.max(0, nowMs - part.reportedMs)
  return (part.tokens[at] ?? Math.max(0, ...part.tokens)) / TOKEN_PARTS + refilled
}

/**
 * How much of the rate regions get while the key owes tokens, so that the debt is paid. A level that
 * only late counts have raised then falls, too. A region without a share waits until it is paid.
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

/** Tokens of a window must be used in it. */
function untilWindowsEndMs({ rule, store }: RuleState, nowMs: number): number {
  const durations = rule.limits.map((_, at) => {
    return leaseDurationMs(store.limits[at] as Limit, ALLOTMENT_MS, nowMs)
  })
  return Math.max(0, Math.min(ALLOTMENT_MS, ...durations))
}

/** The smallest of some amounts. */
function wholeTokens(amounts: readonly number[]): number {
  return Math.max(0, Math.floor(Math.min(...amounts)))
}
