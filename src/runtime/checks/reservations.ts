import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { Answer, CheckRequest, Rejection } from '../../core/limiter/check.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import type { Rule } from '../../core/limiter/policy.ts'
import {
  RESERVATION_MS_MAX,
  SETTLEMENT_RULE,
  settlementKey,
} from '../../core/limiter/settlement.ts'
import { limitsName } from '../../core/limiter/tables/limits-name.ts'
import type { LimiterBackend } from '../../rules/evaluation/multi-rule-check.ts'
import type { HashedLimiterBackend } from './hashed-backend.ts'
import type { KeyResets } from './key-resets.ts'

/**
 * Tokens that a client takes before it knows how many it needs. Later it settles the reservation
 * once, at any node, with the number of tokens it has used.
 *
 * Nodes store no reservations. The id contains all data, signed with a secret of the cluster. Each
 * settlement is counted as one token of a separate key, which has the same owner as the reserved
 * key. So a second one is detected.
 */
export interface Reservation {
  /** The core rule that counts the tokens. */
  readonly rule: string
  readonly key: KeyHash
  readonly cost: number
  /** Time of the request, in milliseconds since 1970. The tokens were taken then or later. */
  readonly askedMs: number
  readonly expiresMs: number
  /** Distinguishes reservations with otherwise equal fields. */
  readonly nonce: number
  /** Absent in ids of version 2. */
  readonly source?: ReservationSource | undefined
}

/** How the limits of the reserved key were found, so that a settlement finds those it has then. */
export interface LimitsSource {
  /** The text of the key. */
  readonly key: string
  readonly tier: string | undefined
  /** Whether the limits came with the request. */
  readonly isFromRequest: boolean
}

export interface ReservationSource extends LimitsSource {
  /** How often the key had been reset before; see `RESET_RULE`. */
  readonly resets: number
}

export const RESERVATION_MS_DEFAULT = 60_000

/** Why a reservation cannot be settled. Stable codes, listed in docs/reference/errors.md. */
export type SettlementCode = 'invalid_reservation' | 'reservation_expired' | 'overloaded'

export interface Unsettled {
  readonly type: 'unsettled'
  readonly code: SettlementCode
  readonly detail: string
}

export interface Reserved<Said = Answer> {
  readonly type: 'reserved'
  readonly answer: Said
  /** Needed for `settle`. Absent if the check was refused. */
  readonly id?: string
  readonly expiresInMs: number
}

export interface Settled<Said = Answer> {
  readonly type: 'settled'
  /** True if it was already settled. Then this call changed nothing. */
  readonly again: boolean
  /** The present state of the key. */
  readonly answer: Said
}

export interface SettledReservation extends Settled {
  readonly reservation: Reservation
  /** The limits of the reservation, which may have changed since. */
  readonly limits: Rule['limits'] | undefined
}

type CheckResult = Answer | Rejection

export class Reservations {
  readonly #ids: ReservationIds
  readonly #backend: HashedLimiterBackend
  readonly #resets: KeyResets

  constructor(ids: ReservationIds, backend: HashedLimiterBackend, resets: KeyResets) {
    this.#ids = ids
    this.#backend = backend
    this.#resets = resets
  }

  /**
   * Takes tokens by a check. They can be settled within `forMs`; if not, they stay taken. Permits
   * of a concurrency limit expire by themselves, so they can only be settled before: later, a
   * permit of another client would be given back.
   */
  async reserve(
    request: CheckRequest,
    forMs: number | undefined,
    backend: Pick<LimiterBackend, 'check'>,
    limitsSource: LimitsSource,
  ): Promise<Reserved | Rejection> {
    const askedMs = this.#backend.nowMs()
    // In one frame with the check, so that no reset comes between them.
    const resets = this.#resets.count(request)
    const answer = await backend.check(request)
    if (answer.type === 'rejected') return answer
    const { cost, limits } = request
    const rule = limits === undefined ? request.rule : limitsName(request.rule, limits)
    const key = this.#backend.hash(rule, request.key)
    if (!answer.allowed || key === undefined) return { type: 'reserved', answer, expiresInMs: 0 }
    const permitMs = permitDurationMs(this.#backend.rule(rule))
    const expiresInMs = Math.min(
      forMs ?? permitMs ?? RESERVATION_MS_DEFAULT,
      permitMs ?? RESERVATION_MS_MAX,
    )
    const id = this.#ids.encode({
      rule,
      key,
      cost,
      askedMs,
      expiresMs: Math.max(askedMs, this.#backend.nowMs()) + expiresInMs,
      source: { ...limitsSource, resets: await resets },
    })
    return { type: 'reserved', answer, id, expiresInMs }
  }

