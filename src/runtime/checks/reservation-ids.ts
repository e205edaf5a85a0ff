import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { KeyHash } from '../../core/limiter/key-hash.ts'

/** The tokens that a reservation has taken under one rule. */
export interface ReservedTokens {
  /** The counter that has the tokens. */
  readonly rule: string
  readonly key: KeyHash
  readonly cost: number
  readonly source: ReservationSource
}

/** What its id says about a reservation. Its own fields are those of its first rule. */
export interface Reservation extends ReservedTokens {
  /** Time of the request, in milliseconds since 1970. The tokens were taken then or later. */
  readonly askedMs: number
  readonly expiresMs: number
  /** Distinguishes reservations with otherwise equal fields. */
  readonly nonce: number
  /** The tokens of its further rules. Absent if it names one rule. */
  readonly more?: readonly ReservedTokens[]
  /** Its rules that have taken nothing, for example because the key is unlimited. */
  readonly uncounted?: readonly UncountedRule[]
}

export type UncountedRule = readonly [name: string, cost: number]

/** How the limits of the reserved key were found, so that a settlement finds those it has then. */
export interface ReservationSource {
  /** The text of the key. */
  readonly key: string
  readonly tier: string | undefined
  /** Whether the limits came with the request. */
  readonly isFromRequest: boolean
  /** How often the key had been reset before; see `RESET_RULE`. */
  readonly resets: number
  /** If the rule has limits per region: who has counted the tokens under them. */
  readonly region?: RegionOfTokens | undefined
}

/**
 * The name of a region, or empty for the nodes without one; the hash that the key has in it; and how
 * often it had been reset there.
 */
export type RegionOfTokens = readonly [name: string, hi: number, lo: number, resets?: number]

export interface NewReservation extends Pick<Reservation, 'askedMs' | 'expiresMs'> {
  readonly tokens: readonly [ReservedTokens, ...ReservedTokens[]]
  readonly uncounted: readonly UncountedRule[]
}

/**
 * The text of an id depends on its version:
 *
 * - 3: a `SourceTuple` as JSON.
 * - 4: a `JointTuple` as JSON, for several rules.
 */
const VERSIONS = { source: 3, joint: 4 }
const SIGNATURE_BYTES = 12
/**
 * Version, nonce, hash (high, low), cost, `askedMs`, and the time from then until it expires. The text
 * and the signature follow.
 */
const FIXED_BYTES = 1 + 4 + 4 + 4 + 4 + 6 + 4

/** A key whose ids a node accepts. */
export interface ReservationKey {
  /** See `signingKeyOf`. */
  readonly signingKey: Uint8Array
  /** Its ids expire at this time at the latest, whatever they say. */
  readonly untilMs: number
}

/** The key that signs ids. It does not reveal the secret. */
export function signingKeyOf(secret: Uint8Array): Uint8Array {
  return createHmac('sha256', secret).update('weir reservations').digest()
}

/** Encodes reservations as ids in base64url, of about 80 characters for one rule, and decodes them. */
export class ReservationIds {
  /** The first one signs. */
  #keys: readonly [ReservationKey, ...ReservationKey[]]

  /** Nodes with equal secrets accept each other's ids. */
  constructor(secret: Uint8Array) {
    this.#keys = [lastingKeyOf(secret)]
  }

  /** Signs with another secret from now on, and also accepts the ids of `others`. */
  replaceKeys(secret: Uint8Array, others: readonly ReservationKey[]): void {
    this.#keys = [lastingKeyOf(secret), ...others]
  }

  encode({ tokens: [first, ...more], uncounted, askedMs, expiresMs }: NewReservation): string {
    const isJoint = more.length + uncounted.length > 0
    const fixed = Buffer.alloc(FIXED_BYTES)
    fixed.writeUInt8(isJoint ? VERSIONS.joint : VERSIONS.source, 0)
    randomBytes(4).copy(fixed, 1)
    fixed.writeUInt32BE(first.key.hi, 5)
    fixed.writeUInt32BE(first.key.lo, 9)
    fixed.writeUInt32BE(first.cost, 13)
    fixed.writeUIntBE(askedMs, 17, 6)
    fixed.writeUInt32BE(expiresMs - askedMs, 23)
    const joint: JointTuple = [
      toTuple(first),
      more.map((one) => [one.key.hi, one.key.lo, one.cost, toTuple(one)]),
      uncounted,
    ]
    const signed = Buffer.concat([fixed, Buffer.from(JSON.stringify(isJoint ? joint : joint[0]))])
    return Buffer.concat([signed, sign(signed, this.#keys[0])]).toString('base64url')
  }

  /** Undefined if the id is not from a node of this cluster. */
  decode(id: string): Reservation | undefined {
    const bytes = Buffer.from(id, 'base64url')
    const end = bytes.length - SIGNATURE_BYTES
    const version = bytes[0] ?? 0
    const isKnown = Object.values(VERSIONS).includes(version)
    if (end <= FIXED_BYTES || !isKnown || bytes.toString('base64url') !== id) return undefined
    const signed = bytes.subarray(0, end)
    const key = this.#keys.find((one) => timingSafeEqual(sign(signed, one), bytes.subarray(end)))
    if (key === undefined) return undefined
    const askedMs = signed.readUIntBE(17, 6)
    return {
      ...readText(version, signed.toString('utf8', FIXED_BYTES)),
      nonce: signed.readUInt32BE(1),
      key: { hi: signed.readUInt32BE(5), lo: signed.readUInt32BE(9) },
      cost: signed.readUInt32BE(13),
      askedMs,
      expiresMs: Math.min(askedMs + signed.readUInt32BE(23), key.untilMs),
    }
  }
}

/** The key of a secret that is not removed. */
export function lastingKeyOf(secret: Uint8Array): ReservationKey {
  return { signingKey: signingKeyOf(secret), untilMs: Number.POSITIVE_INFINITY }
}

function sign(signed: Uint8Array, { signingKey }: ReservationKey): Buffer {
  return createHmac('sha256', signingKey).update(signed).digest().subarray(0, SIGNATURE_BYTES)
}

/** `tier` is null if there is none, and a region follows. */
type SourceTuple = readonly [
  rule: string,
  key: string,
  resets: number,
  isFromRequest: 0 | 1,
  tier?: string | null,
  region?: RegionOfTokens,
]

type JointTuple = readonly [
  first: SourceTuple,
  more: readonly (readonly [hi: number, lo: number, cost: number, source: SourceTuple])[],
  uncounted: readonly UncountedRule[],
]

function toTuple({ rule, source }: ReservedTokens): SourceTuple {
  const { key, tier, isFromRequest, resets, region } = source
  const tuple = [rule, key, resets, isFromRequest ? 1 : 0] as const
  if (region !== undefined) return [...tuple, tier ?? null, region]
  return tier === undefined ? tuple : [...tuple, tier]
}

function fromTuple([rule, key, resets, isFromRequest, tier, region]: SourceTuple) {
  const source = {
    key,
    tier: tier ?? undefined,
    isFromRequest: isFromRequest === 1,
    resets,
    region,
  }
  return { rule, source }
}

function readText(
  version: number,
  text: string,
): Pick<Reservation, 'rule' | 'source' | 'more' | 'uncounted'> {
  if (version === VERSIONS.source) return fromTuple(JSON.parse(text))
  const [first, more, uncounted]: JointTuple = JSON.parse(text)
  return {
    ...fromTuple(first),
    more: more.map(([hi, lo, cost, source]) => ({ key: { hi, lo }, cost, ...fromTuple(source) })),
    uncounted,
  }
}
