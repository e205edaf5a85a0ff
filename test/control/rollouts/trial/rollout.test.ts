import { describe, expect, test } from 'vitest'
import { NO_GROUP_COUNTS } from '../../../../src/control/rollouts/trial/group-counts.ts'
import {
  parseReport,
  parseRollout,
  type Rollout,
  reportText,
  rolloutText,
} from '../../../../src/control/rollouts/trial/rollout.ts'

const ROLLOUT: Rollout = {
  change: { rule: 'per-user', limits: [{ rate: '5/m' }] },
  seed: '0123456789abcdef',
  share: 0.1,
  startMs: 1_000,
  observeMs: 60_000,
  author: 'ana',
  reason: '',
  state: 'running',
}

test('a rollout and a report have a text that other nodes can read', () => {
  const ended: Rollout = {
    ...ROLLOUT,
    state: 'aborted',
    endMs: 2_000,
    why: '',
    counts: NO_GROUP_COUNTS,
  }
  const vote = { state: 'reverted', why: 'x' } as const
  const report = { seed: ROLLOUT.seed, counts: NO_GROUP_COUNTS, vote }
  expect([ROLLOUT, ended].map((one) => parseRollout(rolloutText(one)))).toEqual([ROLLOUT, ended])
  expect(parseReport(reportText(report))).toEqual(report)
  expect([parseRollout(reportText(report)), parseReport(rolloutText(ROLLOUT))]).toEqual([
    undefined,
    undefined,
  ])
})

const UNKNOWN_VOTE = JSON.stringify({
  rolloutReport: {
    seed: ROLLOUT.seed,
    counts: NO_GROUP_COUNTS,
    vote: { state: 'paused', why: '' },
  },
})

describe('an entry that this release does not understand has no effect', () => {
  test.each([
    { state: 'paused' },
    { change: { group: 'x' } },
    { change: null },
    { seed: 'x' },
    { startMs: 1e300 },
    { share: '10 %' },
    { author: undefined },
    { counts: { canaries: {}, others: {} } },
  ])('a rollout with %j', (other) => {
    const text = rolloutText({ ...ROLLOUT, ...other } as Rollout)
    expect(parseRollout(text)).toBeUndefined()
  })

  test.each([
    null,
    '',
    '{"rollout":{',
    '{"rollout":5}',
    '{"rolloutReport":{"seed":1}}',
    UNKNOWN_VOTE,
  ])('%j', (text) => {
    expect([parseRollout(text), parseReport(text)]).toEqual([undefined, undefined])
  })
})
