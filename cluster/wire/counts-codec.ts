import {
  type Counts,
  type CountsBlock,
  type DigestBlock,
  KEY_RULE_BYTES_MAX,
  LIMIT_KINDS,
  type LimitRole,
  NO_COUNTS,
  type RequestedBuckets,
} from '../../crdt/counts.ts'
import { LEVEL_FIELDS, type LevelsBlock, METER_FIELDS } from '../../crdt/levels.ts'
import type { Actor, NodeId } from '../../crdt/node-id.ts'
import { DIGEST_BUCKETS, EMPTY_DIGEST } from '../../crdt/slice-digest.ts'
import { type FrameReader, MalformedFrameError } from './frame-reader.ts'
import { internActor } from './intern-pool.ts'
import {
  COUNT_NUMBERS_MAX,
  FRAME_ACTORS_MAX,
  LEVEL_NUMBERS_MAX,
  MESSAGE_RULES_MAX,
  NODE_ID_BYTES_MAX,
  RULE_LIMITS_MAX,
  RULE_NAME_BYTES_MAX,
} from './resource-limits.ts'

export function encodeCounts(
  { actors, blocks }: Counts,
  sender: NodeId | undefined,
): readonly unknown[] {
  if (actors.length === 0 && blocks.length === 0) return ENCODED_NO_COUNTS
  const encodedActors: unknown[] = []
  for (const { node, incarnation, credit } of actors) {
    encodedActors.push(
      node === sender ? SENDER_PLACEHOLDER : node,
      incarnation,
      credit === true ? 1 : 0,
    )
  }
  const encodedBlocks: unknown[] = []
  for (const { rule, sliceMs, base, entries, roles } of blocks) {
    encodedBlocks.push([rule, sliceMs, base, entries])
    if (roles !== undefined) encodedBlocks.push(encodeRoles(roles))
  }
  return [encodedActors, encodedBlocks]
}

/**
 * Earlier releases refuse a block with a further field, but ignore a block of an unknown rule. So the
 * roles of a block follow it as a block with this name, which no rule can have, and without entries.
 */
const ROLES_NAME = '^'

function encodeRoles(roles: readonly LimitRole[]): unknown[] {
  const kinds = roles.map(({ kind }) => LIMIT_KINDS.indexOf(kind))
  return [ROLES_NAME, kinds, roles.map(({ rank }) => rank), []]
}

function decodeRoles({ sliceMs: kinds, base: ranks }: CountsBlock): readonly LimitRole[] {
  return ranks.map((rank, index) => {
    const kind = LIMIT_KINDS[kinds[index] as number]
    if (kind === undefined || rank >= ranks.length) throw new MalformedFrameError()
    return { kind, rank }
  })
}

/** Moves each block of roles into the block before it. */
function attachRoles(decoded: readonly CountsBlock[]): readonly CountsBlock[] {
  const blocks: CountsBlock[] = []
  for (const block of decoded) {
    if (block.rule !== ROLES_NAME || block.entries.length > 0) {
      blocks.push(block)
      continue
    }
    const previous = blocks.pop()
    if (previous?.sliceMs.length !== block.sliceMs.length) throw new MalformedFrameError()
    blocks.push({ roles: decodeRoles(block), ...previous })
  }
  return blocks
}

/** Replaces the sender's id in the list of actors. */
const SENDER_PLACEHOLDER = 0

function decodeActor(item: FrameReader): Actor {
  const { sender } = item
  const isSender = sender !== undefined && item.skipIf(SENDER_PLACEHOLDER)
  const node = isSender ? sender : (item.string(NODE_ID_BYTES_MAX) as NodeId)
  const actor = internActor(node, item.incarnation())
  if (item.uint(1) === 0) return actor
  return { node: actor.node, incarnation: actor.incarnation, credit: true }
}

export function decodeCounts(item: FrameReader): Counts {
  const actors = item.tuples(FRAME_ACTORS_MAX, decodeActor)
  const blocks = item.list(MESSAGE_RULES_MAX, decodeCountsBlock)
  if (actors.length === 0 && blocks.length === 0) return NO_COUNTS
  for (const block of blocks) validateEntries(block, actors.length)
  return { actors, blocks: attachRoles(blocks) }
}

