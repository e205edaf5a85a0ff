import type { Lease } from '../../../../cluster/message.ts'
import { LEASE_MS, LEASE_TOKENS_MAX } from '../../../../cluster/wire/resource-limits.ts'

/** A node requests a lease of a key that has this many checks within `LEASE_MS`. */
const LEASE_CHECKS_MIN = 5
/** A node requests more tokens in advance when it holds less than this share of its demand ... */
const LEASE_RENEWAL_SHARE = 0.25
/** ... but not sooner than this after its last request. */
export const LEASE_REQUEST_INTERVAL_MS = 10

export interface SpendResult {
  /** Tokens that are left in the leases, and `atOwner` of the last one. */
  readonly remaining: number
  readonly limit: number
  readonly fullAtMs: number
}

/** State of the key's tightest limit after the lease was issued. */
export interface IssuedLimit {
  readonly limit: number
  readonly fullAtMs: number
  /** Tokens outside of leases, as far as answers should show them. Default: none. */
  readonly atOwner?: number | undefined
}

interface HeldLease extends IssuedLimit {
  readonly tokens: number
  remaining: number
  readonly expiresAtMs: number
  readonly owner: string
}

interface LeaseSlot {
  readonly rule: string
  readonly hashHi: number
  readonly hashLo: number
  /** Tokens that clients requested in the current window of `LEASE_MS`, and in the previous one. */
  windowStartMs: number
  demand: number
  previousDemand: number
  /** The highest cost in the current window, and at least 1. */
  costMax: number
  /** The checks of both windows. A quarter of earlier ones counts, so that a short gap is no pause. */
  checks: number
  previousChecks: number
  /** If the next lease stays mostly unused, no further one is requested for this time. */
  pauseMs: number
  pausedUntilMs: number
  lastRequestMs: number
  /** Whether the last requested lease has not arrived yet. */
  isRequestPending: boolean
  /** `current` expires first and is spent first. */
  current: HeldLease | undefined
  next: HeldLease | undefined
}

/**
 * Leases of hot keys that other nodes own. The owner has already counted the tokens of a lease as
 * admitted, so this node admits checks from it without forwarding them.
 *
 * The size of a requested lease is the recent demand of this node's clients. The next lease is
 * requested before the current one is used up. Otherwise all checks would go to the owner until the
 * next lease arrives.
 *
 * The cache is direct-mapped and has a fixed size, like `DecisionMemory`. A hot or leased key keeps
 * its slot. Any other key is evicted by the next one, which only costs a forward.
 */
export class LeaseCache {
  readonly #slots: (LeaseSlot | undefined)[]
  #lastNowMs = Number.NEGATIVE_INFINITY

  /** `slots` must be a power of two. */
  constructor(slots: number) {
    this.#slots = new Array<LeaseSlot | undefined>(slots).fill(undefined)
  }

  /**
   * Takes the cost of a check from the leases. Returns undefined if they do not cover it, or if the
   * next lease is due: then the check must be forwarded, and the remaining tokens are for later
   * checks.
   */
  spend(
    rule: string,
    hashHi: number,
    hashLo: number,
    cost: number,
    owner: string,
    nowMs: number,
  ): SpendResult | undefined {
    this.#clearOnClockRollback(nowMs)
    const slot = this.#slotFor(rule, hashHi, hashLo, nowMs)
    if (slot === undefined) return undefined
    recordDemand(slot, cost, nowMs)
    const { current, next } = slot
    if (current === undefined || isRenewalDue(slot, nowMs)) return undefined
    if (current.owner !== owner) {
      slot.current = undefined
      slot.next = undefined
      return undefined
    }
    if ((next !== undefined && next.owner !== owner) || remainingTokens(slot) < cost)
      return undefined
    const fromCurrent = Math.min(current.remaining, cost)
    current.remaining -= fromCurrent
    if (next !== undefined) next.remaining -= cost - fromCurrent
    const { limit, fullAtMs, atOwner = 0 } = next ?? current
    return { limit, fullAtMs, remaining: remainingTokens(slot) + atOwner }
  }

