import { Packr, Unpackr } from 'msgpackr'
import { KEY_RULE_BYTES_MAX } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import {
  type ForwardMessage,
  type GossipMessage,
  type HeartbeatMessage,
  MEMBER_STATES,
  type MemberRecord,
  type Message,
  type RareMessage,
  type RefusedKey,
  type ReplyMessage,
} from '../message.ts'
import { decodeAbsence, encodeAbsence } from './absence-codec.ts'
import { decodeAllotmentMessage, encodeAllotmentMessage } from './allotment-codec.ts'
import {
  decodeCheck,
  decodeCheckOptions,
  decodeDecision,
  decodeDecisionOptions,
  encodeCheckOptions,
  encodeChecks,
  encodeDecisionOptions,
  encodeDecisions,
  hasOptions,
} from './check-codec.ts'
import { decodeCounts, decodeLevels, encodeCounts } from './counts-codec.ts'
import { decodeDescription, encodeDescription } from './description-codec.ts'
import { decodeEntryMessage, encodeEntryMessage } from './entry-codec.ts'
import { FrameReader, MalformedFrameError } from './frame-reader.ts'
import { internRecord } from './intern-pool.ts'
import { decodeOvershootSync, encodeOvershootSync } from './overshoot-codec.ts'
import {
  OLDEST_PROTOCOL_VERSION,
  PROTOCOL_VERSION,
  SNAPSHOT_PROTOCOL_VERSION,
} from './protocol-version.ts'
import { decodeQueryMessage, encodeQueryMessage } from './query-codec.ts'
import { decodeDigestFrame, decodeRepairFrame, encodeDigestOrRepair } from './repair-codec.ts'
import {
  ADDRESS_BYTES_MAX,
  FRAME_BYTES_MAX,
  FRAME_CHECKS_MAX,
  FRAME_MEMBERS_MAX,
  FRAME_REFUSED_KEYS_MAX,
  MEMBER_ADDRESSES_MAX,
  MEMBERS_MAX,
  MESSAGE_RULES_MAX,
  NODE_ID_BYTES_MAX,
  NODE_NAME_BYTES_MAX,
  OBJECTION_REASON_BYTES_MAX,
  REFUTATION_MAX,
} from './resource-limits.ts'

/** Stands for a kind or field that is not in use, so that the later ones keep their places. */
const RESERVED = null

/**
 * Encodes messages as positional MessagePack arrays, `[version, kind, ...fields]`, without maps,
 * records or extensions. Everything from a peer is validated here: size, types, ranges, the number
 * of items, and the structure of flat arrays. Invalid bytes give a result value, never an
 * exception, and never change any state (invariant 23).
 *
 * A later release may add fields at the end of a message. They are ignored. Nested arrays have
 * exactly the fields that are read here.
 */
const MESSAGE_KINDS = [
  'gossip',
  'membership-sync',
  'forward',
  'reply',
  'digest',
  'repair',
  'ownership-transfer',
  'settings',
  RESERVED,
  RESERVED,
  'heartbeat',
  'entry-writes',
  'entry-ack',
  'entry-root',
  'entry-request',
  'entry-digests',
  'entry-range',
  'question',
  'report',
  'allotment-request',
  'allotment-grant',
  'allotment-transfer',
  'overshoot-sync',
] as const

type MessageKind = NonNullable<(typeof MESSAGE_KINDS)[number]>

/** One for all frames: V8 discards the optimised code of a class whose last object is collected. */
const reader = new FrameReader()
/** msgpackr makes a `DataView` for each new buffer, which takes longer than a copy of a small frame. */
const smallFrame = new Uint8Array(4_096)
const packr = new Packr({ useRecords: false })
const unpackr = new Unpackr({ useRecords: false, mapsAsObjects: false, int64AsType: 'number' })

/** Why bytes are not a valid message. All possible values; also a metric label. */
export type MalformedReason = 'oversize' | 'undecodable' | 'version' | 'shape'

