import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type {
  RateLimitRequest,
  RateLimitResponse,
} from '../../../../../src/protocols/envoy/protocol.ts'
import { decodeRequest } from '../../../../../src/protocols/envoy/server/codec/request.ts'
import { encodeResponse } from '../../../../../src/protocols/envoy/server/codec/response.ts'
import { decodeMessage, encodeMessage } from '../../../../support/envoy/rate-limit-protocol.ts'

const wrapped = (value: number | undefined) => (value === undefined ? undefined : { value })
const bytes = (hex: string) => Buffer.from(hex.replaceAll(' ', ''), 'hex')

describe('a request', () => {
  test('is read from known bytes', () => {
    const message = '0a04 73686f70 120d 0a0b 0a04 75736572 1203 616e6e 1803'
    expect(decodeRequest(bytes(message))).toEqual({
      domain: 'shop',
      descriptors: [{ entries: [{ key: 'user', value: 'ann' }], isNegativeHits: false }],
      hitsAddend: 3,
    })
  })

  test('keeps the bytes of a value that is not UTF-8', () => {
    expect(decodeRequest(bytes('120d 0a0b 0a04 75736572 1203 6af667'))).toMatchObject({
      descriptors: [{ entries: [{ key: 'user', value: 'j\udcf6g' }] }],
    })
  })

  test('has all fields that another implementation writes', async () => {
    const entry = fc.record({ key: fc.string({ unit: 'grapheme' }), value: fc.string() })
    const limit = fc.record({
      requestsPerUnit: fc.nat(2 ** 32 - 1),
      unit: fc.constantFrom('UNKNOWN', 'SECOND', 'MINUTE', 'HOUR', 'DAY', 'MONTH', 'YEAR', 'WEEK'),
      unitMultiplier: fc.option(fc.nat(2 ** 32 - 1), { nil: undefined }),
    })
    const descriptor = fc.record({
      entries: fc.array(entry, { maxLength: 4 }),
      limit: fc.option(limit, { nil: undefined }),
      hitsAddend: fc.option(fc.nat(Number.MAX_SAFE_INTEGER), { nil: undefined }),
      isNegativeHits: fc.boolean(),
    })
    const request = fc.record({
      domain: fc.string(),
      descriptors: fc.array(descriptor, { maxLength: 4 }),
      hitsAddend: fc.nat(2 ** 32 - 1),
    })
    await fc.assert(
      fc.property(request, (expected) => {
        const descriptors = expected.descriptors.map(({ hitsAddend, limit, ...others }) => ({
          ...others,
          limit: limit && { ...limit, unitMultiplier: wrapped(limit.unitMultiplier) },
          ...(hitsAddend !== undefined && { hitsAddend: { value: hitsAddend } }),
        }))
        const message = encodeMessage('RateLimitRequest', { ...expected, descriptors })
        expect(decodeRequest(message)).toEqual(expected as RateLimitRequest)
      }),
    )
  })

  test('can have unknown fields and units', () => {
    // Field 9 in each wire type, a group included.
    const unknown = '48 05 49 0102030405060708 4a 02 0102 4b 08 01 4c 4d 01020304'
    const message = bytes(`0a01 61 ${unknown} 1204 1202 1063`)
    expect(decodeRequest(message)).toMatchObject({
      domain: 'a',
      descriptors: [{ limit: { requestsPerUnit: 0, unit: 'UNKNOWN' } }],
    })
  })

  test.each([
    ['a tag that does not end', 'ffffffffff'],
    ['a text longer than the message', '0a05 61'],
    ['a text longer than its entry', '1206 0a04 0a05 61 62 63 64 65'],
    ['a domain that is not UTF-8', '0a02 c1a1'],
    ['a field with the number 0', '0001'],
    ['a group that does not end', '4b'],
    ['thousands of nested groups', '4b'.repeat(100_000)],
  ])('is refused if it has %s', (_, message) => {
    expect(decodeRequest(bytes(message))).toMatchObject({ error: 'INTERNAL' })
  })

  test.each([
    ['descriptors', '1200'.repeat(1_001)],
    ['entries', `12ca01${'0a00'.repeat(101)}`],
  ])('is refused if it has too many %s', (_, message) => {
    expect(decodeRequest(bytes(message))).toMatchObject({ error: 'RESOURCE_EXHAUSTED' })
  })

  test('of random bytes never throws', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (message) => {
        decodeRequest(message)
      }),
    )
  })

  test('keeps the replacement character', () => {
    expect(decodeRequest(bytes('0a03 efbfbd'))).toMatchObject({ domain: '\uFFFD' })
  })
})

describe('a response', () => {
  test('has known bytes', () => {
    const response: RateLimitResponse = {
      overallCode: 'OVER_LIMIT',
      statuses: [
        {
          code: 'OVER_LIMIT',
          currentLimit: { requestsPerUnit: 3, unit: 'MINUTE' },
          limitRemaining: 0,
          durationUntilResetMs: 7_000,
        },
      ],
      responseHeadersToAdd: [],
    }
    const expected = '0802 120c 0802 1204 0803 1002 2202 0807'
    expect(Buffer.from(encodeResponse(response))).toEqual(bytes(expected))
  })

  test('is read completely by another implementation', () => {
    const response: RateLimitResponse = {
      overallCode: 'OK',
      statuses: [
        {
          code: 'OK',
          currentLimit: {
            name: 'größe',
            requestsPerUnit: 2 ** 32 - 1,
            unit: 'WEEK',
            unitMultiplier: 2,
          },
          limitRemaining: 2 ** 32 - 1,
          durationUntilResetMs: 1_500,
        },
        { code: 'OK', limitRemaining: 0 },
      ],
      responseHeadersToAdd: [{ key: 'RateLimit-Limit', value: '5' }],
      dynamicMetadata: { owner: 'a', bound: 0, exact: false, more: { list: ['x', 1.5, []] } },
    }
    expect(decodeMessage('RateLimitResponse', encodeResponse(response))).toEqual({
      overallCode: 'OK',
      statuses: [
        {
          code: 'OK',
          currentLimit: {
            name: 'größe',
            requestsPerUnit: 2 ** 32 - 1,
            unit: 'WEEK',
            unitMultiplier: { value: 2 },
          },
          limitRemaining: 2 ** 32 - 1,
          durationUntilReset: { seconds: 1, nanos: 500_000_000 },
        },
        { code: 'OK' },
      ],
      responseHeadersToAdd: [{ key: 'RateLimit-Limit', value: '5' }],
      dynamicMetadata: {
        fields: {
          owner: { stringValue: 'a' },
          bound: { numberValue: 0 },
          exact: { boolValue: false },
          more: {
            structValue: {
              fields: {
                list: {
                  listValue: {
                    values: [{ stringValue: 'x' }, { numberValue: 1.5 }, { listValue: {} }],
                  },
                },
              },
            },
          },
        },
      },
    })
  })
})

test('a response has only UTF-8, because Envoy cannot read it otherwise', () => {
  const encode = (entry: string) =>
    encodeResponse({
      overallCode: 'OK',
      statuses: [],
      responseHeadersToAdd: [],
      dynamicMetadata: { entry },
    })
  expect(encode('j\udcf6g')).toEqual(encode('j\ufffdg'))
})
