import { type HybridTimestamp, LOGICAL_MAX } from '../../crdt/hybrid-logical-clock.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import type { Stamp } from '../../crdt/stamp.ts'
import { type EntryWrite, hasSameOrigin } from '../entries/entry.ts'
import { ENTRY_ID_LENGTH, ID_RADIX, isEntryId, isIdPrefix } from '../entries/entry-id.ts'
import type { EntryMessage } from '../entries/entry-message.ts'
import {
  ENTRY_AUTHOR_BYTES_MAX,
  ENTRY_BATCH_BYTES_MAX,
  ENTRY_REASON_BYTES_MAX,
  ENTRY_TIME_MS_MAX,
  ENTRY_VALUE_BYTES_MAX,
  FRAME_ENTRIES_MAX,
} from '../entries/resource-limits.ts'
import { type FrameReader, MalformedFrameError } from './frame-reader.ts'
import { NODE_ID_BYTES_MAX } from './resource-limits.ts'

const PREFIX_LENGTH_MAX = 3

/** The fields of a message after its kind. */
export function encodeEntryMessage(message: EntryMessage): unknown[] {
  switch (message.type) {
    case 'entry-writes':
      return [message.sequence, ...encodeWrites(message.writes)]
    case 'entry-ack':
      return [message.sequence]
    case 'entry-root':
      return [message.digest.hi, message.digest.lo]
    case 'entry-request':
      return [message.prefix || null, message.needsAll, message.afterId || null]
    case 'entry-digests':
      return [message.prefix || null, message.digests]
    case 'entry-range':
      return [message.prefix || null, message.isLast, ...encodeWrites(message.writes)]
  }
}

export function decodeEntryMessage(type: EntryMessage['type'], frame: FrameReader): EntryMessage {
  switch (type) {
    case 'entry-writes':
      return { type, sequence: frame.uint(), writes: decodeWrites(frame) }
    case 'entry-ack':
      return { type, sequence: frame.uint() }
    case 'entry-root':
      return { type, digest: { hi: frame.uint32(), lo: frame.uint32() } }
    case 'entry-request':
      return {
        type,
        prefix: decodePrefix(frame),
        needsAll: frame.boolean(),
        afterId: frame.skipIf(null) ? '' : decodeId(frame),
      }
    case 'entry-digests': {
      // Only the 64 prefixes with a longer prefix of at most three characters have digests.
      const prefix = decodePrefix(frame, PREFIX_LENGTH_MAX - 1)
      const digests = frame.uint32s(2 * ID_RADIX)
      if (digests.length !== 2 * ID_RADIX) throw new MalformedFrameError()
      return { type, prefix, digests }
    }
    case 'entry-range': {
      const prefix = decodePrefix(frame)
      const isLast = frame.boolean()
      return { type, prefix, isLast, writes: decodeWrites(frame) }
    }
  }
}

/**
 * Writes as three arrays: the nodes, the origins `[node, author, reason, batch]`, and the writes without
 * nesting. The texts of an origin are sent once for all writes of an import.
 */
export function encodeWrites(writes: readonly EntryWrite[]): [string[], unknown[][], unknown[]] {
  const nodes = new Map<string, number>()
  const originsByKey = new Map<string, number>()
  const origins: unknown[][] = []
  const flat: unknown[] = []
  const numberOf = (node: NodeId) => addTo(nodes, node)
  let previous: EntryWrite | undefined
  let origin = 0
  for (const write of writes) {
    const { id, value, stamp, replaces, author, reason, batch } = write
    if (previous === undefined || !hasSameOrigin(write, previous)) {
      origin = addTo(originsByKey, `${stamp.node}\0${author}\0${reason}\0${batch}`)
      if (origin === origins.length)
        origins.push([numberOf(stamp.node), author || null, reason || null, batch ?? null])
    }
    previous = write
    flat.push(id, value, stamp.timestamp.wallMs, stamp.timestamp.logical, origin)
    if (replaces === undefined) flat.push(null)
    else flat.push(numberOf(replaces.node), replaces.timestamp.wallMs, replaces.timestamp.logical)
  }
  return [[...nodes.keys()], origins, flat]
}

/** Reads the three arrays of `encodeWrites`. */
export function decodeWrites(frame: FrameReader): EntryWrite[] {
  // Each write names at most two nodes.
  const nodes = frame.strings(2 * FRAME_ENTRIES_MAX, NODE_ID_BYTES_MAX) as NodeId[]
  const origins = frame.list(FRAME_ENTRIES_MAX, (item) => ({
    node: itemAt(nodes, item),
    author: item.text(ENTRY_AUTHOR_BYTES_MAX),
    reason: item.text(ENTRY_REASON_BYTES_MAX),
    batch: item.text(ENTRY_BATCH_BYTES_MAX) || undefined,
  }))
  return frame.tuples(FRAME_ENTRIES_MAX, (item) => {
    const id = decodeId(item)
    const value = item.skipIf(null) ? null : item.string(ENTRY_VALUE_BYTES_MAX)
    const timestamp = decodeTimestamp(item)
    const { node, author, reason, batch } = itemAt(origins, item)
    const stamp = { timestamp, node }
    if (item.skipIf(null)) return { id, value, stamp, author, reason, batch }
    return { id, value, stamp, replaces: decodeStamp(item, nodes), author, reason, batch }
  })
}

function decodeStamp(item: FrameReader, nodes: readonly NodeId[]): Stamp {
  const node = itemAt(nodes, item)
  return { node, timestamp: decodeTimestamp(item) }
}

function decodeTimestamp(item: FrameReader): HybridTimestamp {
  return { wallMs: item.uint(ENTRY_TIME_MS_MAX), logical: item.uint(LOGICAL_MAX) }
}

/** The position of a key, which is added if it is new. */
function addTo(positions: Map<string, number>, key: string): number {
  const known = positions.get(key)
  if (known !== undefined) return known
  positions.set(key, positions.size)
  return positions.size - 1
}

/** Reads a position and returns the item there. */
function itemAt<Item>(items: readonly Item[], frame: FrameReader): Item {
  const item = items[frame.uint(FRAME_ENTRIES_MAX * 2)]
  if (item === undefined) throw new MalformedFrameError()
  return item
}

function decodeId(frame: FrameReader): string {
  const id = frame.string(ENTRY_ID_LENGTH)
  if (!isEntryId(id)) throw new MalformedFrameError()
  return id
}

function decodePrefix(frame: FrameReader, lengthMax = PREFIX_LENGTH_MAX): string {
  const prefix = frame.text(lengthMax)
  if (!isIdPrefix(prefix, lengthMax)) throw new MalformedFrameError()
  return prefix
}
