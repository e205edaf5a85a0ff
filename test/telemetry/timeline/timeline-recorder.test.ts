import { pino } from 'pino'
import { expect, test } from 'vitest'
import {
  TimelineRecorder,
  type TimelineRecorderOptions,
} from '../../../src/telemetry/timeline/timeline-recorder.ts'

test.each([
  ['active', ['split'], []],
  ['active', ['copies_lost', 'split'], ['n2', 'n3']],
  ['joining', [], []],
])('a node that is %s and reaches one of three members records %j', (state, types, lost) => {
  const replica = {
    membership: { self: { id: 'n1', state } },
    lostCopies: { members: lost },
    reachability: { reachableFor: () => ({ reached: 1, members: 3 }) },
  } as unknown as TimelineRecorderOptions['replica']
  const log = pino({ level: 'silent' })
  const options = { replica, path: undefined, rulesVersion: '', onEvent: () => undefined, log }
  const recorder = new TimelineRecorder(options)
  for (let nowMs = 1_000; nowMs <= 5_000; nowMs += 1_000) recorder.tick(nowMs)
  expect(recorder.timeline.events.map(({ type }) => type)).toEqual(types)
})
