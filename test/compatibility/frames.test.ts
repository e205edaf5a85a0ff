import { Packr } from 'msgpackr'
import { describe, expect, test } from 'vitest'
import { SENDER } from './first-messages.ts'
import {
  ACTIONS,
  type Action,
  digestFrame,
  frameOf,
  isIgnored,
  KEEPALIVE,
  limitsIdsOf,
  MEMBER_STATES,
  type MemberState,
  messageOf,
  OLDEST_PROTOCOL_VERSION,
  onStream,
  VERDICTS,
  type Verdict,
} from './frozen.ts'
import { messagesOf } from './messages.ts'
import {
  framesOf,
  headOf,
  RELEASES_WITH_FRAMES,
  releasesSince,
  rulesFileOf,
  samplesOf,
} from './samples.ts'

// Nodes of neighbouring releases form one cluster, so each reads what the other writes.

/** By the kind of frame: where release 0.8.0 has a report of weights. Later ones skip it, and write nil. */
const RESERVED_PLACES = new Map([
  [0, 8],
  [10, 7],
])

function withoutReserved(frame: string): string {
  const place = RESERVED_PLACES.get(headOf(frame).kind)
  if (place === undefined) return frame
  const packr = new Packr({ useRecords: false, int64AsType: 'number' })
  const fields: readonly unknown[] = packr.unpack(Buffer.from(frame, 'hex'))
  return packr.pack(fields.with(place, null)).toString('hex')
}

describe.each(RELEASES_WITH_FRAMES)('a frame of release %s', (release) => {
  const { protocolVersion, frames, leanFrames, reservedFrames, digest, broadcasts } =
    framesOf(release)
  const { full, lean } = messagesOf(release)
  // Nodes only read the frames of earlier versions, in snapshots.
  const isWritten = protocolVersion >= OLDEST_PROTOCOL_VERSION
  const fullRows = full.map((message, at) => [message.type, message, frames[at] ?? ''] as const)
  const leanRows = lean.map((message, at) => [message.type, message, leanFrames[at] ?? ''] as const)
  const broadcastRows = [...full, ...lean]
    .filter(({ type }) => type === 'gossip')
    .slice(0, broadcasts.length)
    .map((message, at) => [message, broadcasts[at] ?? ''] as const)

  test.each(fullRows)('of kind %s has the same meaning and the same bytes', (_, message, frame) => {
    expect(messageOf(frame, SENDER)).toEqual(message)
    if (isWritten) expect(frameOf(message, protocolVersion, SENDER)).toBe(withoutReserved(frame))
  })

  test.each(leanRows)('of kind %s may lack optional fields', (_, message, frame) => {
    expect(messageOf(frame)).toEqual(message)
    if (isWritten) expect(frameOf(message, protocolVersion)).toBe(frame)
  })

  test('exists for every message', () => {
    expect(frames).toHaveLength(full.length)
    expect(leanFrames).toHaveLength(lean.length)
  })

  test('keeps the number of its kind', () => {
    const heads = full.map((message) => headOf(frameOf(message, protocolVersion)))
    expect(heads).toEqual(frames.map(headOf))
  })

  test('of a reserved kind is ignored, and its sender is not blamed', () => {
    expect(reservedFrames.map(isIgnored)).toEqual([true, true, true, true])
  })

  test.each(broadcastRows)('to all peers is read, whatever its version', (message, frame) => {
    expect(messageOf(frame, SENDER)).toEqual(message)
  })

  test('has the same digests of equal counts, so that anti-entropy finds nothing to repair', () => {
    expect(digestFrame(protocolVersion)).toBe(digest)
  })
})

test.each(releasesSince('0.4.0'))(
  'equal limits have the same id as in release %s',
  async (release) => {
    const { json } = samplesOf(release)
    expect(await limitsIdsOf(rulesFileOf(release))).toEqual(
      expect.arrayContaining(json<unknown[]>('limits-ids.json')),
    )
  },
)

describe('enumerations keep their order, and new values come last:', () => {
  const states: MemberState[] = ['joining', 'active', 'suspect', 'dead', 'left']
  const actions: Action[] = ['check', 'refund', 'undo', 'penalise', 'reset']
  const verdicts: Verdict[] = [
    'allowed',
    'over_limit',
    'partition_share',
    'partition_closed',
    'overloaded',
    'unknown_rule',
    'moved',
    'expired',
  ]

  test.each<[string, readonly string[], readonly string[]]>([
    ['states of members', MEMBER_STATES, states],
    ['actions', ACTIONS, actions],
    ['verdicts', VERDICTS, verdicts],
  ])('%s', (_, values, released) => {
    expect(values.slice(0, released.length)).toEqual(released)
  })
})

test('a frame follows its length on a stream, and a heartbeat is a length without a frame', () => {
  expect(onStream('010203')).toBe('00000003010203')
  expect(Buffer.from(KEEPALIVE).toString('hex')).toBe('80000000')
})
