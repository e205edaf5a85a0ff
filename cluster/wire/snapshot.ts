import { type MergeResult, NO_COUNTS, type RequestedBuckets } from '../../crdt/counts.ts'
import type { ReplicatedState, ScanCursor } from '../replicated-state.ts'
import { STEP_ROWS_MAX } from '../scheduler/work-budget.ts'
import { decodeMessage, encodeMessage } from './message-codec.ts'
import { SNAPSHOT_PROTOCOL_VERSION } from './protocol-version.ts'
import { FRAME_BYTES_MAX } from './resource-limits.ts'

/**
 * How often a snapshot of slow limits starts. Their buckets take 27 s or more to refill, so at most
 * 3/8 of a burst drains between two snapshots. Shorter: less is lost when all nodes crash at once,
 * but more is written.
 */
export const SNAPSHOT_INTERVAL_MS = 10_000
/** Maximum size of a snapshot. A snapshot of a million keys has tens of millions of bytes. */
export const SNAPSHOT_BYTES_MAX = 2 ** 31

/**
 * A snapshot of a node's slow limits as the bytes of a file: a repair message that the node stores
 * for its next start.
 *
 *     header   magic, version, time, fingerprint of the cluster, size of the body, checksum
 *     body     frames of `message-codec.ts`, each with a length prefix; only the last one has `isLast`
 *
 * Counts are absolute and only grow, so they need not be from the same instant. For every key that
 * exists during the whole snapshot, it contains at least the counts at the start, which is the time
 * in the header. Loading a snapshot is an ordinary merge: it lowers no count, it ignores expired
 * slices, and the node's previous incarnation is an actor like any other.
 *
 * The checksum covers all other bytes, and the header is written after the body. A snapshot is
 * therefore loaded completely or not at all.
 */
const MAGIC = 0x77656972_736e6170n // "weirsnap"
const VERSION = 1
const LENGTH_BYTES = 4

/** Offsets in the header. All numbers are big-endian. */
const VERSION_AT = 8
const AS_OF_AT = 12
const BODY_BYTES_AT = 20
const FINGERPRINT_AT = 28
const CHECKSUM_AT = 60
export const SNAPSHOT_HEADER_BYTES = 92
export const FINGERPRINT_BYTES = 32

/**
 * A SHA-256 digest with 32 bytes. It is a parameter, because the core cannot use Node's
 * implementation.
 */
export interface Checksum {
  update(bytes: Uint8Array): unknown
  digest(): Uint8Array
}

/**
 * Writes one snapshot, with a bounded amount of work per call. Throws a `RangeError` if the state
 * is larger than `SNAPSHOT_BYTES_MAX`.
 */
export class SnapshotWriter {
  readonly asOfMs: number
  readonly #state: ReplicatedState
  readonly #requestedBuckets: readonly RequestedBuckets[]
  readonly #fingerprint: Uint8Array
  readonly #checksum: Checksum
  #cursor: ScanCursor | undefined = { rule: 0, row: 0 }
  #bodyBytes = 0

  constructor(
    state: ReplicatedState,
    source: {
      readonly requestedBuckets: readonly RequestedBuckets[]
      readonly fingerprint: Uint8Array
      readonly checksum: Checksum
    },
    nowMs: number,
  ) {
    this.asOfMs = nowMs
    this.#state = state
    this.#requestedBuckets = source.requestedBuckets
    this.#fingerprint = source.fingerprint
    this.#checksum = source.checksum
  }

  /** The next bytes of the body, possibly none; undefined at the end. */
  nextChunk(nowMs: number): Uint8Array | undefined {
    if (this.#cursor === undefined) return undefined
    const step = this.#state.nextRepairBatch(
      this.#requestedBuckets,
      this.#cursor,
      STEP_ROWS_MAX,
      nowMs,
    )
    this.#cursor = step.next
    const frames = step.counts.map((counts) => encodeCountsFrame(counts, false))
    if (step.next === undefined) frames.push(encodeCountsFrame(NO_COUNTS, true))
    const bytes = withLengthPrefixes(frames)
    this.#checksum.update(bytes)
    this.#bodyBytes += bytes.length
    if (this.#bodyBytes > SNAPSHOT_BYTES_MAX) {
      throw new RangeError(`a snapshot above ${SNAPSHOT_BYTES_MAX} bytes could not be read again`)
    }
    return bytes
  }

