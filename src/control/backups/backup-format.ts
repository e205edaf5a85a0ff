import { createHash } from 'node:crypto'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import type { Message } from '../../../cluster/message.ts'
import { decodeMessage, encodeMessage } from '../../../cluster/wire/message-codec.ts'
import { encodeCountsFrame } from '../../../cluster/wire/snapshot.ts'
import type { Counts } from '../../../crdt/counts.ts'
import {
  isCount,
  isText,
  isTimeMs,
  listOf,
  withFields,
} from '../../runtime/cluster/node-reports.ts'
import { ClusterNotReadyError, InvalidBackupError } from './backup-error.ts'
import { describeConversion, START_BYTES, savedAsText } from './converted-backup.ts'

/**
 * A backup as bytes. `docs/internals/formats.md` describes the format.
 *
 *     "weir backup 1\n"   header   limits ...   counts ...   summary   SHA-256 of all bytes before it
 *
 * Each record has a letter, the length of its content in four bytes, and the content. The summary is at
 * the end, so a node writes a backup as a stream. Records merge like the frames of peers, so it does no
 * harm if a key is in several of them.
 */
const VERSION = 1
const TITLE = Buffer.from(`weir backup ${VERSION}\n`)
/** A failure takes the place of the summary if a node cannot complete a backup that it has begun to send. */
const LETTERS = { header: 'H', limits: 'L', counts: 'C', summary: 'S', failure: 'F' } as const
const LENGTH_BYTES = 4
const RECORD_HEAD_BYTES = 1 + LENGTH_BYTES
const CHECKSUM_BYTES = 32

/** A record has a few hundred keys. Only a key with the counts of thousands of processes comes near this. */
export const RECORD_BYTES_MAX = 1024 * 1024
export const BACKUP_BYTES_MAX = 2 ** 31
/** A part ends with the first record beyond this size. Larger: a node needs more memory for a restore. */
const PART_BYTES = 256 * 1024
export const PART_BYTES_MAX = 2 * RECORD_BYTES_MAX

export type RecordType = keyof typeof LETTERS

export interface BackupRecord {
  readonly type: RecordType
  readonly content: Buffer
}

export interface BackupHeader {
  /** The fingerprint of the cluster, in hexadecimal digits. */
  readonly cluster: string
  /** When the backup began. It has all use until then. */
  readonly timeMs: number
  readonly release: string
}

export interface BackupSummary {
  readonly endMs: number
  /** The first start of a process that the cluster knew, without those of restored counts. */
  readonly firstStartMs: number
  /** The same with restored counts, or the time of the oldest limit if that is earlier. */
  readonly sinceMs: number
  /** How long the slowest limit keeps the counts. */
  readonly retentionMs: number
  readonly members: number
  readonly keys: number
  readonly limits: number
  /** What may be missing, one sentence each. */
  readonly warnings: readonly string[]
}

export type BackupDescription = BackupHeader & BackupSummary

const isHeader = withFields<BackupHeader>({ cluster: isText, timeMs: isTimeMs, release: isText })
const isSummary = withFields<BackupSummary>({
  endMs: isTimeMs,
  firstStartMs: isTimeMs,
  sinceMs: isTimeMs,
  retentionMs: isCount,
  members: isCount,
  keys: isCount,
  limits: isCount,
  warnings: listOf(isText),
})

/** Each method returns the next bytes of the file. */
export class BackupEncoder {
  readonly #checksum = createHash('sha256')
  #bytes = 0

  begin({ cluster, timeMs, release }: BackupHeader): Buffer {
    const header = encodeRecord('header', jsonBytes({ cluster, timeMs, release }))
    return this.#add(Buffer.concat([TITLE, header]))
  }

  record({ type, content }: BackupRecord): Buffer {
    return this.#add(encodeRecord(type, content))
  }