  has(rule: string, hashHi: number, hashLo: number, nowMs: number): boolean {
    const slot = this.#find(rule, hashHi, hashLo)
    return nowMs < ((slot?.next ?? slot?.current)?.expiresAtMs ?? nowMs)
  }

  /** Size of the lease to request with a check that is forwarded now. Undefined: request none. */
  tokensToRequest(rule: string, hashHi: number, hashLo: number, nowMs: number): number | undefined {
    const slot = this.#find(rule, hashHi, hashLo)
    if (slot === undefined || !isRenewalDue(slot, nowMs)) return undefined
    slot.lastRequestMs = nowMs
    slot.isRequestPending = true
    return Math.min(LEASE_TOKENS_MAX, Math.ceil(demandOf(slot) - usableTokens(slot, nowMs)))
  }

  /** Adds a lease that was requested at `askedMs`. */
  add(
    rule: string,
    hashHi: number,
    hashLo: number,
    lease: Lease & IssuedLimit & { readonly owner: string },
    askedMs: number,
    nowMs: number,
  ): void {
    this.#clearOnClockRollback(nowMs)
    const slot = this.#find(rule, hashHi, hashLo)
    const expiresAtMs = askedMs + lease.forMs
    if (slot?.lastRequestMs === askedMs) slot.isRequestPending = false
    if (slot === undefined || askedMs > nowMs) return
    dropExpired(slot, nowMs)
    const { tokens, limit, fullAtMs, atOwner, owner } = lease
    const added: HeldLease = {
      tokens,
      remaining: tokens,
      expiresAtMs,
      limit,
      fullAtMs,
      atOwner,
      owner,
    }
    // The way from another region can take longer than a lease lasts.
    if (expiresAtMs <= nowMs) pauseIfUnused(slot, added)
    else if (slot.current === undefined) slot.current = added
    else {
      // A slot has room for two leases. A third one replaces the oldest, whose tokens are lost.
      if (slot.next !== undefined) slot.current = slot.next
      slot.next = added
    }
  }

  remove(rule: string, hashHi: number, hashLo: number): void {
    const slot = this.#find(rule, hashHi, hashLo)
    if (slot !== undefined) slot.current = slot.next = undefined
  }

  clear(): void {
    this.#slots.fill(undefined)
  }

  /** After the clock has gone back, a lease would last longer here than at its owner. */
  #clearOnClockRollback(nowMs: number): void {
    if (nowMs < this.#lastNowMs) this.clear()
    this.#lastNowMs = nowMs
  }

  #find(rule: string, hashHi: number, hashLo: number): LeaseSlot | undefined {
    const slot = this.#slots[hashLo & (this.#slots.length - 1)]
    if (slot === undefined || slot.hashLo !== (hashLo | 0)) return undefined
    return slot.hashHi === (hashHi | 0) && slot.rule === rule ? slot : undefined
  }

  #slotFor(rule: string, hashHi: number, hashLo: number, nowMs: number): LeaseSlot | undefined {
    const known = this.#find(rule, hashHi, hashLo)
    if (known !== undefined) {
      dropExpired(known, nowMs)
      return known
    }
    const index = hashLo & (this.#slots.length - 1)
    const occupant = this.#slots[index]
    if (occupant !== undefined && isHot(occupant, nowMs)) return undefined
    const slot: LeaseSlot = {
      rule,
      hashHi: hashHi | 0,
      hashLo: hashLo | 0,
      windowStartMs: nowMs,
      demand: 0,
      previousDemand: 0,
      costMax: 1,
      checks: 0,
      previousChecks: 0,
      pauseMs: 0,
      pausedUntilMs: Number.NEGATIVE_INFINITY,
      lastRequestMs: Number.NEGATIVE_INFINITY,
      isRequestPending: false,
      current: undefined,
      next: undefined,
    }
    this.#slots[index] = slot
    return slot
  }
}

