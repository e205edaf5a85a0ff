import protobuf from 'protobufjs'
import type {
  BucketAction,
  BucketId,
  UsageReport,
} from '../../../../src/protocols/envoy/quota-protocol.ts'

/** The messages of Envoy's quota protocol, written down again, for another implementation. */
const { root } = protobuf.parse(
  `syntax = "proto3";
  message Entry { string key = 1; string value = 2; }
  message BucketId { repeated Entry entries = 1; }
  message Duration { int64 seconds = 1; int32 nanos = 2; }
  message Usage { BucketId id = 1; Duration elapsed = 2; uint64 allowed = 3; uint64 denied = 4; }
  message Reports { string domain = 1; repeated Usage usages = 2; }
  message UInt32Value { uint32 value = 1; }
  message TokenBucket { uint32 burst = 1; UInt32Value fill = 2; Duration interval = 3; }
  message Strategy { oneof kind { int32 rule = 1; TokenBucket tokens = 3; } }
  message Assignment { Duration time = 2; Strategy strategy = 3; }
  message Abandon {}
  message Action { BucketId id = 1; oneof kind { Assignment assign = 2; Abandon abandon = 3; } }
  message Response { repeated Action actions = 1; }`,
)
const REPORTS = root.lookupType('Reports')
const RESPONSE = root.lookupType('Response')

interface Action {
  readonly id: { readonly entries: BucketId }
  readonly assign?: {
    readonly time: { readonly seconds: number }
    readonly strategy: {
      readonly rule?: number
      readonly tokens?: {
        readonly burst: number
        readonly fill: { readonly value: number }
        readonly interval: { readonly seconds: number }
      }
    }
  }
}

export function encodeReport({ domain, usages }: UsageReport): Buffer {
  const message = REPORTS.fromObject({
    domain,
    usages: usages.map(({ bucket, elapsedMs, allowed, denied }) => ({
      id: { entries: bucket },
      elapsed: { seconds: Math.floor(elapsedMs / 1_000), nanos: (elapsedMs % 1_000) * 1e6 },
      allowed,
      denied,
    })),
  })
  return Buffer.from(REPORTS.encode(message).finish())
}

export function decodeActions(bytes: Uint8Array): BucketAction[] {
  const { actions } = RESPONSE.toObject(RESPONSE.decode(bytes), { longs: Number, defaults: true })
  return (actions as Action[]).map(({ id: { entries: bucket }, assign }) => {
    if (assign === undefined) return { type: 'abandon', bucket }
    const { rule, tokens } = assign.strategy
    const limit = tokens && {
      burst: tokens.burst,
      tokensPerFill: tokens.fill.value,
      fillSeconds: tokens.interval.seconds,
    }
    const forSeconds = assign.time.seconds
    return { type: 'assign', bucket, forSeconds, limit: limit ?? (rule === 0 ? 'allow' : 'deny') }
  })
}