  end(summary: BackupSummary): Buffer {
    const record = this.#add(encodeRecord('summary', jsonBytes(summary)))
    return Buffer.concat([record, this.#checksum.digest()])
  }

  #add(bytes: Buffer): Buffer {
    this.#bytes += bytes.length
    if (this.#bytes > BACKUP_BYTES_MAX - CHECKSUM_BYTES) {
      const message = `a backup above ${BACKUP_BYTES_MAX} bytes could not be restored: use volumes for so many keys`
      throw new ClusterNotReadyError(message, { isLasting: true })
    }
    this.#checksum.update(bytes)
    return bytes
  }
}

export function encodeFailure(message: string): Buffer {
  return encodeRecord('failure', Buffer.from(message))
}

/** `writes` must fit into a frame. */
export function encodeLimits(writes: readonly EntryWrite[]): Buffer {
  return Buffer.from(encodeMessage({ type: 'entry-writes', sequence: 0, writes }))
}

export function decodeLimits(content: Buffer): readonly EntryWrite[] {
  return decodeFrame(content, 'entry-writes').writes
}

/** Each message is a frame of a snapshot, with its length before it. */
export function encodeCounts(messages: readonly Counts[]): Buffer {
  const frames = messages.map((counts) => encodeCountsFrame(counts))
  return Buffer.concat(frames.flatMap((frame) => [lengthOf(frame), frame]))
}

export function decodeCounts(content: Buffer): Counts[] {
  const messages: Counts[] = []
  for (let at = 0; at < content.length;) {
    const start = at + LENGTH_BYTES
    at = start > content.length ? start : start + content.readUInt32BE(at)
    if (at > content.length) throw damaged()
    messages.push(decodeFrame(content.subarray(start, at), 'repair').counts)
  }
  return messages
}

/** Reads a backup in chunks of any size. Its methods throw `InvalidBackupError`. */
export class BackupParser {
  readonly #checksum = createHash('sha256')
  #rest: Buffer = Buffer.alloc(0)
  #bytes = 0
  #hasTitle = false
  #header: BackupHeader | undefined
  #summary: BackupSummary | undefined
  #hasCounts = false

