import { expect, test } from 'vitest'
import type { OvershootSyncMessage } from '../../../cluster/overshoot/overshoot-message.ts'
import { decodeMessage, encodeMessage } from '../../../cluster/wire/message-codec.ts'
import {
  FRAME_BUSY_KEYS_MAX,
  FRAME_BYTES_MAX,
  FRAME_HISTORIES_MAX,
  FRAME_NEAR_KEYS_MAX,
  FRAME_NEAR_RUMOURS_MAX,
  FRAME_PAUSE_NUMBERS_MAX,
  FRAME_REPORTS_MAX,
  PEER_REPORTS_MAX,
} from '../../../cluster/wire/resource-limits.ts'
import { KEY_RULE_BYTES_MAX } from '../../../crdt/counts.ts'

const [WORD, LARGE] = [0xffff_ffff, 2 ** 40]
const KEY = { rule: 'r'.repeat(KEY_RULE_BYTES_MAX), hashHi: WORD, hashLo: WORD - 1 }
const many = <Item>(length: number, item: Item) => Array.from({ length }, () => item)
const pauses = many(FRAME_PAUSE_NUMBERS_MAX / FRAME_HISTORIES_MAX, LARGE)

const LARGEST = {
  type: 'overshoot-sync',
  sentMs: LARGE,
  incarnation: LARGE,
  receiverIncarnation: LARGE,
  terms: WORD,
  epoch: LARGE,
  receiverEpoch: LARGE,
  stage: 'settled',
  reports: many(FRAME_REPORTS_MAX, {
    ...KEY,
    id: LARGE,
    cost: WORD,
    ageMs: LARGE,
    billingDay: LARGE,
  }),
  completedId: LARGE,
  acknowledgedId: LARGE,
  returnedIds: many(PEER_REPORTS_MAX, LARGE),
  isNewList: true,
  nearKeys: [],
  farKeys: many(FRAME_NEAR_KEYS_MAX, LARGE),
  extent: 'earlier',
  busyKeys: many(FRAME_BUSY_KEYS_MAX, {
    id: LARGE,
    limitsId: WORD,
    used: WORD - 2,
    freeInMs: LARGE + 1,
  }),
  rumours: many(FRAME_NEAR_RUMOURS_MAX, { id: LARGE, ageMs: 3_000 }),
  histories: many(FRAME_HISTORIES_MAX, {
    ...KEY,
    index: 1,
    atMs: LARGE,
    uncountedMs: LARGE + 2,
    pauses,
  }),
  usedUpKeys: [{ id: LARGE, limitsId: WORD, limit: 2, forMs: LARGE + 3 }],
  hasSeat: true,
  hasMadeRoom: false,
} satisfies OvershootSyncMessage

test('the largest message of `overshoot` fits into a frame, and arrives unchanged', () => {
  const frame = encodeMessage(LARGEST)
  expect(frame.length).toBeLessThanOrEqual(FRAME_BYTES_MAX)
  expect(decodeMessage(frame)).toEqual({ type: 'message', message: LARGEST })
})

test.each(['busyKeys', 'rumours', 'histories'] as const)('too many %s are malformed', (name) => {
  const message = { ...LARGEST, reports: [], [name]: [...LARGEST[name], LARGEST[name][0]] }
  expect(decodeMessage(encodeMessage(message)).type).toBe('malformed')
})
