import { pino } from 'pino'
import { expect, test } from 'vitest'
import { traceIdOf } from '../../../../src/insight/keys/refusals/refusal.ts'
import { RefusalHistory } from '../../../../src/insight/keys/refusals/refusal-history.ts'
import {
  KEY_INTERVAL_MS,
  REFUSALS_PER_SECOND,
  RefusalLog,
  type Refused,
} from '../../../../src/insight/keys/refusals/refusal-log.ts'
import { Timeline } from '../../../../src/telemetry/timeline/timeline.ts'

const ANSWER: Refused = {
  rule: 'login',
  reason: 'over_limit',
  limit: 5,
  retryAfterMs: 700,
  owner: 'n2',
}
const TRACEPARENT = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01'
const TRACE_ID = '4bf92f3577b34da6a3ce929d0e0e4736'

function world({ showsKeys = true, logsKeys = false } = {}) {
  const written: string[] = []
  const log = pino(
    { base: null, timestamp: false },
    { write: (line: string) => written.push(line) },
  )
  const lines = () =>
    written.map((line) => {
      const { level, ...fields } = JSON.parse(line)
      return level === 30 ? fields : line
    })
  const clock = { nowMs: 1_000 }
  const refusals = new RefusalLog({
    log,
    timeline: new Timeline(),
    nodeName: 'n1',
    showsKeys,
    logsKeys,
    hashOf: (_rule, key) => `#${key}`,
    nowMs: () => clock.nowMs,
  })
  const pass = (ms: number) => {
    for (const endMs = clock.nowMs + ms; clock.nowMs < endMs; clock.nowMs += 100) {
      refusals.tick(clock.nowMs)
    }
  }
  return { refusals, lines, pass }
}

test('a key is logged once a minute, and the other refusals are counted', () => {
  const { refusals, lines, pass } = world()
  pass(1_000)
  for (let n = 0; n < 5; n++) refusals.add('bob', ANSWER, TRACEPARENT)
  refusals.add('bob', { ...ANSWER, rule: 'search' }, undefined)
  const event = { event: 'refused', rule: 'login', key_hash: '#bob', reason: 'over_limit' }
  expect(lines()).toEqual([
    { ...event, limit: 5, retryAfterMs: 700, owner: 'n2', trace_id: TRACE_ID },
    { ...event, rule: 'search', limit: 5, retryAfterMs: 700, owner: 'n2' },
  ])
  pass(KEY_INTERVAL_MS + 1_100)
  refusals.add('bob', ANSWER, undefined)
  expect(lines().slice(2)).toMatchObject([
    { event: 'refusals_suppressed', repeated: 4, excess: 0 },
    event,
  ])
})

test('a flood of refused keys is logged in part', () => {
  const { refusals, lines, pass } = world()
  pass(1_000)
  for (let key = 0; key < 1_000; key++) refusals.add(`${key}`, ANSWER, undefined)
  expect(lines()).toHaveLength(REFUSALS_PER_SECOND)
  pass(KEY_INTERVAL_MS)
  expect(lines().at(-1)).toMatchObject({ repeated: 0, excess: 1_000 - REFUSALS_PER_SECOND })
})

test('texts of keys are where the operator wants them', () => {
  const logged = world({ showsKeys: false, logsKeys: true })
  logged.refusals.add('bob', ANSWER, undefined)
  expect(logged.lines()).toMatchObject([{ key: 'bob', key_hash: '#bob' }])
  const [hashed] = logged.refusals.history.after(0, () => true).refusals
  expect(hashed).toMatchObject({ key_hash: '#bob', node: 'n1', time: '1970-01-01T00:00:01.000Z' })
  expect(hashed?.key).toBeUndefined()

  const shown = world()
  shown.refusals.add('bob', ANSWER, undefined)
  expect(shown.lines()).not.toMatchObject([{ key: 'bob' }])
  expect(shown.refusals.history.after(0, () => true).refusals).toMatchObject([{ key: 'bob' }])
})

test('the history is read in parts, and positions are higher after a restart', () => {
  const refusal = { time: '', node: 'n1', ...ANSWER, key: '\u0001'.repeat(256) }
  const history = new RefusalHistory(5_000)
  for (let index = 0; index < 2_000; index++) history.add({ ...refusal, limit: index })
  const seen: number[] = []
  for (let from = 0, isLast = false; !isLast;) {
    const { next, refusals } = history.after(from, ({ limit }) => limit % 2 === 0)
    expect(Buffer.byteLength(JSON.stringify({ next, refusals }))).toBeLessThan(60 * 1024)
    seen.push(...refusals.map(({ limit }) => limit))
    isLast = next === from
    from = next
  }
  expect(seen).toEqual(Array.from({ length: 500 }, (_, index) => 1_000 + 2 * index))
  expect(history.positionOfLast(0)).toBe(7_000)
})

test.each([
  [TRACEPARENT, TRACE_ID],
  [`${TRACEPARENT}-later`, TRACE_ID],
  [`ff${TRACEPARENT.slice(2)}`, undefined],
  [`00-${'0'.repeat(32)}-00f067aa0ba902b7-01`, undefined],
  ['x\n', undefined],
  [undefined, undefined],
])('the trace id is read from the header: %s', (header, id) => {
  expect(traceIdOf(header)).toBe(id)
})
