import { writer as createWriter, type Writer } from 'protons-runtime'
import type { BucketAction, TokenBucket } from '../../quota-protocol.ts'
import { QUOTA_ACTIONS_MAX, QUOTA_ANSWER_BYTES_MAX } from '../resource-limits.ts'
import { BYTES, DURATION, tagOf, VARINT, WRAPPED_NUMBER } from './fields.ts'
import { ENTRY } from './request.ts'
import { BUCKET_ENTRY } from './usage-report.ts'

const ACTIONS = tagOf(1, BYTES)
const ACTION = { bucket: tagOf(1, BYTES), assign: tagOf(2, BYTES), abandon: tagOf(3, BYTES) }
const ASSIGNMENT = { timeToLive: tagOf(2, BYTES), strategy: tagOf(3, BYTES) }
const STRATEGY = { blanketRule: tagOf(1, VARINT), tokenBucket: tagOf(3, BYTES) }
const BLANKET_RULES = { allow: 0, deny: 1 } as const
const TOKEN_BUCKET = {
  maxTokens: tagOf(1, VARINT),
  tokensPerFill: tagOf(2, BYTES),
  fillInterval: tagOf(3, BYTES),
}
const UINT32_MAX = 2 ** 32 - 1

/** Encodes the actions as messages of the type `RateLimitQuotaResponse`: none without actions. */
export function* encodeBucketActions(actions: readonly BucketAction[]): Generator<Uint8Array> {
  let fields: Uint8Array[] = []
  let bytes = 0
  for (const action of actions) {
    const field = encodeAction(action)
    bytes += field.length
    if (fields.push(field) < QUOTA_ACTIONS_MAX && bytes < QUOTA_ANSWER_BYTES_MAX) continue
    yield Buffer.concat(fields)
    fields = []
    bytes = 0
  }
  if (fields.length > 0) yield Buffer.concat(fields)
}

function encodeAction(action: BucketAction): Uint8Array {
  const writer = createWriter().uint32(ACTIONS).fork()
  writer.uint32(ACTION.bucket).fork()
  for (const { key, value } of action.bucket) {
    writer.uint32(BUCKET_ENTRY).fork()
    writer.uint32(ENTRY.key).string(key).uint32(ENTRY.value).string(value).ldelim()
  }
  writer.ldelim()
  if (action.type === 'abandon') writer.uint32(ACTION.abandon).fork().ldelim()
  else {
    writer.uint32(ACTION.assign).fork()
    writeWrapped(writer, ASSIGNMENT.timeToLive, DURATION.seconds, action.forSeconds)
    writeStrategy(writer.uint32(ASSIGNMENT.strategy).fork(), action.limit)
    writer.ldelim().ldelim()
  }
  return writer.ldelim().finish()
}

function writeStrategy(writer: Writer, limit: TokenBucket | 'allow' | 'deny'): void {
  if (typeof limit === 'string') {
    // 0 is written too, because the field is one of several alternatives.
    writer.uint32(STRATEGY.blanketRule).uint32(BLANKET_RULES[limit])
    return
  }
  writer.uint32(STRATEGY.tokenBucket).fork()
  writer.uint32(TOKEN_BUCKET.maxTokens).uint32(toUint32(limit.burst))
  writeWrapped(writer, TOKEN_BUCKET.tokensPerFill, WRAPPED_NUMBER, limit.tokensPerFill)
  writeWrapped(writer, TOKEN_BUCKET.fillInterval, DURATION.seconds, limit.fillSeconds)
  writer.ldelim()
}

/** Writes a message whose only field is a number. */
function writeWrapped(writer: Writer, tag: number, numberTag: number, value: number): void {
  writer.uint32(tag).fork().uint32(numberTag).uint32(toUint32(value)).ldelim()
}

/** Without this, -1 would become the largest number, and 2^32 would become 0. */
function toUint32(value: number): number {
  return value > 0 ? Math.min(Math.floor(value), UINT32_MAX) : 0
}