export type DecodeResult =
  | { readonly type: 'message'; readonly message: Message }
  | { readonly type: 'malformed'; readonly reason: MalformedReason }

/**
 * With `sender`, the counts do not repeat its id: most of them are its own, and the receiver knows
 * the sender. `version` is the protocol version of the receiver.
 *
 * @throws RangeError if the message is larger than a frame. This is always a bug of the sender,
 * never caused by its input.
 */
export function encodeMessage(
  message: Message,
  sender?: NodeId,
  version: number = OLDEST_PROTOCOL_VERSION,
): Uint8Array {
  const bytes = packr.pack(encodeFields(message, sender, version))
  if (bytes.length > FRAME_BYTES_MAX) {
    throw new RangeError(`a ${message.type} of ${bytes.length} bytes is above ${FRAME_BYTES_MAX}`)
  }
  return bytes
}

/** `sender` is the author of the frame, which other nodes may have relayed. */
export function decodeMessage(bytes: Uint8Array, sender?: NodeId): DecodeResult {
  if (bytes.length > FRAME_BYTES_MAX) return { type: 'malformed', reason: 'oversize' }
  let value: unknown
  try {
    value = unpack(bytes)
  } catch {
    return { type: 'malformed', reason: 'undecodable' }
  }
  if (!Array.isArray(value)) return { type: 'malformed', reason: 'shape' }
  const version = value[0]
  const kind = value[1]
  const isReadable =
    (Number.isInteger(version) &&
      version >= OLDEST_PROTOCOL_VERSION &&
      version <= PROTOCOL_VERSION) ||
    version === SNAPSHOT_PROTOCOL_VERSION
  if (!isReadable) return { type: 'malformed', reason: 'version' }
  if (!Number.isSafeInteger(kind) || kind < 0) return { type: 'malformed', reason: 'shape' }
  const type = MESSAGE_KINDS[kind]
  // A peer of another release may send other kinds of messages. They do not count as invalid data.
  if (typeof type !== 'string') return { type: 'malformed', reason: 'version' }
  try {
    return { type: 'message', message: decodeFields(type, reader.open(value, 2, sender)) }
  } catch (error) {
    if (error instanceof MalformedFrameError) return { type: 'malformed', reason: 'shape' }
    throw error
  }
}

function unpack(bytes: Uint8Array): unknown {
  if (bytes.length > smallFrame.length) return unpackr.unpack(bytes)
  smallFrame.set(bytes)
  return unpackr.unpack(smallFrame, bytes.length)
}

/** The first byte of an array with the fields of `key-request` or `key-sent`. */
const KEY_FETCH_HEAD = 0x97

/** The kind of a frame by its first bytes. It is only a hint, because the frame may be malformed. */
export function peekKind(bytes: Uint8Array): MessageKind | 'key-fetch' | undefined {
  // An array with more than 15 items has two further bytes for its length.
  const kind = MESSAGE_KINDS[bytes[bytes[0] === 0xdc ? 4 : 2] as number] ?? undefined
  return kind === 'repair' && bytes[0] === KEY_FETCH_HEAD ? 'key-fetch' : kind
}

function encodeFields(message: Message, sender: NodeId | undefined, version: number): unknown[] {
  const fields: unknown[] = [version, (MESSAGE_KINDS as readonly unknown[]).indexOf(message.type)]
  if (message.type === 'forward') encodeForward(message, sender, fields)
  else if (message.type === 'reply') encodeReply(message, sender, fields)
  else if (message.type === 'heartbeat') encodeHeartbeat(message, fields)
  else if (message.type === 'overshoot-sync') encodeOvershootSync(message, fields)
  else if (message.type === 'gossip') encodeGossip(message, sender, fields)
  else return encodeRare(message, sender, fields)
  return fields
}

