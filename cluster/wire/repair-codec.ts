import { KEY_RULE_BYTES_MAX, type KeyRef, NO_COUNTS } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { FIRST_HAND_OVER_ID, type HandOverMessage } from '../hand-over/hand-over-message.ts'
import { type DigestMessage, type RepairMessage, UNSOLICITED_ROUND } from '../message.ts'
import {
  decodeCounts,
  decodeDigestBlock,
  decodeRequestedBuckets,
  encodeCounts,
  encodeDigestBlock,
} from './counts-codec.ts'
import type { FrameReader } from './frame-reader.ts'
import { FRAME_DIGESTS_MAX, MESSAGE_RULES_MAX } from './resource-limits.ts'

/**
 * The messages that travel in frames of the kinds `digest` and `repair`. Those of the hand-over have no
 * kinds of their own, because the previous release sends and expects them in this form:
 *
 *     message               kind     fields
 *     digest                digest   round, one or more blocks, [isPairwise]
 *     hand-over-sent        digest   id, no blocks, [true for a part]
 *     repair                repair   round, counts, requested buckets, isLast
 *     hand-over-confirmed   repair   id, no counts, no buckets, true
 *     key-request           repair   0, no counts, no buckets, false, key
 *     key-sent              repair   0, no counts, no buckets, true, key
 *
 * A confirmation looks like the answer to a digest in which nothing differs. Its number tells them apart:
 * rounds begin at 1, and never reach `FIRST_HAND_OVER_ID`.
 */
type CarriedMessage = DigestMessage | RepairMessage | HandOverMessage

export function encodeDigestOrRepair(
  message: CarriedMessage,
  sender: NodeId | undefined,
): [kind: 'digest' | 'repair', ...fields: unknown[]] {
  switch (message.type) {
    case 'digest': {
      const { round, blocks, isPairwise } = message
      return ['digest', round, blocks.map(encodeDigestBlock), ...optionalFlag(isPairwise)]
    }
    case 'hand-over-sent':
      return ['digest', message.id, [], ...optionalFlag(message.extent === 'part')]
    case 'repair': {
      const { round, counts, requestedBuckets, isLast } = message
      const buckets = requestedBuckets.map(({ rule, bits }) => [rule, bits])
      return ['repair', round, encodeCounts(counts, sender), buckets, isLast]
    }
    case 'hand-over-confirmed':
      return ['repair', ...emptyRepair(message.id, true)]
    case 'key-request':
      return ['repair', ...emptyRepair(UNSOLICITED_ROUND, false), encodeKey(message.key)]
    case 'key-sent':
      return ['repair', ...emptyRepair(UNSOLICITED_ROUND, true), encodeKey(message.key)]
  }
}

export function decodeDigestFrame(frame: FrameReader): CarriedMessage {
  const round = frame.uint()
  const blocks = frame.list(FRAME_DIGESTS_MAX, decodeDigestBlock)
  const flag = frame.optional((item) => item.boolean()) ?? false
  if (blocks.length > 0) return { type: 'digest', round, blocks, isPairwise: flag }
  return { type: 'hand-over-sent', id: round, extent: flag ? 'part' : 'all' }
}

export function decodeRepairFrame(frame: FrameReader): CarriedMessage {
  const round = frame.uint()
  const counts = frame.nested(decodeCounts)
  const requestedBuckets = frame.list(MESSAGE_RULES_MAX, decodeRequestedBuckets)
  const isLast = frame.boolean()
  const key = frame.optional((item) => item.nested(decodeKey))
  if (key !== undefined) return { type: isLast ? 'key-sent' : 'key-request', key }
  if (round >= FIRST_HAND_OVER_ID) return { type: 'hand-over-confirmed', id: round }
  return { type: 'repair', round, counts, requestedBuckets, isLast }
}

function optionalFlag(isSet: boolean): unknown[] {
  return isSet ? [true] : []
}

function emptyRepair(round: number, isLast: boolean): unknown[] {
  return [round, encodeCounts(NO_COUNTS, undefined), [], isLast]
}

function encodeKey({ rule, hashHi, hashLo }: KeyRef): unknown[] {
  return [rule, hashHi, hashLo]
}

function decodeKey(item: FrameReader): KeyRef {
  return { rule: item.string(KEY_RULE_BYTES_MAX), hashHi: item.uint32(), hashLo: item.uint32() }
}