function dropExpired(slot: LeaseSlot, nowMs: number): void {
  if (slot.next !== undefined && isExpired(slot.next, nowMs)) slot.next = undefined
  if (slot.current === undefined || !isExpired(slot.current, nowMs)) return
  pauseIfUnused(slot, slot.current)
  slot.current = slot.next
  slot.next = undefined
}

/** The first unused lease causes no pause. It grows with each further one in a row, up to this time. */
const PAUSE_MS_MAX = 10_000

/** Unused tokens count against the key. Clients that pause after a few checks would lose many. */
function pauseIfUnused(slot: LeaseSlot, { tokens, remaining, expiresAtMs }: HeldLease): void {
  const isUnused = remaining > tokens / 2
  if (isUnused) slot.pausedUntilMs = expiresAtMs + slot.pauseMs
  slot.pauseMs = isUnused ? Math.min(PAUSE_MS_MAX, 4 * Math.max(LEASE_MS, slot.pauseMs)) : 0
}

function isExpired({ remaining, expiresAtMs }: HeldLease, nowMs: number): boolean {
  return remaining === 0 || nowMs >= expiresAtMs
}

/**
 * The costliest check of a window counts as one token: it may not come again, and a lease for it would be
 * lost. So the costs 1, 90, 1 are a demand of 3, and 10, 10, 10 one of 21.
 */
function recordDemand(slot: LeaseSlot, cost: number, nowMs: number): void {
  const windows = Math.floor((nowMs - slot.windowStartMs) / LEASE_MS)
  if (windows > 0) {
    slot.previousDemand = windows === 1 ? slot.demand : 0
    slot.previousChecks = windows === 1 ? Math.max(slot.checks, slot.previousChecks >> 2) : 0
    slot.demand = slot.checks = 0
    slot.costMax = 1
    slot.windowStartMs += windows * LEASE_MS
  }
  slot.demand += Math.min(cost, slot.costMax)
  slot.costMax = Math.max(cost, slot.costMax)
  slot.checks += 1
}

/** Whether further checks will probably come before a lease expires. One costly check does not show that. */
function isBusy({ checks, previousChecks }: LeaseSlot): boolean {
  return Math.max(checks, previousChecks) >= LEASE_CHECKS_MIN
}

/** Tokens that clients request in `LEASE_MS`. */
function demandOf({ demand, previousDemand }: LeaseSlot): number {
  return Math.max(demand, previousDemand)
}

function remainingTokens({ current, next }: LeaseSlot): number {
  return (current?.remaining ?? 0) + (next?.remaining ?? 0)
}

/** Leased tokens that clients will probably request before the leases expire. */
function usableTokens(slot: LeaseSlot, nowMs: number): number {
  const latest = slot.next ?? slot.current
  const expectedDemand =
    latest === undefined ? 0 : (demandOf(slot) * (latest.expiresAtMs - nowMs)) / LEASE_MS
  return Math.min(remainingTokens(slot), expectedDemand)
}

/** Whether to request another lease, because the current ones will soon be used up or expire. */
function isRenewalDue(slot: LeaseSlot, nowMs: number): boolean {
  const demand = demandOf(slot)
  const minIntervalMs = slot.isRequestPending ? LEASE_MS : LEASE_REQUEST_INTERVAL_MS
  if (!isBusy(slot) || nowMs - slot.lastRequestMs < minIntervalMs) return false
  if (nowMs < slot.pausedUntilMs) return false
  return usableTokens(slot, nowMs) < demand * LEASE_RENEWAL_SHARE
}

function isHot(slot: LeaseSlot, nowMs: number): boolean {
  if (nowMs - slot.windowStartMs >= 2 * LEASE_MS) return false
  return slot.current !== undefined || isBusy(slot)
}
