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
  /** Something was changed before the end. */
  | 'damaged'
  /** This release cannot read it. */
  | 'version'

/** Reads a log in chunks of any size. */
export class EntryLogParser {
  #rest: Buffer = Buffer.alloc(0)
  #hasHeader = false
  /**
   * Undefined until a record has an invalid length. Then: whether all bytes from there on are zero.
   */
  #hasOnlyZeros: boolean | undefined
  #damagedRecords = 0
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

  /** Returns the writes of all records that this chunk completes. */
  *add(chunk: Uint8Array): Generator<EntryWrite[], void> {
    if (this.#condition !== undefined) return
    if (this.#hasOnlyZeros !== undefined) {
      this.#hasOnlyZeros &&= isZero(chunk)
      return
    }
    this.#rest = Buffer.concat([this.#rest, chunk])
    if (!this.#hasHeader && !this.#readHeader()) return
    let at = 0
    while (this.#rest.length >= at + FRAME_AT) {
      const length = this.#rest.readUInt32LE(at)
      if (length === 0 || length > FRAME_BYTES_MAX) {
        this.#hasOnlyZeros = isZero(this.#rest.subarray(at))
        this.#rest = Buffer.alloc(0)
        return
      }
      const end = at + FRAME_AT + length
      if (this.#rest.length < end) break
      const writes = decodeRecord(this.#rest.subarray(at, end))
      at = end
      if (writes === undefined) this.#damagedRecords += 1
      else yield writes
      if (this.#damagedRecords === 0) this.#validBytes += FRAME_AT + length
    }
    this.#rest = this.#rest.subarray(at)
  }

  /** Called after the last chunk. */
  finish(): LogCondition {
    if (this.#condition !== undefined) return this.#condition
    if (!this.#hasHeader) return conditionOf(this.#rest)
    if (this.#damagedRecords > 0) return 'damaged'
    // After a power failure the end of a file may be zeros.
    if (this.#hasOnlyZeros !== undefined) return this.#hasOnlyZeros ? 'torn' : 'damaged'
    return this.#rest.length === 0 ? 'complete' : 'torn'
  }

  #readHeader(): boolean {
    if (this.#rest.length < HEADER_LENGTH) return false
    const condition = conditionOf(this.#rest)
    if (condition !== 'torn') {
      this.#condition = condition
      this.#rest = Buffer.alloc(0)
      return false
    }
    this.#hasHeader = true
    this.#validBytes = HEADER_LENGTH
    this.#secretName = this.#rest.toString('latin1', TITLE.length, HEADER_LENGTH - 1)
    this.#rest = this.#rest.subarray(HEADER_LENGTH)
    return true
  }
}

/**
 * The condition of a log that has only these bytes. `torn` means that they match this version's
 * header.
 */
function conditionOf(start: Buffer): LogCondition {
  if (start.length === 0) return 'empty'
  const length = Math.min(start.length, TITLE.length)
  if (start.subarray(0, length).equals(TITLE.subarray(0, length))) return 'torn'
  return /^weir limits \d/.test(start.toString('latin1')) ? 'version' : 'headless'
}

function isZero(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0)
}

function decodeRecord(record: Buffer): EntryWrite[] | undefined {
  const frame = record.subarray(FRAME_AT)
  if (crc32(frame) !== record.readUInt32LE(CHECKSUM_AT)) return undefined
  const decoded = decodeMessage(frame)
  if (decoded.type !== 'message' || decoded.message.type !== 'entry-writes') return undefined
  return [...decoded.message.writes]
}
