import { utf8Length } from '../../crdt/utf8.ts'
import { FRAME_BYTES_MAX } from '../wire/resource-limits.ts'
import { type EntryWrite, hasSameOrigin } from './entry.ts'
import { ENTRY_BATCH_BYTES_MAX, FRAME_ENTRIES_MAX } from './resource-limits.ts'

/** Room for the head of a message. */
const HEAD_BYTES = 64
/** Id, stamps, and the heads of the texts. */
const WRITE_BYTES = 64
/** Heads of the texts of an origin, and a node id that is not listed yet. */
const ORIGIN_BYTES = 80 + ENTRY_BATCH_BYTES_MAX

/**
 * The first writes that fit into one frame. Takes at least one. Writes of the same entry are not
 * separated, if there are others.
 */
export function takeFrame(writes: Iterator<EntryWrite>): { writes: EntryWrite[]; isLast: boolean } {
  const taken: EntryWrite[] = []
  let bytes = HEAD_BYTES
  for (let next = writes.next(); next.done !== true; next = writes.next()) {
    bytes += bytesOf(next.value, taken.at(-1))
    if (bytes > FRAME_BYTES_MAX || taken.length === FRAME_ENTRIES_MAX) {
      const first = taken.findIndex(({ id }) => id === next.value.id)
      return { writes: first > 0 ? taken.slice(0, first) : taken, isLast: false }
    }
    taken.push(next.value)
  }
  return { writes: taken, isLast: true }
}

/** Divides writes into frames. */
export function splitIntoFrames(writes: readonly EntryWrite[]): EntryWrite[][] {
  const frames: EntryWrite[][] = []
  for (let at = 0; at < writes.length;) {
    const frame = takeFrame(writes.slice(at, at + FRAME_ENTRIES_MAX).values()).writes
    frames.push(frame)
    at += frame.length
  }
  return frames
}

/** The maximum size in a frame, after `previous`. */
function bytesOf(write: EntryWrite, previous: EntryWrite | undefined): number {
  const { value, author, reason, replaces } = write
  let bytes = WRITE_BYTES + (value === null ? 0 : utf8Length(value))
  if (previous === undefined || !hasSameOrigin(write, previous))
    bytes += ORIGIN_BYTES + utf8Length(author) + utf8Length(reason)
  if (replaces !== undefined && replaces.node !== previous?.replaces?.node) bytes += ORIGIN_BYTES
  return bytes
}
