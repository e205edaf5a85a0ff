import { describe, expect, test } from 'vitest'
import type { BucketAction, BucketId } from '../../../../../src/protocols/envoy/quota-protocol.ts'
import { encodeBucketActions } from '../../../../../src/protocols/envoy/server/codec/bucket-actions.ts'
import { decodeUsageReport } from '../../../../../src/protocols/envoy/server/codec/usage-report.ts'
import {
  BUCKET_ENTRIES_MAX,
  QUOTA_ACTIONS_MAX,
  QUOTA_ANSWER_BYTES_MAX,
  QUOTA_USAGES_MAX,
} from '../../../../../src/protocols/envoy/server/resource-limits.ts'
import { bucketOf } from '../../../../support/envoy/quotas/quota-client.ts'
import { decodeActions, encodeReport } from '../../../../support/envoy/quotas/quota-messages.ts'

const ANN = [{ key: 'rule', value: 'per-user' }, ...bucketOf('ann')]

/** Messages that Envoy 1.40.2 has sent or accepted. */
const RECORDED = {
  first:
    '0a0473686f7012250a1f0a100a0472756c6512087065722d757365720a0b0a04757365721203616e6e12001801',
  userBeforeRule:
    '0a0473686f7012290a1f0a0b0a04757365721203616e6e0a100a0472756c6512087065722d757365721202080518032002',
  notUtf8:
    '0a0473686f7012170a110a0f0a0475736572120764656e792dfffe1202080512170a110a0f0a0475736572120764656e792d6f6b12020804',
  assignment:
    '0a350a1f0a100a0472756c6512087065722d757365720a0b0a04757365721203616e6e1212120208051a0c1a0a0803120208031a02083c',
}

const decodeHex = (hex: string) => decodeUsageReport(Buffer.from(hex, 'hex'))
const roundTrip = (actions: BucketAction[]) =>
  Array.from(encodeBucketActions(actions), decodeActions)

function decodedBuckets(buckets: readonly BucketId[]): BucketId[] {
  const usages = buckets.map((bucket) => ({ bucket, elapsedMs: 0, allowed: 0, denied: 0 }))
  const report = decodeUsageReport(encodeReport({ domain: 'shop', usages }))
  return 'error' in report ? [] : report.usages.map(({ bucket }) => bucket)
}

describe('a usage report', () => {
  test.each([
    ['the first of a bucket', RECORDED.first, { bucket: ANN, elapsedMs: 0, allowed: 1, denied: 0 }],
    [
      'with sorted entries',
      RECORDED.userBeforeRule,
      { bucket: ANN, elapsedMs: 5_000, allowed: 3, denied: 2 },
    ],
  ])('of Envoy is decoded: %s', (_, hex, usage) => {
    expect(decodeHex(hex)).toEqual({ domain: 'shop', usages: [usage] })
  })

  test('keeps the bytes of a value that is not UTF-8', () => {
    expect(decodeHex(RECORDED.notUtf8)).toMatchObject({
      usages: [{ bucket: bucketOf('deny-\udcff\udcfe') }, { bucket: bucketOf('deny-ok') }],
    })
  })

  test('keeps large counts and parts of seconds, and has no negative time', () => {
    const usage = { bucket: ANN, elapsedMs: 1_250, allowed: 2 ** 40, denied: 2 ** 33 }
    const bytes = encodeReport({ domain: '', usages: [usage, { ...usage, elapsedMs: -2_000 }] })
    const usages = [usage, { ...usage, elapsedMs: 0 }]
    expect(decodeUsageReport(bytes)).toEqual({ domain: '', usages })
  })

  test('is an error if it is cut off', () => {
    for (let length = 14; length < RECORDED.first.length; length += 2)
      expect(decodeHex(RECORDED.first.slice(0, length))).toMatchObject({ error: 'INTERNAL' })
  })

  test('has no buckets with an empty or too long id, and each key once', () => {
    const entries = (length: number) =>
      Array.from({ length }, (_, at) => ({ key: `${100 + at}`, value: 'x' }))
    const twice = [...bucketOf('ann'), ...bucketOf('bob')]
    const buckets = [[], entries(BUCKET_ENTRIES_MAX + 1), entries(BUCKET_ENTRIES_MAX), twice]
    expect(decodedBuckets(buckets)).toEqual([entries(BUCKET_ENTRIES_MAX), bucketOf('bob')])
  })

  test('has a limited number of buckets', () => {
    const buckets = new Array(QUOTA_USAGES_MAX + 1).fill(bucketOf('ann'))
    expect(decodedBuckets(buckets).length).toBe(QUOTA_USAGES_MAX)
  })
})

describe('actions', () => {
  const limit = { burst: 3, tokensPerFill: 3, fillSeconds: 60 }
  const assign = { type: 'assign', bucket: ANN, forSeconds: 5, limit } as const

  test('have the bytes that Envoy has accepted', () => {
    expect([...encodeBucketActions([assign])]).toEqual([Buffer.from(RECORDED.assignment, 'hex')])
  })

  test('of each kind are understood by another implementation', () => {
    const actions: BucketAction[] = [
      { ...assign, limit: 'allow' },
      { ...assign, limit: 'deny' },
      { ...assign, limit: { burst: 1, tokensPerFill: 4e9, fillSeconds: 30_000_000 } },
      { type: 'abandon', bucket: bucketOf('Zoë') },
    ]
    expect(roundTrip(actions)).toEqual([actions])
  })

  test('have whole numbers that do not wrap around', () => {
    const odd = { burst: -1, tokensPerFill: 2 ** 32, fillSeconds: 1.9 }
    const sent = { burst: 0, tokensPerFill: 2 ** 32 - 1, fillSeconds: 1 }
    expect(roundTrip([{ ...assign, limit: odd }])).toEqual([[{ ...assign, limit: sent }]])
  })

  test('are split by their number and by their size', () => {
    const lengths = (actions: BucketAction[]) => roundTrip(actions).map(({ length }) => length)
    const large = { ...assign, bucket: bucketOf('x'.repeat(QUOTA_ANSWER_BYTES_MAX / 2)) }
    expect(lengths([])).toEqual([])
    expect(lengths(new Array(QUOTA_ACTIONS_MAX + 1).fill(assign))).toEqual([QUOTA_ACTIONS_MAX, 1])
    expect(lengths([large, large, large])).toEqual([2, 1])
  })
})
