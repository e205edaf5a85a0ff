import type { Counts, KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'

/**
 * An allotment is a share of the rates and bursts of a key, for a few seconds. Its holder is a node that
 * decides for a region, or a proxy. The owner of the key grants it; see `src/core/node/allotments/`.
 */
export type AllotmentMessage =
  | AllotmentRequestMessage
  | AllotmentGrantMessage
  | AllotmentTransferMessage

/** Shares and demands are millionths of the limits. */
export const WHOLE_SHARE = 1_000_000

/** Reports count thousandths of tokens: rounding to whole ones would leave some of them unused. */
export const MILLITOKENS_PER_TOKEN = 1_000

/** `AllotmentReport.proxy` of an allotment that the sender holds for its region. */
export const NO_PROXY = 0

/** What a holder has and needs. If that is nothing, it returns its allotment. */
export interface AllotmentReport extends KeyRef {
  /** The sender's number for the proxy that uses the allotment. */
  readonly proxy: number
  readonly share: number
  /** For each limit, the tokens that the holder can admit at once, in `MILLITOKENS_PER_TOKEN`. */
  readonly tokens: readonly number[]
  readonly demand: number
  /** A smaller share is of no use to the holder. */
  readonly shareMin: number
}

/** Asks for new allotments, or renews them. `counts`: what the sender has admitted of their keys. */
export interface AllotmentRequestMessage {
  readonly type: 'allotment-request'
  readonly id: number
  readonly counts: Counts
  readonly reports: readonly AllotmentReport[]
}

export interface AllotmentGrant {
  readonly share: number
  /** What it should be. The rest comes when other holders have returned it. */
  readonly target: number
  /** Counts from when the holder has asked. */
  readonly forMs: number
  /** For each limit, the tokens that the holder gets, and those that the key has left by its counts. */
  readonly added: readonly number[]
  readonly left: readonly number[]
  /** Tokens that are in no allotment. The owner admits them itself. */
  readonly spare: number
  /** Number of allotments of the key. */
  readonly holders: number
}

/** One answer for each report of the request. Undefined: the sender does not own the key. */
export interface AllotmentGrantMessage {
  readonly type: 'allotment-grant'
  readonly id: number
  readonly grants: readonly (AllotmentGrant | undefined)[]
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

/** What the cluster needs of the component that grants and holds allotments. */
export interface AllotmentHandler {
  /** The counts of a request are already merged. */
  receive(from: NodeId, message: AllotmentMessage, nowMs: number): void
  /** The allotments of the keys that `isMoved` selects, in messages that each fit into a frame. */
  transfer(isMoved: (hashHi: number) => boolean, nowMs: number): readonly AllotmentTransferMessage[]
}
