import type { KeyRef } from '../../crdt/counts.ts'

/**
 * The messages with which counts move from nodes that leave to nodes that stay. They contain no counts:
 * these are pushed before them on the same link, which keeps the order.
 */
export type HandOverMessage =
  HandOverSentMessage | HandOverConfirmedMessage | KeyRequestMessage | KeySentMessage

/** A node that has left has sent one part of its counts, or all of them. It asks for a confirmation. */
export interface HandOverSentMessage {
  readonly type: 'hand-over-sent'
  /** The confirmation repeats this number. */
  readonly id: number
  readonly extent: 'part' | 'all'
}

/** The sender has merged all counts that came before the `hand-over-sent` with this id. */
export interface HandOverConfirmedMessage {
  readonly type: 'hand-over-confirmed'
  readonly id: number
}

/** A node numbers its `hand-over-sent` from here on. The codec relies on that. */
export const FIRST_HAND_OVER_ID = 2 ** 40

/** The new owner of a key asks a former replica for all counts of that key. */
export interface KeyRequestMessage {
  readonly type: 'key-request'
  readonly key: KeyRef
}

/** Ends the answer to a `key-request`: the sender has sent all its counts of the key. */
export interface KeySentMessage {
  readonly type: 'key-sent'
  readonly key: KeyRef
}