const ENCODED_NO_COUNTS: readonly unknown[] = [[], []]

function decodeCountsBlock(item: FrameReader): CountsBlock {
  return {
    rule: item.string(RULE_NAME_BYTES_MAX),
    sliceMs: item.uints(RULE_LIMITS_MAX),
    base: item.uints(RULE_LIMITS_MAX),
    entries: item.uint32s(COUNT_NUMBERS_MAX),
  }
}

/** Later code relies on their structure. */
function validateEntries({ sliceMs, base, entries }: CountsBlock, actors: number): void {
  if (sliceMs.length !== base.length || sliceMs.length === 0) throw new MalformedFrameError()
  let at = 0
  while (at < entries.length) {
    if ((entries[at + 2] ?? actors) >= actors) throw new MalformedFrameError()
    at += 3
    for (let limit = 0; limit < sliceMs.length; limit++) {
      at += 2 + (entries[at + 1] ?? Number.POSITIVE_INFINITY)
    }
  }
  if (at !== entries.length) throw new MalformedFrameError()
}

/**
 * Buckets are encoded as little-endian words on every machine. Slices without admissions, which are
 * the majority in a quiet cluster, take no bytes.
 */
export function encodeDigestBlock({
  rule,
  limit,
  sliceMs,
  from,
  to,
  buckets,
}: DigestBlock): unknown[] {
  return [rule, limit, sliceMs, from, to, encodeBuckets(buckets)]
}

function encodeBuckets(buckets: Uint32Array): Uint8Array {
  if (buckets === EMPTY_DIGEST || buckets.every((digest) => digest === 0)) return NO_BYTES
  const bytes = new Uint8Array(DIGEST_BUCKETS * 4)
  const view = new DataView(bytes.buffer)
  for (let bucket = 0; bucket < DIGEST_BUCKETS; bucket++) {
    view.setUint32(bucket * 4, buckets[bucket] as number, true)
  }
  return bytes
}

export function decodeDigestBlock(item: FrameReader): DigestBlock {
  const rule = item.string(RULE_NAME_BYTES_MAX)
  const limit = item.uint(RULE_LIMITS_MAX - 1)
  const sliceMs = item.uint()
  const from = item.uint()
  const to = item.uint()
  return {
    rule,
    limit,
    sliceMs,
    from,
    to,
    buckets: decodeBuckets(item.bytes(0, DIGEST_BUCKETS * 4)),
  }
}

function decodeBuckets(bytes: Uint8Array): Uint32Array {
  if (bytes.length === 0) return EMPTY_DIGEST
  const buckets = new Uint32Array(DIGEST_BUCKETS)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  for (let bucket = 0; bucket < DIGEST_BUCKETS; bucket++) {
    buckets[bucket] = view.getUint32(bucket * 4, true)
  }
  return buckets
}

const NO_BYTES = new Uint8Array(0)

/**
 * Validates all entries: they have equal sizes, with two words and then the fields of each limit.
 */
export function decodeLevels(item: FrameReader): LevelsBlock {
  const rule = item.string(KEY_RULE_BYTES_MAX)
  const meters = item.uints(METER_FIELDS * RULE_LIMITS_MAX)
  const entries = item.uints(LEVEL_NUMBERS_MAX)
  const limits = meters.length / METER_FIELDS
  if (limits === 0 || !Number.isInteger(limits)) throw new MalformedFrameError()
  const size = 2 + LEVEL_FIELDS * limits
  if (entries.length % size !== 0) throw new MalformedFrameError()
  for (let at = 0; at < entries.length; at += size) {
    if ((entries[at] as number) > UINT32_MAX || (entries[at + 1] as number) > UINT32_MAX) {
      throw new MalformedFrameError()
    }
  }
  return { rule, meters, entries }
}

const UINT32_MAX = 0xffff_ffff

export function decodeRequestedBuckets(item: FrameReader): RequestedBuckets {
  return { rule: item.string(RULE_NAME_BYTES_MAX), bits: item.bytes(DIGEST_BUCKETS / 8) }
}
