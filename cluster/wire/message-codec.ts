import { Packr, Unpackr } from 'msgpackr'
import { type Counts, KEY_RULE_BYTES_MAX } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import {
  type ForwardMessage,
  MEMBER_STATES,
  type MemberRecord,
  type Message,
  type RefusedKey,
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
  SNAPSHOT_PROTOCOL_VERSION,
  SUPPORTED_PROTOCOL_VERSIONS,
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
    value = unpackr.unpack(bytes)
  } catch {
    return { type: 'malformed', reason: 'undecodable' }
  }
  if (!Array.isArray(value)) return { type: 'malformed', reason: 'shape' }
  const [version] = value
  const isReadable =
    SUPPORTED_PROTOCOL_VERSIONS.includes(version) || version === SNAPSHOT_PROTOCOL_VERSION
  if (!isReadable || isUnknownKind(value)) return { type: 'malformed', reason: 'version' }
  try {
    return { type: 'message', message: readMessage(new FrameReader(value, 1), sender) }
  } catch (error) {
    if (error instanceof MalformedFrameError) return { type: 'malformed', reason: 'shape' }
    throw error
  }
}

/** The first byte of an array with the fields of `key-request` or `key-sent`. */
const KEY_FETCH_HEAD = 0x97

/** The kind of a frame by its first bytes. It is only a hint, because the frame may be malformed. */
export function peekKind(bytes: Uint8Array): MessageKind | 'key-fetch' | undefined {
  // An array with more than 15 items has two further bytes for its length.
  const kind = MESSAGE_KINDS[bytes[bytes[0] === 0xdc ? 4 : 2] as number] ?? undefined
  return kind === 'repair' && bytes[0] === KEY_FETCH_HEAD ? 'key-fetch' : kind
}

/**
 * A peer of another release may send other kinds of messages. They are ignored, but do not
 * count as invalid data.
 */
function isUnknownKind([, kind]: readonly unknown[]): boolean {
  const isNumber = Number.isSafeInteger(kind) && (kind as number) >= 0
  return isNumber && typeof MESSAGE_KINDS[kind as number] !== 'string'
}

function encodeFields(message: Message, sender: NodeId | undefined, version: number): unknown[] {
  const kind = (MESSAGE_KINDS as readonly unknown[]).indexOf(message.type)
  switch (message.type) {
    case 'gossip': {
      const { incarnation, sequence, sentMs, view, members, counts } = message
      const refused = message.refusedKeys?.flatMap(({ id, limitsId, forMs }) => [
        id,
        limitsId,
        forMs,
      ])
      const more = refused === undefined ? [] : [RESERVED, refused]
      const head = [version, kind, incarnation, sequence, sentMs, view]
      return [...head, members.map(encodeMember), encodeCounts(counts, sender), ...more]
    }
    case 'membership-sync': {
      const { view, members, absences = [], objection } = message
      const head = [version, kind, view, members.map(encodeMember)]
      if (objection === undefined) return withOptionalField(head, absences.map(encodeAbsence))
      const missing = absences.length > 0 ? absences.map(encodeAbsence) : null
      return [...head, missing, objection.reason, objection.aheadMs ?? null]
    }
    case 'forward':
      return encodeForward(message, sender, version, kind)
    case 'reply': {
      const { view, decisions, counts } = message
      const head = [version, kind, view, encodeDecisions(decisions), encodeCounts(counts, sender)]
      const isPlain = decisions.every(
        ({ lease, usage, isDegraded, isInexact }) => !(lease ?? usage ?? isDegraded ?? isInexact),
      )
      return isPlain ? head : [...head, ...encodeDecisionOptions(decisions)]
    }
    case 'digest':
    case 'repair':
    case 'hand-over-sent':
    case 'hand-over-confirmed':
    case 'key-request':
    case 'key-sent': {
      const [sharedKind, ...fields] = encodeDigestOrRepair(message, sender)
      return [version, MESSAGE_KINDS.indexOf(sharedKind), ...fields]
    }
    case 'ownership-transfer': {
      const levels = message.levels.map(({ rule, meters, entries }) => [rule, meters, entries])
      return [
        version,
        kind,
        encodeCounts(message.counts, sender),
        levels,
        message.members.map(encodeMember),
      ]
    }
    case 'settings':
      return [version, kind, ...encodeDescription(message)]
    case 'heartbeat': {
      const { incarnation, sentMs, view, needsSignOfLife, gossipSequence } = message
      const head = [version, kind, incarnation, sentMs, view, needsSignOfLife, gossipSequence]
      const { contacts, wallMs } = message
      if (wallMs !== undefined) return [...head, RESERVED, contacts ?? null, wallMs]
      return contacts === undefined ? head : [...head, RESERVED, contacts]
    }
    case 'question':
    case 'report':
      return [version, kind, ...encodeQueryMessage(message)]
    case 'allotment-request':
    case 'allotment-grant':
    case 'allotment-transfer':
      return [version, kind, ...encodeAllotmentMessage(message, sender)]
    case 'overshoot-sync':
      return [version, kind, ...encodeOvershootSync(message)]
    default:
      return [version, kind, ...encodeEntryMessage(message)]
  }
}