function encodeRare(message: RareMessage, sender: NodeId | undefined, head: unknown[]): unknown[] {
  switch (message.type) {
    case 'membership-sync': {
      const { view, members, absences = [], objection } = message
      const fields = [...head, view, members.map(encodeMember)]
      const missing = absences.length > 0 ? absences.map(encodeAbsence) : null
      if (objection === undefined) return missing === null ? fields : [...fields, missing]
      return [...fields, missing, objection.reason, objection.aheadMs ?? null]
    }
    case 'digest':
    case 'repair':
    case 'hand-over-sent':
    case 'hand-over-confirmed':
    case 'key-request':
    case 'key-sent': {
      const [sharedKind, ...fields] = encodeDigestOrRepair(message, sender)
      return [head[0], MESSAGE_KINDS.indexOf(sharedKind), ...fields]
    }
    case 'ownership-transfer': {
      const levels = message.levels.map(({ rule, meters, entries }) => [rule, meters, entries])
      const members = message.members.map(encodeMember)
      return [...head, encodeCounts(message.counts, sender), levels, members]
    }
    case 'settings':
      return [...head, ...encodeDescription(message)]
    case 'question':
    case 'report':
      return [...head, ...encodeQueryMessage(message)]
    case 'allotment-request':
    case 'allotment-grant':
    case 'allotment-transfer':
      return [...head, ...encodeAllotmentMessage(message, sender)]
    default:
      return [...head, ...encodeEntryMessage(message)]
  }
}

function decodeFields(type: MessageKind, frame: FrameReader): Message {
  if (type === 'forward') return decodeForward(frame)
  if (type === 'reply') return decodeReply(frame)
  if (type === 'heartbeat') return decodeHeartbeat(frame)
  if (type === 'overshoot-sync') return decodeOvershootSync(frame)
  return type === 'gossip' ? decodeGossip(frame) : decodeRare(type, frame)
}

function decodeRare(type: Extract<MessageKind, RareMessage['type']>, frame: FrameReader): Message {
  switch (type) {
    case 'membership-sync':
      return {
        type,
        view: frame.uint32(),
        members: frame.list(FRAME_MEMBERS_MAX, decodeMember),
        absences: frame.optional((item) => item.list(FRAME_MEMBERS_MAX, decodeAbsence)),
        objection: frame.optional((item) => ({
          reason: item.string(OBJECTION_REASON_BYTES_MAX),
          aheadMs: item.optional((field) => field.uint()),
        })),
      }
    case 'digest':
      return decodeDigestFrame(frame)
    case 'repair':
      return decodeRepairFrame(frame)
    case 'ownership-transfer':
      return {
        type,
        counts: frame.nested(decodeCounts),
        levels: frame.list(MESSAGE_RULES_MAX, decodeLevels),
        members: frame.list(1, decodeMember),
      }
    case 'settings':
      return { type, ...decodeDescription(frame) }
    case 'question':
    case 'report':
      return decodeQueryMessage(type, frame)
    case 'allotment-request':
    case 'allotment-grant':
    case 'allotment-transfer':
      return decodeAllotmentMessage(type, frame)
    default:
      return decodeEntryMessage(type, frame)
  }
}

function encodeForward(
  { sentMs, view, checks, counts }: ForwardMessage,
  sender: NodeId | undefined,
  fields: unknown[],
): void {
  const { rules, flat } = encodeChecks(checks)
  fields.push(sentMs, view, rules, flat, encodeCounts(counts, sender))
  encodeCheckOptions(checks, fields)
}

function decodeForward(frame: FrameReader): ForwardMessage {
  const sentMs = frame.uint()
  const view = frame.uint32()
  const rules = frame.strings(MESSAGE_RULES_MAX, KEY_RULE_BYTES_MAX)
  const checks = frame.tuples(FRAME_CHECKS_MAX, (item) => decodeCheck(item, rules))
  const counts = frame.nested(decodeCounts)
  return { type: 'forward', sentMs, view, checks: decodeCheckOptions(frame, checks), counts }
}