  /** Returns the records of limits and counts that this chunk completes. Trust them only after `finish`. */
  add(chunk: Uint8Array): BackupRecord[] {
    this.#bytes += chunk.length
    if (this.#bytes > BACKUP_BYTES_MAX) throw damaged()
    this.#rest = Buffer.concat([this.#rest, chunk])
    if (!this.#hasTitle && !this.#readTitle()) return []
    const records: BackupRecord[] = []
    while (this.#summary === undefined && this.#rest.length >= RECORD_HEAD_BYTES) {
      const length = this.#rest.readUInt32BE(1)
      if (length > RECORD_BYTES_MAX) throw damaged()
      if (this.#rest.length < RECORD_HEAD_BYTES + length) break
      const record = this.#read(this.#take(RECORD_HEAD_BYTES + length))
      if (record !== undefined) records.push(record)
    }
    if (this.#summary !== undefined && this.#rest.length > CHECKSUM_BYTES)
      throw furtherBytes(this.#rest.subarray(CHECKSUM_BYTES))
    return records
  }

  finish(): BackupDescription {
    if (!this.#hasTitle && this.#rest.length >= TITLE.length) throw otherFormat(this.#rest)
    if (!this.#header || !this.#summary || this.#rest.length < CHECKSUM_BYTES)
      throw new InvalidBackupError('truncated', 'its end is missing: use another copy or backup')
    if (!this.#checksum.digest().equals(this.#rest)) throw damaged()
    return { ...this.#header, ...this.#summary }
  }

  #readTitle(): boolean {
    this.#hasTitle = this.#rest.subarray(0, TITLE.length).equals(TITLE)
    if (this.#hasTitle) this.#take(TITLE.length)
    else if (this.#rest.length >= START_BYTES) throw otherFormat(this.#rest)
    return this.#hasTitle
  }

  #take(length: number): Buffer {
    const bytes = this.#rest.subarray(0, length)
    this.#rest = this.#rest.subarray(length)
    this.#checksum.update(bytes)
    return bytes
  }

  #read(record: Buffer): BackupRecord | undefined {
    const letter = record.toString('latin1', 0, 1)
    const content = record.subarray(RECORD_HEAD_BYTES)
    if ((letter === LETTERS.header) !== (this.#header === undefined)) throw damaged()
    switch (letter) {
      case LETTERS.header:
        this.#header = parseJson(content, isHeader)
        return undefined
      case LETTERS.limits:
        if (this.#hasCounts) throw damaged()
        return { type: 'limits', content }
      case LETTERS.counts:
        this.#hasCounts = true
        return { type: 'counts', content }
      case LETTERS.summary:
        this.#summary = parseJson(content, isSummary)
        return undefined
      case LETTERS.failure: {
        const reason = content.toString('utf8', 0, FAILURE_BYTES_MAX)
        throw new InvalidBackupError('truncated', `the node could not complete it: ${reason}`)
      }
      default:
        throw damaged()
    }
  }
}

const FAILURE_BYTES_MAX = 1_024

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>

/** Throws `InvalidBackupError` if the frames of a record cannot be read. */
export function verifyRecord({ type, content }: BackupRecord): void {
  if (type === 'limits') decodeLimits(content)
  else decodeCounts(content)
}

/** Reads a whole backup, and keeps none of it. Throws `InvalidBackupError`. */
export async function verifyBackup(chunks: Chunks): Promise<BackupDescription> {
  const parser = new BackupParser()
  for await (const chunk of chunks) for (const record of parser.add(chunk)) verifyRecord(record)
  return parser.finish()
}

/**
 * Divides a verified backup into parts. Each part is a backup itself, so a node verifies it
 * before it merges anything, and never needs memory for more.
 */
export async function* splitIntoParts(
  chunks: Chunks,
  description: BackupDescription,
  partBytes = PART_BYTES,
): AsyncGenerator<Buffer, void> {
  const parser = new BackupParser()
  let records: BackupRecord[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    for (const record of parser.add(chunk)) {
      records.push(record)
      bytes += RECORD_HEAD_BYTES + record.content.length
      if (bytes < partBytes) continue
      yield encodePart(description, records)
      records = []
      bytes = 0
    }
  }
  parser.finish()
  if (records.length > 0) yield encodePart(description, records)
}

/** Without records, it only shows whether a cluster accepts the backup. */
export function encodePart(
  description: BackupDescription,
  records: readonly BackupRecord[],
): Buffer {
  const { cluster, timeMs, release, ...summary } = description
  const encoder = new BackupEncoder()
  const start = encoder.begin({ cluster, timeMs, release })
  const body = records.map((record) => encoder.record(record))
  return Buffer.concat([start, ...body, encoder.end(summary)])
}

function encodeRecord(type: RecordType, content: Buffer): Buffer {
  return Buffer.concat([Buffer.from(LETTERS[type]), lengthOf(content), content])
}

function lengthOf(bytes: Uint8Array): Buffer {
  const length = Buffer.alloc(LENGTH_BYTES)
  length.writeUInt32BE(bytes.length)
  return length
}

function decodeFrame<Type extends Message['type']>(frame: Uint8Array, type: Type) {
  const decoded = decodeMessage(frame)
  if (decoded.type === 'malformed' || decoded.message.type !== type) throw damaged()
  return decoded.message as Extract<Message, { readonly type: Type }>
}

function jsonBytes(value: object): Buffer {
  return Buffer.from(JSON.stringify(value))
}

function parseJson<Value>(content: Buffer, isValid: (value: unknown) => value is Value): Value {
  try {
    const value: unknown = JSON.parse(content.toString())
    if (isValid(value)) return value
  } catch {
    // It is damaged like a value with other fields.
  }
  throw damaged()
}

function otherFormat(bytes: Buffer): InvalidBackupError {
  const start = bytes.toString('latin1', 0, START_BYTES)
  const version = Number(/^weir backup (\d{1,9})/.exec(start)?.[1] ?? VERSION)
  if (version <= VERSION) return new InvalidBackupError('damaged', describeConversion(start))
  const message = `it has format ${version}, and this release reads format ${VERSION}: restore it with the release that wrote it, or a later one`
  return new InvalidBackupError('version', message)
}

function furtherBytes(bytes: Buffer): InvalidBackupError {
  const message = /^[\r\n]+$/.test(bytes.toString('latin1'))
    ? savedAsText('with a line end after its checksum')
    : 'it is damaged, or other output follows its end: use another copy or backup'
  return new InvalidBackupError('damaged', message)
}

function damaged(): InvalidBackupError {
  return new InvalidBackupError('damaged', 'it is damaged: use another copy or backup')
}
