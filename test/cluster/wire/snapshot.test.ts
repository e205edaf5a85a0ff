import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { CLOCK_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import { FRAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import {
  mergeSnapshotFrame,
  SNAPSHOT_HEADER_BYTES,
  SnapshotReader,
  type SnapshotReadResult,
  type SnapshotRequirements,
  SnapshotWriter,
} from '../../../cluster/wire/snapshot.ts'
import type { Limiter } from '../../../src/core/limiter/limiter.ts'
import { selectPersistedRules } from '../../../src/core/limiter/tables/persisted-rules.ts'
import { GossipingLimiters, steps } from '../../support/core/gossiping-limiters.ts'
import { check, limiterOf, liveCounts, NOW_MS, stateOf } from '../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../support/core/policies.ts'
import { propertyRuns } from '../../support/property-runs.ts'

const FINGERPRINT = new Uint8Array(32).fill(7)
const SLOW = ruleOf(policyOf(60, 3_600_000, 60))
const expected: SnapshotRequirements = {
  fingerprint: FINGERPRINT,
  clockAheadMsMax: CLOCK_AHEAD_MS_MAX,
}

function sha256() {
  return createHash('sha256')
}

/** The chunks of a snapshot in the order of the file: the header is first. */
function takeSnapshot(
  limiter: Limiter,
  nowMs = NOW_MS,
  buckets = selectPersistedRules(limiter.rules),
): Uint8Array[] {
  const source = { requestedBuckets: buckets, fingerprint: FINGERPRINT, checksum: sha256() }
  const writer = new SnapshotWriter(limiter, source, nowMs)
  const chunks: Uint8Array[] = []
  for (let chunk = writer.nextChunk(nowMs); chunk !== undefined; chunk = writer.nextChunk(nowMs)) {
    chunks.push(chunk)
  }
  return [writer.header(), ...chunks]
}

/** Chunks that are all read into the same buffer, like those of a file. */
function read(bytes: Uint8Array, nowMs = NOW_MS, chunkBytes = 4_096): SnapshotReadResult {
  const reader = new SnapshotReader(sha256())
  const memory = Buffer.alloc(chunkBytes)
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    const chunk = bytes.subarray(at, at + chunkBytes)
    memory.set(chunk)
    reader.addChunk(memory.subarray(0, chunk.length))
  }
  memory.fill(0)
  return reader.finish(expected, nowMs)
}

function mergeSnapshot(limiter: Limiter, snapshot: SnapshotReadResult, nowMs = NOW_MS): Limiter {
  if (snapshot.type === 'refused') throw new Error(`refused: ${snapshot.reason}`)
  for (const frame of snapshot.frames) mergeSnapshotFrame(limiter, frame, nowMs)
  return limiter
}

/** Whether there is a count of the same key, slice and actor that is at least as high. */
function hasCount(count: string, counts: readonly string[]): boolean {
  const [, name, tokens] = /^(.*) (\d+)$/.exec(count) ?? []
  return counts.some((other) => {
    const [, otherName, otherTokens] = /^(.*) (\d+)$/.exec(other) ?? []
    return otherName === name && Number(otherTokens) >= Number(tokens)
  })
}

function take(limiter: Limiter, key: string, cost: number, nowMs = NOW_MS): void {
  expect(check(limiter, cost, nowMs, key).type).toBe('allowed')
}

const chunkBytes = fc.integer({ min: 1, max: 300 })
const rules = fc.constantFrom(
  SLOW,
  ruleOf(policyOf(7, 60_000, 7)),
  ruleOf(policyOf(50, 1_000, 10), policyOf(120, 60_000, 60)),
)

describe('a snapshot', () => {
  test('gives the next incarnation all known counts, in whatever chunks it is read', async () => {
    const property = fc.property(rules, steps, chunkBytes, (rule, history, bytes) => {
      const group = new GossipingLimiters(rule).play(history)
      const { nowMs, keys, limiters } = group
      const file = Buffer.concat(takeSnapshot(limiters[0] as Limiter, nowMs))
      const next = limiterOf([rule], 'n0', { incarnation: 2 })
      mergeSnapshot(next, read(file, nowMs, bytes), nowMs)
      expect(liveCounts(next, keys, nowMs)).toEqual(group.live(0))
    })
    await fc.assert(property, { numRuns: propertyRuns(150) })
  })

  test('lowers no count, and adds nothing if it is loaded again', async () => {
    const property = fc.property(rules, steps, steps, (rule, first, after) => {
      const group = new GossipingLimiters(rule).play(first)
      const file = Buffer.concat(takeSnapshot(group.limiters[0] as Limiter, group.nowMs))
      group.play(after)
      const snapshot = read(file, group.nowMs)
      const before = group.live(1)
      mergeSnapshot(group.limiters[1] as Limiter, snapshot, group.nowMs)
      const once = group.live(1)
      for (const count of before) expect(hasCount(count, once)).toBe(true)
      mergeSnapshot(group.limiters[1] as Limiter, snapshot, group.nowMs)
      expect(group.live(1)).toEqual(once)
    })
    await fc.assert(property, { numRuns: propertyRuns(100) })
  })

  test('contains at least the counts that each key had when it was started', () => {
    const limiter = limiterOf([SLOW], 'n1', { keysMax: 4_096, numbersMax: 200 })
    for (let key = 0; key < 500; key++) take(limiter, `k${key}`, 2)
    const buckets = selectPersistedRules(limiter.rules)
    const source = { requestedBuckets: buckets, fingerprint: FINGERPRINT, checksum: sha256() }
    const writer = new SnapshotWriter(limiter, source, NOW_MS)
    const body: Uint8Array[] = []
    for (
      let chunk = writer.nextChunk(NOW_MS);
      chunk !== undefined;
      chunk = writer.nextChunk(NOW_MS)
    ) {
      expect(chunk.length).toBeLessThan(FRAME_BYTES_MAX)
      body.push(chunk)
      take(limiter, `new${body.length}`, 1)
      take(limiter, `k${body.length}`, 1)
    }
    expect(body.length).toBeGreaterThan(10)
    const snapshot = read(Buffer.concat([writer.header(), ...body]))
    const next = mergeSnapshot(
      limiterOf([SLOW], 'n1', { incarnation: 2, keysMax: 4_096 }),
      snapshot,
    )
    for (let key = 0; key < 500; key++) {
      expect(check(next, 0, NOW_MS, `k${key}`).remaining).toBeLessThanOrEqual(58)
    }
  })

  test('ignores expired slices and other rules', () => {
    const limiter = limiterOf([SLOW])
    take(limiter, 'old', 5)
    const laterMs = NOW_MS + 24 * 3_600_000 - 60_000
    take(limiter, 'new', 5, laterMs)
    const file = Buffer.concat(takeSnapshot(limiter, laterMs))
    const muchLaterMs = NOW_MS + 24 * 3_600_000 + 60_000
    const next = limiterOf([SLOW], 'n1', { incarnation: 2 })
    mergeSnapshot(next, read(file, muchLaterMs), muchLaterMs)
    expect(liveCounts(next, ['old'], muchLaterMs)).toEqual([])
    expect(liveCounts(next, ['new'], muchLaterMs)).toHaveLength(1)
    const faster = limiterOf([ruleOf(policyOf(60, 600_000, 60))], 'n1', { incarnation: 2 })
    mergeSnapshot(faster, read(file, laterMs), laterMs)
    expect(stateOf(faster).store.table.keyCount).toBe(0)
  })
})

describe('a file that is not a valid snapshot for this node', () => {
  const limiter = limiterOf([SLOW])
  for (const key of ['a', 'b', 'c']) take(limiter, key, 3)
  const file = Buffer.concat(takeSnapshot(limiter))

  test('is refused if any single byte was changed', () => {
    expect(read(file).type).toBe('read')
    for (let at = 0; at < file.length; at++) {
      for (const change of [0x01, 0x80, 0xff]) {
        const changed = Buffer.from(file)
        changed[at] = (changed[at] as number) ^ change
        expect(read(changed), `byte ${at} changed by ${change}`).toMatchObject({ type: 'refused' })
      }
    }
  })

  test('is refused if it ends too early or has additional bytes', () => {
    for (let bytes = 0; bytes < file.length; bytes++) {
      expect(read(file.subarray(0, bytes))).toEqual({ type: 'refused', reason: 'truncated' })
    }
    const longer = Buffer.concat([file, Buffer.of(0)])
    expect(read(longer)).toEqual({ type: 'refused', reason: 'damaged' })
    // As left behind by a file system that stored only the length of the file.
    expect(read(Buffer.alloc(file.length))).toEqual({ type: 'refused', reason: 'damaged' })
  })

  test('is refused with its own reason for a later version, another cluster and the future', () => {
    const later = Buffer.from(file)
    later.writeUInt32BE(2, 8)
    expect(read(later)).toEqual({ type: 'refused', reason: 'version' })
    const reader = new SnapshotReader(sha256())
    reader.addChunk(file)
    const otherCluster = { ...expected, fingerprint: new Uint8Array(32) }
    expect(reader.finish(otherCluster, NOW_MS)).toEqual({ type: 'refused', reason: 'foreign' })
    expect(read(file, NOW_MS - CLOCK_AHEAD_MS_MAX).type).toBe('read')
    const early = read(file, NOW_MS - CLOCK_AHEAD_MS_MAX - 1)
    expect(early).toEqual({ type: 'refused', reason: 'future' })
    expect(read(file, 2 * NOW_MS).type).toBe('read')
  })

  test('is refused if it contains other frames with a correct checksum', () => {
    const body = file.subarray(SNAPSHOT_HEADER_BYTES)
    const frames: Uint8Array[] = []
    for (let at = 0; at < body.length; at += 4 + body.readUInt32BE(at)) {
      frames.push(body.subarray(at, at + 4 + body.readUInt32BE(at)))
    }
    const [counts, last] = frames as [Uint8Array, Uint8Array]
    expect(read(withBody(file, body)).type).toBe('read')
    for (const [parts, reason] of [
      [[counts], 'damaged'],
      [[counts, last, counts], 'damaged'],
      [[counts, last, last], 'damaged'],
      [[Buffer.of(0, 0, 0, 1, 0xc1), last], 'damaged'],
      [[Buffer.of(0, 0, 0, 2, 0x91, 0x7f), last], 'version'],
      [[Buffer.of(0xff, 0xff, 0xff, 0xff), last], 'damaged'],
      [[counts, last, Buffer.of(0, 0)], 'damaged'],
    ] as const) {
      expect(read(withBody(file, Buffer.concat(parts)))).toEqual({ type: 'refused', reason })
    }
  })
})

/** The file with another body and a matching header, as a faulty writer would create it. */
function withBody(file: Buffer, body: Uint8Array): Buffer {
  const header = Buffer.from(file.subarray(0, SNAPSHOT_HEADER_BYTES))
  header.writeBigUInt64BE(BigInt(body.length), 20)
  const checksum = sha256().update(body).update(header.subarray(0, 60)).digest()
  checksum.copy(header, 60)
  return Buffer.concat([header, body])
}