  /**
   * Settles a reservation with `cost`, the number of tokens that were used. Gives unused tokens
   * back, or takes the missing ones even above the limit. A second call changes nothing.
   * `findPresent` returns the core rule and the limits that the key has now. Undefined if the key is
   * counted elsewhere now.
   */
  async settle(
    id: string,
    cost: number,
    findPresent: (
      reservation: Reservation,
      limits: Rule['limits'] | undefined,
    ) => Pick<CheckRequest, 'rule' | 'limits'> | undefined,
  ): Promise<SettledReservation | Unsettled | Rejection> {
    const reservation = this.#ids.decode(id)
    if (reservation === undefined) return unsettled('invalid_reservation', INVALID_DETAIL)
    const lateMs = this.#backend.nowMs() - reservation.expiresMs
    if (lateMs > 0) return unsettled('reservation_expired', expiredDetail(reservation, lateMs))
    const settlement = { rule: SETTLEMENT_RULE.name, key: settlementKey(reservation), cost: 1 }
    const resets = this.#resets.countOf(reservation.key)
    const claim = await this.#backend.execute('check', settlement)
    if (claim.type === 'rejected') return claim
    if (claim.reason === 'overloaded') return unsettled('overloaded', OVERLOADED_DETAIL)
    const used = claim.allowed ? cost : reservation.cost
    const { limits } = this.#backend.rule(reservation.rule) ?? {}
    const present = findPresent(reservation, limits)
    const counter =
      present?.limits === undefined
        ? present?.rule
        : this.#backend.nameWith(present.rule, present.limits)
    const answer = await this.#adjustToCost(
      { ...reservation, rule: counter ?? reservation.rule },
      used,
      await resets,
    )
    if (answer.type === 'rejected') return answer
    return { type: 'settled', again: !claim.allowed, answer, reservation, limits }
  }

  /** A reset has already returned all tokens that were taken before it. */
  #adjustToCost(
    { rule, key, cost: reserved, askedMs, source }: Reservation,
    used: number,
    resets: number,
  ): CheckResult | Promise<CheckResult> {
    if (used > reserved) {
      return this.#backend.execute('penalise', { rule, key, cost: used - reserved })
    }
    const isReset = source !== undefined && resets > source.resets
    const ageMs = Math.max(0, this.#backend.nowMs() - askedMs)
    const cost = isReset ? 0 : reserved - used
    return this.#backend.execute('undo', { rule, key, cost, ageMs })
  }
}

/** Time until permits of the rule expire. Undefined if it has no concurrency limit. */
function permitDurationMs(rule: Rule | undefined): number | undefined {
  const permits = rule?.limits.filter(({ algorithm }) => algorithm?.type === 'concurrency') ?? []
  if (permits.length === 0) return undefined
  return Math.min(RESERVATION_MS_MAX, ...permits.map(({ rate }) => rate.periodMs))
}

const INVALID_DETAIL = 'the id is not from this cluster: send it exactly as `reserve` returned it'
const OVERLOADED_DETAIL = 'this node cannot count more settlements now: try again in a second'

function expiredDetail({ cost }: Reservation, lateMs: number): string {
  return `the reservation expired ${lateMs} ms ago, and its ${cost} tokens stay taken: settle sooner, or reserve for longer`
}

