import { crc32 } from 'node:zlib'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { decodeMessage, encodeMessage } from '../../../cluster/wire/message-codec.ts'
import { FRAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'

/**
 * The log of entries as bytes: a line with the version and the name of the secret with which the ids
 * are made, then records. A record has the length of its frame, a checksum of the frame, and the
 * frame: a message of new writes, as nodes send it. The order of the records does not matter, and a
 * write may be there twice.
 */
const TITLE = Buffer.from('weir limits 1 ')
/** Characters of the name of a secret. */
export const SECRET_NAME_LENGTH = 8
const HEADER_LENGTH = TITLE.length + SECRET_NAME_LENGTH + 1

export function encodeHeader(secretName: string): Buffer {
  return Buffer.concat([TITLE, Buffer.from(`${secretName}\n`)])
}

const CHECKSUM_AT = 4
const FRAME_AT = 8
const RECORD_BYTES_MAX = FRAME_AT + FRAME_BYTES_MAX

/** `writes` must fit into a frame. */
export function encodeRecord(writes: readonly EntryWrite[]): Buffer {
  const frame = encodeMessage({ type: 'entry-writes', sequence: 0, writes })
  const record = Buffer.allocUnsafe(FRAME_AT + frame.length)
  record.writeUInt32LE(frame.length)
  record.writeUInt32LE(crc32(frame), CHECKSUM_AT)
  record.set(frame, FRAME_AT)
  return record
}

/** Only a complete log can be continued as it is. */
export type LogCondition =
  | 'complete'
  /** The file has no bytes. That is never normal, because a new log is created with its header. */
  | 'empty'
  /** The last record is incomplete: it was being written when the process ended, or the log was cut. */
  | 'torn'
  /** The file does not begin with the header of a log. */
  | 'headless'
  /** Something was changed. */
  | 'damaged'
  /** This release cannot read it. */
  | 'version'

/** Reads a log in chunks of any size. After a damaged part, it continues with the next whole record. */
export class EntryLogParser {
  #rest: Buffer = Buffer.alloc(0)
  /** Undefined until the header is read. */
  #condition: LogCondition | undefined
  #validBytes = 0
  #secretName = ''

  /** Length of the log up to the first record that cannot be read. */
  get validBytes(): number {
    return this.#validBytes
  }

  /** Names the secret with which the ids are made. Empty until the header is read. */
  get secretName(): string {
    return this.#secretName
  }

  /** Valid after the last chunk. */
  get condition(): LogCondition {
    return this.#condition ?? conditionOfHeader(this.#rest, 'torn')
  }

  /** Returns the writes of further records. An empty chunk ends the log. */
  *add(chunk: Uint8Array): Generator<EntryWrite[], void> {
    if (this.#condition === 'version') return
    const isLast = chunk.length === 0
    this.#rest = Buffer.concat([this.#rest, chunk])
    if (this.#condition === undefined && !this.#readHeader()) return
    while (this.#rest.length > 0) {
      const length = wholeRecordLength(this.#rest, 0)
      // The rest may begin with a damaged record, so the next one must be complete, too.
      if (length === 0 && !isLast && this.#rest.length < 2 * RECORD_BYTES_MAX) return
      const part = this.#rest.subarray(0, length || nextRecordAt(this.#rest))
      this.#rest = this.#rest.subarray(part.length)
      // If only the length of a record is damaged, its checksum still fits.
      const writes = length > 0 || hasChecksum(part) ? decodeRecord(part) : undefined
      if (writes !== undefined) yield writes
      if (length > 0 && writes !== undefined && this.#condition === 'complete')
        this.#validBytes += length
      else if (this.#condition !== 'headless') {
        const isEnd = isLast && this.#rest.length === 0
        // After a power failure the end of a file may be zeros.
        const isTorn = writes === undefined && (isZero(part) || (isEnd && isIncomplete(part)))
        this.#condition = isTorn && this.#condition !== 'damaged' ? 'torn' : 'damaged'
      }
    }
  }

  /** False if no records can follow yet. */
  #readHeader(): boolean {
    if (this.#rest.length < HEADER_LENGTH) return false
    this.#condition = conditionOfHeader(this.#rest, 'complete')
    this.#validBytes = HEADER_LENGTH
    this.#secretName = this.#rest.toString('latin1', TITLE.length, HEADER_LENGTH - 1)
    if (this.#condition === 'complete') this.#rest = this.#rest.subarray(HEADER_LENGTH)
    return this.#condition !== 'version'
  }
}

/** `ifMatching`: the condition if the bytes match this version's header. */
function conditionOfHeader(start: Buffer, ifMatching: LogCondition): LogCondition {
  if (start.length === 0) return 'empty'
  const length = Math.min(start.length, TITLE.length)
  if (start.subarray(0, length).equals(TITLE.subarray(0, length))) return ifMatching
  const version = /^weir limits (\d+)\s/.exec(start.toString('latin1', 0, HEADER_LENGTH))?.[1]
  return Number(version) > 1 ? 'version' : 'headless'
}

/** The length of the whole record that begins at `at`, or 0. */
function wholeRecordLength(bytes: Buffer, at: number): number {
  if (at + FRAME_AT > bytes.length) return 0
  const length = FRAME_AT + bytes.readUInt32LE(at)
  if (length === FRAME_AT || length > RECORD_BYTES_MAX || at + length > bytes.length) return 0
  return hasChecksum(bytes.subarray(at, at + length)) ? length : 0
}

/** Where the next whole record begins. It looks no further than one record can reach. */
function nextRecordAt(bytes: Buffer): number {
  const end = Math.min(bytes.length, RECORD_BYTES_MAX)
  // The last of the four bytes of a length is always zero.
  const places = bytes.subarray(3, end + 3)
  for (let at = places.indexOf(0, 1); at > 0; at = places.indexOf(0, at + 1))
    if (wholeRecordLength(bytes, at) > 0) return at
  return end
}

/** Whether the bytes can be the beginning of a record. */
function isIncomplete(bytes: Buffer): boolean {
  if (bytes.length < FRAME_AT) return true
  const length = FRAME_AT + bytes.readUInt32LE(0)
  return length > bytes.length && length <= RECORD_BYTES_MAX
}

function hasChecksum(record: Buffer): boolean {
  if (record.length <= FRAME_AT) return false
  return crc32(record.subarray(FRAME_AT)) === record.readUInt32LE(CHECKSUM_AT)
}

function isZero(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0)
}

function decodeRecord(record: Buffer): EntryWrite[] | undefined {
  const decoded = decodeMessage(record.subarray(FRAME_AT))
  if (decoded.type !== 'message' || decoded.message.type !== 'entry-writes') return undefined
  return [...decoded.message.writes]
}