function encodeReply(
  { view, decisions, counts }: ReplyMessage,
  sender: NodeId | undefined,
  fields: unknown[],
): void {
  fields.push(view, encodeDecisions(decisions), encodeCounts(counts, sender))
  if (decisions.some(hasOptions)) fields.push(...encodeDecisionOptions(decisions))
}

function decodeReply(frame: FrameReader): ReplyMessage {
  const view = frame.uint32()
  const decisions = frame.tuples(FRAME_CHECKS_MAX, decodeDecision)
  const counts = frame.nested(decodeCounts)
  return { type: 'reply', view, decisions: decodeDecisionOptions(frame, decisions), counts }
}

function encodeHeartbeat(message: HeartbeatMessage, fields: unknown[]): void {
  const { incarnation, sentMs, view, needsSignOfLife, gossipSequence, contacts, wallMs } = message
  fields.push(incarnation, sentMs, view, needsSignOfLife, gossipSequence)
  if ((contacts ?? wallMs) !== undefined) fields.push(RESERVED, contacts ?? null)
  if (wallMs !== undefined) fields.push(wallMs)
}

function decodeHeartbeat(frame: FrameReader): HeartbeatMessage {
  return {
    type: 'heartbeat',
    incarnation: frame.incarnation(),
    sentMs: frame.uint(),
    view: frame.uint32(),
    needsSignOfLife: frame.boolean(),
    gossipSequence: frame.uint(),
    contacts: afterReservedField(frame).hasField() ? decodeContacts(frame) : undefined,
    wallMs: frame.hasField() ? frame.uint() : undefined,
  }
}

function encodeGossip(message: GossipMessage, sender: NodeId | undefined, fields: unknown[]): void {
  const { incarnation, sequence, sentMs, view, members, counts, refusedKeys } = message
  fields.push(incarnation, sequence, sentMs, view)
  fields.push(members.map(encodeMember), encodeCounts(counts, sender))
  if (refusedKeys === undefined) return
  const refused: number[] = []
  for (const { id, limitsId, forMs } of refusedKeys) refused.push(id, limitsId, forMs)
  fields.push(RESERVED, refused)
}

function decodeGossip(frame: FrameReader): GossipMessage {
  return {
    type: 'gossip',
    incarnation: frame.incarnation(),
    sequence: frame.uint(),
    sentMs: frame.uint(),
    view: frame.uint32(),
    members: frame.list(FRAME_MEMBERS_MAX, decodeMember),
    counts: frame.nested(decodeCounts),
    refusedKeys: afterReservedField(frame).hasField()
      ? frame.tuples(FRAME_REFUSED_KEYS_MAX, decodeRefusedKey)
      : undefined,
  }
}

function decodeRefusedKey(item: FrameReader): RefusedKey {
  return { id: item.uint(), limitsId: item.uint32(), forMs: item.uint() }
}

/** Skips the reserved field of gossip and heartbeats, in which release 0.8.0 can report its weights. */
function afterReservedField(frame: FrameReader): FrameReader {
  if (frame.hasField()) frame.nested((report) => [report.uint32(), report.uint32s(8)])
  return frame
}

function decodeContacts(frame: FrameReader): number[] {
  const words = frame.uint32s(2 * MEMBERS_MAX)
  if (words.length % 2 !== 0) throw new MalformedFrameError()
  return words
}

function encodeMember(record: MemberRecord): unknown[] {
  const { id, name, incarnation, refutation, state, addresses } = record
  return [id, name, incarnation, refutation, MEMBER_STATES.indexOf(state), addresses]
}

function decodeMember(item: FrameReader): MemberRecord {
  return internRecord({
    id: item.string(NODE_ID_BYTES_MAX) as NodeId,
    name: item.string(NODE_NAME_BYTES_MAX),
    incarnation: item.incarnation(),
    refutation: item.uint(REFUTATION_MAX),
    state: MEMBER_STATES[item.uint(MEMBER_STATES.length - 1)] as MemberRecord['state'],
    addresses: item.strings(MEMBER_ADDRESSES_MAX, ADDRESS_BYTES_MAX),
  })
}