  /** The header. Must be called once, after the last chunk. */
  header(): Uint8Array {
    const header = new Uint8Array(SNAPSHOT_HEADER_BYTES)
    const view = new DataView(header.buffer)
    view.setBigUint64(0, MAGIC)
    view.setUint32(VERSION_AT, VERSION)
    view.setBigUint64(AS_OF_AT, BigInt(this.asOfMs))
    view.setBigUint64(BODY_BYTES_AT, BigInt(this.#bodyBytes))
    header.set(this.#fingerprint, FINGERPRINT_AT)
    this.#checksum.update(header.subarray(0, CHECKSUM_AT))
    header.set(this.#checksum.digest(), CHECKSUM_AT)
    return header
  }
}

/**
 * Why a snapshot is not loaded. All possible values; also a metric label.
 *
 * - `truncated`: it ends too early.
 * - `damaged`: it is not a snapshot, or was modified.
 * - `version`: a later version of Weir wrote it.
 * - `foreign`: it belongs to a cluster with another secret, whose keys have other hashes.
 * - `future`: the clock of its writer was ahead of this one.
 */
export const SNAPSHOT_REFUSAL_REASONS = [
  'truncated',
  'damaged',
  'version',
  'foreign',
  'future',
] as const
export type SnapshotRefusalReason = (typeof SNAPSHOT_REFUSAL_REASONS)[number]

export type SnapshotReadResult =
  | { readonly type: 'refused'; readonly reason: SnapshotRefusalReason }
  | {
      readonly type: 'read'
      readonly asOfMs: number
      /** Pass each frame to `mergeSnapshotFrame`. */
      readonly frames: readonly Uint8Array[]
    }

/** Conditions for loading a snapshot. */
export interface SnapshotRequirements {
  readonly fingerprint: Uint8Array
  /** How far the clock of the writer may be ahead. */
  readonly clockAheadMsMax: number
}

/** Reads a snapshot in chunks of any size, and validates it at the end. Changes no state. */
export class SnapshotReader {
  readonly #checksum: Checksum
  readonly #header = new Uint8Array(SNAPSHOT_HEADER_BYTES)
  #headerBytes = 0
  #bodyBytes = 0
  /** The beginning of a frame whose end has not been read yet. */
  #partialFrame: Uint8Array = NO_BYTES
  #frames: Uint8Array[] = []
  #isComplete = false
  #refusalReason: SnapshotRefusalReason | undefined

  constructor(checksum: Checksum) {
    this.#checksum = checksum
  }

  /** Copies the parts of the chunk that it needs later. */
  addChunk(chunk: Uint8Array): void {
    const headerPart = chunk.subarray(0, SNAPSHOT_HEADER_BYTES - this.#headerBytes)
    this.#header.set(headerPart, this.#headerBytes)
    this.#headerBytes += headerPart.length
    const body = chunk.subarray(headerPart.length)
    this.#bodyBytes += body.length
    if (this.#bodyBytes > SNAPSHOT_BYTES_MAX) this.#fail('damaged')
    this.#checksum.update(body)
    if (this.#refusalReason === undefined) this.#splitFrames(body)
  }

  finish(expected: SnapshotRequirements, nowMs: number): SnapshotReadResult {
    const reason = this.#checkIntegrity() ?? this.#checkRequirements(expected, nowMs)
    if (reason !== undefined) return { type: 'refused', reason }
    return { type: 'read', asOfMs: this.#readUint64(AS_OF_AT), frames: this.#frames }
  }

  #checkIntegrity(): SnapshotRefusalReason | undefined {
    if (this.#headerBytes < SNAPSHOT_HEADER_BYTES) return 'truncated'
    const view = new DataView(this.#header.buffer)
    if (view.getBigUint64(0) !== MAGIC) return 'damaged'
    if (view.getUint32(VERSION_AT) !== VERSION) return 'version'
    if (this.#bodyBytes < this.#readUint64(BODY_BYTES_AT)) return 'truncated'
    this.#checksum.update(this.#header.subarray(0, CHECKSUM_AT))
    const isChecksumValid = equalBytes(this.#checksum.digest(), this.#header.subarray(CHECKSUM_AT))
    if (!isChecksumValid || this.#bodyBytes !== this.#readUint64(BODY_BYTES_AT)) return 'damaged'
    if (this.#refusalReason !== undefined) return this.#refusalReason
    return this.#isComplete && this.#partialFrame.length === 0 ? undefined : 'damaged'
  }

  #checkRequirements(
    expected: SnapshotRequirements,
    nowMs: number,
  ): SnapshotRefusalReason | undefined {
    const fingerprint = this.#header.subarray(FINGERPRINT_AT, FINGERPRINT_AT + FINGERPRINT_BYTES)
    if (!equalBytes(expected.fingerprint, fingerprint)) return 'foreign'
    const ageMs = nowMs - this.#readUint64(AS_OF_AT)
    return ageMs < -expected.clockAheadMsMax ? 'future' : undefined
  }

  #splitFrames(body: Uint8Array): void {
    const bytes = this.#partialFrame.length === 0 ? body : concatBytes([this.#partialFrame, body])
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    let at = 0
    while (bytes.length - at >= LENGTH_BYTES && this.#refusalReason === undefined) {
      const length = view.getUint32(at)
      if (length > FRAME_BYTES_MAX) this.#fail('damaged')
      const end = at + LENGTH_BYTES + length
      if (end > bytes.length) break
      this.#addFrame(copyBytes(bytes.subarray(at + LENGTH_BYTES, end)))
      at = end
    }
    this.#partialFrame =
      this.#refusalReason === undefined ? copyBytes(bytes.subarray(at)) : NO_BYTES
  }

  #addFrame(frame: Uint8Array): void {
    const decoded = decodeMessage(frame)
    if (decoded.type === 'malformed') {
      this.#fail(decoded.reason === 'version' ? 'version' : 'damaged')
    } else if (decoded.message.type !== 'repair' || this.#isComplete) this.#fail('damaged')
    else if (decoded.message.isLast) this.#isComplete = true
    else this.#frames.push(frame)
  }

  /** Discards everything that was read. */
  #fail(reason: SnapshotRefusalReason): void {
    this.#refusalReason ??= reason
    this.#frames = []
    this.#partialFrame = NO_BYTES
  }

  #readUint64(at: number): number {
    return Number(new DataView(this.#header.buffer).getBigUint64(at))
  }
}

/** Merges one frame of a snapshot. Undefined if it is no such frame. */
export function mergeSnapshotFrame(
  state: ReplicatedState,
  frame: Uint8Array,
  nowMs: number,
): MergeResult | undefined {
  const decoded = decodeMessage(frame)
  if (decoded.type === 'malformed' || decoded.message.type !== 'repair') return undefined
  const mayExceedLimits = true // The rules may have changed since.
  return state.merge(decoded.message.counts, undefined, nowMs, mayExceedLimits)
}

/** A frame for `mergeSnapshotFrame`. */
export function encodeCountsFrame(counts: typeof NO_COUNTS, isLast = false): Uint8Array {
  const message = { type: 'repair', round: 0, counts, requestedBuckets: [], isLast } as const
  return encodeMessage(message, undefined, SNAPSHOT_PROTOCOL_VERSION)
}

function withLengthPrefixes(frames: readonly Uint8Array[]): Uint8Array {
  return concatBytes(
    frames.flatMap((frame) => {
      const length = new Uint8Array(LENGTH_BYTES)
      new DataView(length.buffer).setUint32(0, frame.length)
      return [length, frame]
    }),
  )
}

function concatBytes(pieces: readonly Uint8Array[]): Uint8Array {
  const all = new Uint8Array(pieces.reduce((bytes, piece) => bytes + piece.length, 0))
  let at = 0
  for (const piece of pieces) {
    all.set(piece, at)
    at += piece.length
  }
  return all
}

/** Copies any kind of byte array. `slice` of a Buffer would not copy. */
function copyBytes(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes)
}

function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at])
}

const NO_BYTES = new Uint8Array(0)
