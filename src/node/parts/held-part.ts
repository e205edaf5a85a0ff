import {
  type PartGrant,
  type PartReport,
  WHOLE_SHARE,
} from '../../../cluster/regions/part-messages.ts'
import type { KeyHash } from '../../limiter/key-hash.ts'
import type { LimitPolicy } from '../../limiter/policy.ts'

/** A part that this node holds or asks for. `Parts` renews it. */
export interface HeldPart {
  readonly key: KeyHash
  /** When to send the next report. */
  dueMs: number
  /** The request with the last report, until it is answered. Answers to former ones are ignored. */
  requestId: number | undefined
  /** Undefined if the part is not needed any more. */
  report(nowMs: number): PartReport | undefined
  onGrant(grant: PartGrant, askedMs: number, nowMs: number): void
}

/** 53 bits of the hash, which includes the rule. */
export function keyNumber({ hi, lo }: KeyHash): number {
  return hi * 2 ** 21 + (lo >>> 11)
}

/** How fast a part gets tokens by itself. Windows do not refill. */
export function refillPerMs({ rate, algorithm }: LimitPolicy, share: number): number {
  const isBucket = algorithm === undefined || algorithm.type.endsWith('bucket')
  return isBucket ? (rate.count * share) / (rate.periodMs * WHOLE_SHARE) : 0
}

/** The tokens per millisecond that all limits allow in the long run. */
export function slowestRate(limits: readonly LimitPolicy[]): number {
  return Math.min(...limits.map(({ rate }) => rate.count / rate.periodMs))
}

/** A demand as `PartReport.demand`. */
export function demandShare(tokensPerMs: number, limits: readonly LimitPolicy[]): number {
  return Math.min(DEMAND_MAX, Math.ceil((tokensPerMs / slowestRate(limits)) * WHOLE_SHARE))
}

/** A million times the limit. */
const DEMAND_MAX = WHOLE_SHARE ** 2