function unsettled(code: SettlementCode, detail: string): Unsettled {
  return { type: 'unsettled', code, detail }
}

/**
 * Version 2 has no `ReservationSource`, and is only read. Releases up to 0.2.0 write it, and so does
 * 0.3.0 while its cluster has another release.
 */
const ID_VERSION = 2
const ID_VERSION_WITH_SOURCE = 3
const SIGNATURE_BYTES = 12
/**
 * Version, nonce, hash (high, low), cost, `askedMs`, and the time from then until it expires. A text
 * and the signature follow. The text is the name of the rule, or JSON with this name and the source.
 */
const FIXED_BYTES = 1 + 4 + 4 + 4 + 4 + 6 + 4
const TEXT_OFFSET = FIXED_BYTES

/** Encodes reservations as ids of about 80 characters in base64url, and decodes them. */
export class ReservationIds {
  readonly #secret: Uint8Array

  /** Nodes with equal secrets accept each other's ids. */
  constructor(secret: Uint8Array) {
    this.#secret = createHmac('sha256', secret).update('weir reservations').digest()
  }

  encode(reservation: Omit<Reservation, 'nonce'> & { readonly source: ReservationSource }): string {
    const { rule, key, cost, askedMs, expiresMs, source } = reservation
    const fixed = Buffer.alloc(FIXED_BYTES)
    fixed.writeUInt8(ID_VERSION_WITH_SOURCE, 0)
    randomBytes(4).copy(fixed, 1)
    fixed.writeUInt32BE(key.hi, 5)
    fixed.writeUInt32BE(key.lo, 9)
    fixed.writeUInt32BE(cost, 13)
    fixed.writeUIntBE(askedMs, 17, 6)
    fixed.writeUInt32BE(expiresMs - askedMs, 23)
    const text = JSON.stringify(toTuple(rule, source))
    const signed = Buffer.concat([fixed, Buffer.from(text)])
    return Buffer.concat([signed, this.#sign(signed)]).toString('base64url')
  }

  /** Undefined if the id is not from a node of this cluster. */
  decode(id: string): Reservation | undefined {
    const bytes = Buffer.from(id, 'base64url')
    const end = bytes.length - SIGNATURE_BYTES
    const version = bytes[0]
    const isKnown = version === ID_VERSION || version === ID_VERSION_WITH_SOURCE
    if (end <= TEXT_OFFSET || !isKnown || bytes.toString('base64url') !== id) return undefined
    const signed = bytes.subarray(0, end)
    if (!timingSafeEqual(this.#sign(signed), bytes.subarray(end))) return undefined
    const askedMs = signed.readUIntBE(17, 6)
    const text = signed.toString('utf8', TEXT_OFFSET)
    return {
      ...(version === ID_VERSION ? { rule: text } : fromTuple(JSON.parse(text))),
      nonce: signed.readUInt32BE(1),
      key: { hi: signed.readUInt32BE(5), lo: signed.readUInt32BE(9) },
      cost: signed.readUInt32BE(13),
      askedMs,
      expiresMs: askedMs + signed.readUInt32BE(23),
    }
  }

  #sign(signed: Uint8Array): Buffer {
    return createHmac('sha256', this.#secret).update(signed).digest().subarray(0, SIGNATURE_BYTES)
  }
}

type SourceTuple = [
  rule: string,
  key: string,
  resets: number,
  isFromRequest: 0 | 1,
  tier?: string | undefined,
]

function toTuple(rule: string, source: ReservationSource): SourceTuple {
  const { key, tier, isFromRequest, resets } = source
  const tuple = [rule, key, resets, isFromRequest ? 1 : 0] as const
  return tier === undefined ? [...tuple] : [...tuple, tier]
}

function fromTuple([rule, key, resets, isFromRequest, tier]: SourceTuple) {
  return { rule, source: { key, tier, isFromRequest: isFromRequest === 1, resets } }
}
