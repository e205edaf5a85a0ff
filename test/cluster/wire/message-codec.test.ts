import * as fc from 'fast-check'
import { Packr, Unpackr } from 'msgpackr'
import { describe, expect, it } from 'vitest'
import type { ForwardedCheck, ForwardMessage } from '../../../cluster/message.ts'
import {
  type DecodeResult,
  decodeMessage,
  encodeMessage,
} from '../../../cluster/wire/message-codec.ts'
import { PROTOCOL_VERSION } from '../../../cluster/wire/protocol-version.ts'
import {
  FRAME_BYTES_MAX,
  FRAME_CHECKS_MAX,
  FRAME_TRACES_MAX,
  QUERY_BODY_BYTES_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import { NO_COUNTS } from '../../../crdt/counts.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { outsideLimits } from '../../support/core/message-limits.ts'
import { anyMessage, messages } from '../../support/core/messages.ts'
import { memberRecord } from '../../support/core/nodes.ts'
import { propertyRuns } from '../../support/property-runs.ts'

const OTHER = { node: '12D3KooWOther' as NodeId, incarnation: 9, credit: true } as const
const CHECK = {
  id: 1,
  action: 'check',
  rule: 'rule',
  hashHi: 1,
  hashLo: 2,
  cost: 1,
  hops: 1,
} as const
/** A forward with one check on the wire, without the version before it. */
const FORWARD_FIELDS = [2, 1, 1, ['rule'], [1, 0, 1, 2, 1, 1, 0], [[], []]]
const kinds = Object.entries(messages)

/** Must hold for any bytes: no exception, and no accepted value outside of the limits. */
function decodeChecked(bytes: Uint8Array): DecodeResult {
  const decoded = decodeMessage(bytes)
  if (decoded.type === 'message') expect(outsideLimits(decoded.message)).toEqual([])
  return decoded
}

/** MessagePack as a faulty or hostile peer would write it. */
const hostilePackr = new Packr({ useRecords: false, moreTypes: true })
const records = new Packr({ useRecords: true })
const unpackr = new Unpackr({ useRecords: false, mapsAsObjects: false })

/** A gossip frame with one block of counts. */
function countsFrame(sliceMs: number[], base: number[], entries: number[]): Uint8Array {
  return packed([1, 0, 1, 1, 1, 0, [], [['n1', 1], [['rule', sliceMs, base, entries]]]])
}

/** An ownership transfer with one block of levels. */
function levelsFrame(meters: number[], entries: number[]): Uint8Array {
  return packed([1, 6, [[], []], [['rule', meters, entries]], []])
}

function forwardOf(checks: readonly ForwardedCheck[], counts = NO_COUNTS): ForwardMessage {
  return { type: 'forward', sentMs: 1, view: 1, checks, counts }
}

function packed(value: unknown): Uint8Array {
  return hostilePackr.pack(value)
}

describe('a message', () => {
  it.each(kinds)('of type %s is decoded unchanged', async (_, kind) => {
    const property = fc.property(kind, (message) => {
      const decoded = decodeChecked(encodeMessage(message, undefined, PROTOCOL_VERSION))
      expect(decoded).toEqual({ type: 'message', message })
    })
    await fc.assert(property, { numRuns: propertyRuns(150) })
  })

  it('does not contain its sender in the counts, and is still decoded unchanged', () => {
    const sender = '12D3KooWSender' as NodeId
    const actors = [{ node: sender, incarnation: 7 }, OTHER, { ...OTHER, node: sender }]
    const message = {
      type: 'reply',
      view: 1,
      decisions: [],
      counts: { actors, blocks: [] },
    } as const
    const frame = encodeMessage(message, sender).slice()
    expect(new TextDecoder('latin1').decode(frame)).not.toContain(sender)
    expect(decodeMessage(frame, sender)).toEqual({ type: 'message', message })
    expect(decodeChecked(frame)).toEqual({ type: 'malformed', reason: 'shape' })
  })

  it('does not keep the frame in memory from which it was decoded', () => {
    const requestedBuckets = [{ rule: 'rule', bits: new Uint8Array(32).fill(7) }]
    const counts = { actors: [], blocks: [] }
    const frame = encodeMessage({
      type: 'repair',
      round: 1,
      counts,
      requestedBuckets,
      isLast: true,
    }).slice()
    const decoded = decodeMessage(frame)
    frame.fill(0)
    expect(decoded).toMatchObject({ message: { requestedBuckets } })
  })

  it('that is larger than a frame is a bug of the sender', () => {
    const addresses = Array.from({ length: 8 }, () => 'a'.repeat(256))
    const members = Array.from({ length: 40 }, (_, index) =>
      memberRecord(`n${index}`, 'active', { addresses }),
    )
    expect(() => encodeMessage({ type: 'membership-sync', view: 1, members })).toThrow(RangeError)
  })
})

describe('invalid bytes', () => {
  it('are malformed if a message is cut anywhere or has additional bytes', async () => {
    const property = fc.property(
      anyMessage,
      fc.nat(),
      fc.uint8Array({ minLength: 1, maxLength: 9 }),
      (message, at, more) => {
        const frame = encodeMessage(message, undefined, PROTOCOL_VERSION)
        expect(decodeChecked(frame.subarray(0, at % frame.length)).type).toBe('malformed')
        expect(decodeChecked(Buffer.concat([frame, more])).type).toBe('malformed')
      },
    )
    await fc.assert(property, { numRuns: propertyRuns(300) })
  })

  it('never throw nor exceed the limits, with any flipped bits', async () => {
    const flips = fc.array(fc.tuple(fc.nat(), fc.nat(7)), { minLength: 1, maxLength: 4 })
    const property = fc.property(anyMessage, flips, (message, bits) => {
      const frame = Uint8Array.from(encodeMessage(message, undefined, PROTOCOL_VERSION))
      for (const [at, bit] of bits) {
        frame[at % frame.length] = (frame[at % frame.length] as number) ^ (1 << bit)
      }
      decodeChecked(frame)
    })
    await fc.assert(property, { numRuns: propertyRuns(1_000) })
  })

  it('never throw nor exceed the limits if they are random', async () => {
    const property = fc.property(fc.uint8Array({ maxLength: 200 }), fc.nat(7), (bytes, kind) => {
      decodeChecked(bytes)
      decodeChecked(Uint8Array.from([0x97, 1, kind, ...bytes]))
    })
    await fc.assert(property, { numRuns: propertyRuns(1_000) })
  })

  const lengthClaim = (type: number) => Uint8Array.of(type, 255, 255, 255, 255)
  const deep = (levels: number) => new Uint8Array(levels).fill(0x91)
  it.each<[string, Uint8Array, string]>([
    ['nothing', new Uint8Array(0), 'undecodable'],
    ['the byte that MessagePack does not use', Uint8Array.of(0xc1), 'shape'],
    ['an array nested 60,000 times', Uint8Array.from([...deep(60_000), 1]), 'undecodable'],
    ['an endless array nest', deep(60_000), 'undecodable'],
    ['an array that claims four billion items', lengthClaim(0xdd), 'undecodable'],
    ['a map that claims four billion items', lengthClaim(0xdf), 'undecodable'],
    ['a text that claims four billion bytes', lengthClaim(0xdb), 'undecodable'],
    ['more than a frame', new Uint8Array(FRAME_BYTES_MAX + 1), 'oversize'],
    ['a number', packed(1), 'shape'],
    ['nil', packed(null), 'shape'],
    ['a map', packed({ 0: 1, 1: 0 }), 'shape'],
    ['an empty array', packed([]), 'version'],
    ['another version', packed([9, 1, 0, []]), 'version'],
    ['a kind that does not exist yet', packed([1, 99, 0, []]), 'version'],
    ['a kind that never will', packed([1, -1, 0, []]), 'shape'],
    ['no kind', packed([1]), 'shape'],
    ['a record', records.pack([1, 1, 0, [{ id: 'n1' }]]), 'shape'],
    ['counts without a limit', countsFrame([], [], []), 'shape'],
    ['counts of fewer slicings than limits', countsFrame([125], [1, 2], []), 'shape'],
    ['counts of an actor that is not named', countsFrame([125], [1], [1, 2, 1, 0, 0]), 'shape'],
    ['counts that are cut short', countsFrame([125], [1], [1, 2, 0, 0, 2, 7]), 'shape'],
    ['levels without a limit', levelsFrame([], []), 'shape'],
    ['levels of a meter that is cut short', levelsFrame([10, 1], []), 'shape'],
    ['levels that are cut short', levelsFrame([10, 1, 1_000], [1, 2, 3]), 'shape'],
    ['levels of a hash beyond its word', levelsFrame([10, 1, 1_000], [1, 2 ** 32, 3, 4]), 'shape'],
    ['a negative level', levelsFrame([10, 1, 1_000], [1, 2, -3, 4]), 'shape'],
    ['a level that is no whole number', levelsFrame([10, 1, 1_000], [1, 2, 3.5, 4]), 'shape'],
    ['a number in the reserved field', packed([2, 10, 1, 1, 1, false, 1, -1, []]), 'shape'],
    ['the reserved kind 8', packed([2, 8, [[1, ['n1'], [1_000]]]]), 'version'],
    ['the reserved kind 9', packed([2, 9, 1, 0, 2, [[], []]]), 'version'],
    ['text for a number', packed([1, 1, '0', []]), 'shape'],
    ['nil for a number', packed([1, 1, null, []]), 'shape'],
  ])('are malformed: %s', (_, bytes, reason) => {
    expect(decodeChecked(bytes)).toEqual({ type: 'malformed', reason })
  })
})

/** No message has as many fields. */
const FIELDS_MAX = 23

/** Values that no correct peer writes into any field. */
const invalidValues: readonly unknown[] = [
  -1,
  -0.5,
  1.5,
  Number.NaN,
  Number.POSITIVE_INFINITY,
  2 ** 62,
  2n ** 63n,
  -(2n ** 60n),
  new Date(0),
  new Set([1]),
  new Map([['__proto__', 1]]),
  { __proto__: null, constructor: 1 },
  undefined,
  '',
  'x'.repeat(QUERY_BODY_BYTES_MAX + 1),
  [[[]]],
  new Uint8Array(31),
  new Float64Array(4),
  new Error('x'),
  /x/,
]

/** Returns a copy in which one value, at any depth, is replaced. */
function replaced(value: unknown, at: number, by: unknown): unknown {
  let left = at % sizeOf(value)
  const walk = (field: unknown): unknown => {
    if (left-- === 0) return by
    return Array.isArray(field) ? field.map(walk) : field
  }
  return walk(value)
}

function arraysIn(value: unknown): unknown[][] {
  return Array.isArray(value) ? [value, ...value.flatMap(arraysIn)] : []
}

/** Whether an additional number could be a valid further item. */
function isList(value: readonly unknown[]): boolean {
  return value.length > 0 && value.every((field) => typeof field === 'number')
}

function sizeOf(value: unknown): number {
  return Array.isArray(value) ? value.reduce<number>((sum, field) => sum + sizeOf(field), 1) : 1
}

describe('a field of a message', () => {
  it('with a wrong type or range makes the message malformed', async () => {
    const property = fc.property(
      anyMessage,
      fc.nat(),
      fc.constantFrom(...invalidValues),
      (message, at, value) => {
        const fields = unpackr.unpack(encodeMessage(message, undefined, PROTOCOL_VERSION))
        const decoded = decodeChecked(packed(replaced(fields, at, value)))
        expect(decoded.type).toBe('malformed')
      },
    )
    await fc.assert(property, { numRuns: propertyRuns(2_000) })
  })

  it('after the end of the message is ignored, because a later release may add fields', async () => {
    const property = fc.property(
      anyMessage,
      fc.constantFrom(7, 'new', [1, [2]]),
      (message, field) => {
        const fields = unpackr.unpack(encodeMessage(message, undefined, 2)) as unknown[]
        const absent = Array(FIELDS_MAX - fields.length).fill(null)
        const decoded = decodeMessage(packed([...fields, ...absent, field]))
        expect(decoded).toEqual({ type: 'message', message })
      },
    )
    await fc.assert(property, { numRuns: propertyRuns(500) })
  })

  it('after the end of a nested array makes the message malformed', async () => {
    const property = fc.property(anyMessage, fc.nat(), (message, at) => {
      const fields = unpackr.unpack(encodeMessage(message, undefined, PROTOCOL_VERSION))
      const lists = arraysIn(fields)
        .slice(1)
        .filter((list) => !isList(list))
        // The empty lists of this message are lists of any numbers.
        .filter((list) => list.length > 0 || message.type !== 'overshoot-sync')
      fc.pre(lists.length > 0)
      // A small number would be a valid index in an empty list of settlements.
      lists[at % lists.length]?.push(FRAME_CHECKS_MAX)
      expect(decodeChecked(packed(fields)).type).toBe('malformed')
    })
    await fc.assert(property, { numRuns: propertyRuns(500) })
  })

  it('for leases is absent without leases, as in earlier versions', () => {
    const withLease = { ...CHECK, requestedLeaseTokens: 20 }
    expect(unpackr.unpack(encodeMessage(forwardOf([CHECK])))).toHaveLength(7)
    expect(unpackr.unpack(encodeMessage(forwardOf([withLease])))).toHaveLength(8)
    const leaseWithoutCheck = packed([1, ...FORWARD_FIELDS, [1, 20]])
    expect(decodeChecked(leaseWithoutCheck)).toEqual({ type: 'malformed', reason: 'shape' })
  })

  it('for settlements comes last, so that release 0.3.0 reads an ordinary undo', () => {
    const undo = { ...CHECK, action: 'undo', ageMs: 7 } as const
    const message = forwardOf([undo, { ...undo, isSettlement: true }])
    const plain = unpackr.unpack(encodeMessage(forwardOf([undo, undo])))
    expect(unpackr.unpack(encodeMessage(message))).toEqual([...plain, [], [], [], [1]])
    expect(decodeChecked(encodeMessage(message))).toEqual({ type: 'message', message })
    expect(decodeChecked(packed([...plain, [], [], [], [2]])).type).toBe('malformed')
  })
})

it('a field may have the name of an object property as its value', () => {
  for (const name of ['__proto__', 'constructor', 'hasOwnProperty']) {
    const actors = [{ node: name as never, incarnation: 1 }]
    const message = forwardOf([{ ...CHECK, rule: name }], { actors, blocks: [] })
    expect(decodeMessage(encodeMessage(message, undefined, PROTOCOL_VERSION))).toEqual({
      type: 'message',
      message,
    })
  }
  expect(Object.keys(Object.prototype)).toEqual([])
})

describe('the trace of a forwarded check', () => {
  const traceId = '0af7651916cd43dd8448eb211c80319c'
  const spanId = 'b7ad6b7169203331'
  const traced = { ...CHECK, trace: { traceId, spanId } }
  const frameWith = (...trace: unknown[]) => packed([2, ...FORWARD_FIELDS, [], [trace]])

  it('is sent for as many checks as a frame has room for', () => {
    const message = forwardOf(Array(FRAME_CHECKS_MAX).fill(traced))
    const decoded = decodeChecked(encodeMessage(message, undefined, 2))
    const { checks } = (decoded as { message: ForwardMessage }).message
    expect(checks).toHaveLength(FRAME_CHECKS_MAX)
    expect(checks.filter(({ trace }) => trace !== undefined)).toHaveLength(FRAME_TRACES_MAX)
  })

  it('must have ids of the right form, and a check', () => {
    expect(decodeChecked(frameWith(0, traceId, spanId)).type).toBe('message')
    const invalid = [
      [1, traceId, spanId],
      [0, traceId.toUpperCase(), spanId],
      [0, traceId.slice(1), spanId],
      [0, traceId, `${spanId}0`],
      [0, traceId, 7],
      [0, traceId],
    ]
    for (const trace of invalid) {
      expect(decodeChecked(frameWith(...trace)), `${trace}`).toEqual({
        type: 'malformed',
        reason: 'shape',
      })
    }
  })
})
