import type { Counts, KeyRef } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'

/**
 * A part is a share of the rates and bursts of a key, for a few seconds. Its holder is a node that
 * decides for a region, or a proxy. The owner of the key grants it; see `src/core/node/allotments/`.
 */
export type AllotmentMessage =
  | AllotmentRequestMessage
  | AllotmentGrantMessage
  | AllotmentTransferMessage

/** Shares and demands are millionths of the limits. */
export const WHOLE_SHARE = 1_000_000

/** Reports count thousandths of tokens: rounding to whole ones would leave some of them unused. */
export const TOKEN_PARTS = 1_000

/** `AllotmentReport.proxy` of a part that the sender holds for its region. */
export const NO_PROXY = 0

/** What a holder has and needs. If that is nothing, it returns its part. */
export interface AllotmentReport extends KeyRef {
  /** The sender's number for the proxy that uses the part. */
  readonly proxy: number
  readonly share: number
  /** For each limit, the tokens that the holder can admit at once, in `TOKEN_PARTS`. */
  readonly tokens: readonly number[]
  readonly demand: number
  /** A smaller share is of no use to the holder. */
  readonly shareMin: number
}

/** Asks for new parts, or renews them. `counts`: what the sender has admitted of their keys. */
export interface AllotmentRequestMessage {
  readonly type: 'part-request'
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
  /** Tokens that are in no part. The owner admits them itself. */
  readonly spare: number
  /** Number of parts of the key. */
  readonly holders: number
}

/** One answer for each report of the request. Undefined: the sender does not own the key. */
export interface AllotmentGrantMessage {
  readonly type: 'part-grant'
  readonly id: number
  readonly grants: readonly (AllotmentGrant | undefined)[]
}

export interface TransferredAllotment extends AllotmentReport {
  readonly node: NodeId
  readonly forMs: number
}

/** The parts of keys that get another owner. Sent before the end of an ownership transfer. */
export interface AllotmentTransferMessage {
  readonly type: 'part-transfer'
  readonly parts: readonly TransferredAllotment[]
}

/** What the cluster needs of the component that grants and holds parts. */
export interface AllotmentHandler {
  /** The counts of a request are already merged. */
  receive(from: NodeId, message: AllotmentMessage, nowMs: number): void
  /** The parts of the keys that `isMoved` selects, in messages that each fit into a frame. */
  transfer(isMoved: (hashHi: number) => boolean, nowMs: number): readonly AllotmentTransferMessage[]
}
