import type { Counts, KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'

/**
 * An allotment is a share of the rates and bursts of one key, valid for a few seconds. The owner of
 * the key issues it to a holder: the node that decides for another region, or an Envoy. The holder
 * then admits checks without asking the owner. For example, with 30 % of `1000/s` it admits up to
 * 300 checks a second. See `src/core/node/allotments/`.
 */
export type AllotmentMessage =
  AllotmentRequestMessage | AllotmentUpdateMessage | AllotmentTransferMessage

/** Shares and demands are millionths of the limits. */
export const WHOLE_SHARE = 1_000_000

/** Reports count thousandths of tokens: rounding to whole ones would leave some of them unused. */
export const MILLITOKENS_PER_TOKEN = 1_000

/** The level of a slow limit needs more digits: at 1000 a day, a thousandth of a token is 86 ms. */
export const MICROTOKENS_PER_TOKEN = 1_000_000

/** `AllotmentUpdate.limitsId` if the owner does not divide the key under the limits of the report. */
export const OTHER_LIMITS = 0

/** `AllotmentReport.proxy` of an allotment that the sender holds for its region. */
export const NO_PROXY = 0

/** What a holder has of one key, and what it needs. A report of nothing returns the allotment. */
export interface AllotmentReport extends KeyRef {
  /** Which of the sender's Envoys uses the allotment, or `NO_PROXY`. */
  readonly proxy: number
  readonly share: number
  /** For each limit, the tokens that the holder can admit at once, in `MILLITOKENS_PER_TOKEN`. */
  readonly tokens: readonly number[]
  readonly demand: number
  /** The smallest share that the holder can use. */
  readonly shareMin: number
  /** A hash of the limits that the share applies to. A region always sends it. */
  readonly limitsId?: number | undefined
}

/** Asks for new allotments, or renews them. `counts`: what the sender has admitted of their keys. */
export interface AllotmentRequestMessage {
  readonly type: 'allotment-request'
  readonly id: number
  readonly counts: Counts
  readonly reports: readonly AllotmentReport[]
}

/** The owner's answer to a report: what the holder has from now on. */
export interface AllotmentUpdate {
  readonly share: number
  /**
   * The share that the holder should have. `share` is lower until other holders have returned the
   * difference.
   */
  readonly target: number
  /** How long the update is valid, from the time at which the holder sent its request. */
  readonly forMs: number
  /** For each limit, the tokens that the holder gets with this update. */
  readonly added: readonly number[]
  /** For each limit, the tokens that the whole key has left, according to its counts. */
  readonly left: readonly number[]
  /** Tokens of the key that belong to no allotment. The owner admits them itself. */
  readonly spare: number
  /** Number of allotments of the key. */
  readonly holders: number
  /** That of the report, or `OTHER_LIMITS`. Absent for an Envoy. */
  readonly limitsId?: number | undefined
  /**
   * For each limit, the tokens that the whole key has in use, in `MICROTOKENS_PER_TOKEN`. Absent if
   * the owner has only a share of the limits.
   */
  readonly used?: readonly number[] | undefined
  /** For an Envoy whose node has other limits than the owner: those that the update applies to. */
  readonly limits?: readonly IssuedLimit[] | undefined
  /** For an Envoy. Absent if the key has had none, and owes nothing. */
  readonly adjustments?: KeyAdjustments | undefined
}

/** A limit as a token bucket. */
export interface IssuedLimit {
  readonly rate: { readonly count: number; readonly periodMs: number }
  readonly burst: number
}

/** What the owner has done to a key since `sinceMs`, by its own clock, and what the key owes now. */
export interface KeyAdjustments {
  readonly sinceMs: number
  readonly resets: number
  /** Tokens of penalties, and of checks that were admitted beside all allotments. */
  readonly penalised: number
  readonly refunded: number
  readonly owed: number
}

/** The owner asks a holder to report at once. */
export interface AllotmentRecall extends Pick<KeyRef, 'hashHi' | 'hashLo'> {
  /** If true, the holder first gives up its share and its tokens. */
  readonly isEnd: boolean
}

/**
 * One update for each report of the request, in the same order. An update is undefined if the sender
 * does not own the key.
 */
export interface AllotmentUpdateMessage {
  /** The released name of this kind. It is unrelated to the grants that raise a quota. */
  readonly type: 'allotment-grant'
  readonly id: number
  readonly updates: readonly (AllotmentUpdate | undefined)[]
  /** A message with recalls answers no request, and has no updates. */
  readonly recalls?: readonly AllotmentRecall[] | undefined
}

export interface TransferredAllotment extends AllotmentReport {
  readonly node: NodeId
  readonly forMs: number
}

/** The allotments of keys that get another owner. Sent before the end of an ownership transfer. */
export interface AllotmentTransferMessage {
  readonly type: 'allotment-transfer'
  readonly allotments: readonly TransferredAllotment[]
}

/** What the cluster needs of the component that issues and holds allotments. */
export interface AllotmentHandler {
  /** The counts of a request are already merged. */
  receive(from: NodeId, message: AllotmentMessage, nowMs: number): void
  /** The allotments of the keys that `isMoved` selects, in messages that each fit into a frame. */
  transfer(isMoved: (hashHi: number) => boolean, nowMs: number): readonly AllotmentTransferMessage[]
}