function encodeForward(
  { sentMs, view, checks, counts }: ForwardMessage,
  sender: NodeId | undefined,
  version: number,
  kind: number,
): unknown[] {
  const { rules, flat } = encodeChecks(checks)
  const head = [version, kind, sentMs, view, rules, flat, encodeCounts(counts, sender)]
  return checks.some(hasOptions) ? [...head, ...encodeCheckOptions(checks)] : head
}

function decodeForward(frame: FrameReader, readCounts: (item: FrameReader) => Counts): Message {
  const sentMs = frame.uint()
  const view = frame.uint32()
  const rules = frame.strings(MESSAGE_RULES_MAX, KEY_RULE_BYTES_MAX)
  const checks = frame.tuples(FRAME_CHECKS_MAX, (item) => decodeCheck(item, rules))
  const counts = frame.nested(readCounts)
  return { type: 'forward', sentMs, view, checks: decodeCheckOptions(frame, checks), counts }
}

/** Omits an optional field that would be empty. */
function withOptionalField(fields: unknown[], more: readonly unknown[]): unknown[] {
  return more.length === 0 ? fields : [...fields, more]
}

function decodeRefusedKey(item: FrameReader): RefusedKey {
  return { id: item.uint(), limitsId: item.uint32(), forMs: item.uint() }
}

function readMessage(frame: FrameReader, sender: NodeId | undefined): Message {
  const kind = MESSAGE_KINDS[frame.uint(MESSAGE_KINDS.length - 1)] as MessageKind
  return decodeFields(kind, frame, (item) => decodeCounts(item, sender))
}

function decodeFields(
  type: MessageKind,
  frame: FrameReader,
  decodeSenderCounts: (item: FrameReader) => Counts,
): Message {
  switch (type) {
    case 'gossip':
      return {
        type,
        incarnation: frame.incarnation(),
        sequence: frame.uint(),
        sentMs: frame.uint(),
        view: frame.uint32(),
        members: frame.list(FRAME_MEMBERS_MAX, decodeMember),
        counts: frame.nested(decodeSenderCounts),
        refusedKeys: afterReservedField(frame).optional((item) =>
          item.tuples(FRAME_REFUSED_KEYS_MAX, decodeRefusedKey),
        ),
      }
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
    case 'forward':
      return decodeForward(frame, decodeSenderCounts)
    case 'reply': {
      const view = frame.uint32()
      const decisions = frame.tuples(FRAME_CHECKS_MAX, decodeDecision)
      const counts = frame.nested(decodeSenderCounts)
      return { type, view, decisions: decodeDecisionOptions(frame, decisions), counts }
    }
    case 'digest':
      return decodeDigestFrame(frame)
    case 'repair':
      return decodeRepairFrame(frame, decodeSenderCounts)
    case 'ownership-transfer':
      return {
        type,
        counts: frame.nested(decodeSenderCounts),
        levels: frame.list(MESSAGE_RULES_MAX, decodeLevels),
        members: frame.list(1, decodeMember),
      }
    case 'settings':
      return { type, ...decodeDescription(frame) }
    case 'heartbeat':
      return {
        type,
        incarnation: frame.incarnation(),
        sentMs: frame.uint(),
        view: frame.uint32(),
        needsSignOfLife: frame.boolean(),
        gossipSequence: frame.uint(),
        contacts: afterReservedField(frame).optional(decodeContacts),
        wallMs: frame.optional((field) => field.uint()),
      }
    case 'question':
    case 'report':
      return decodeQueryMessage(type, frame)
    case 'allotment-request':
    case 'allotment-grant':
    case 'allotment-transfer':
      return decodeAllotmentMessage(type, frame, decodeSenderCounts)
    case 'overshoot-sync':
      return decodeOvershootSync(frame)
    default:
      return decodeEntryMessage(type, frame)
  }
}

/** Skips the reserved field of gossip and heartbeats, in which release 0.8.0 can report its weights. */
function afterReservedField(frame: FrameReader): FrameReader {
  frame.optional((item) => item.nested((report) => [report.uint32(), report.uint32s(8)]))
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
