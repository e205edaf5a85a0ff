import { expect, test } from 'vitest'
import { readNodeReport } from '../../../src/insight/overview/cluster-overview.ts'
import { RecentAnswers } from '../../../src/telemetry/metrics/recent-answers.ts'

const recent = new RecentAnswers().last(2)
const REPORT = {
  lagMs: 1,
  partition: { reached: 1, members: 2 },
  admin: 'http://127.0.0.1:9090',
  recent: { ...recent, lastSecond: 10 },
}

test('a report is read, and properties of later releases are left out', () => {
  expect(readNodeReport({ ...REPORT, news: 1 })).toEqual(REPORT)
})

test.each([
  ['nothing', null],
  ['no counts', { ...REPORT, recent: undefined }],
  ['text in place of a number', { ...REPORT, lagMs: '1' }],
  ['a negative number', { ...REPORT, recent: { ...REPORT.recent, answers: [-1, 0] } }],
  ['columns of different lengths', { ...REPORT, recent: { ...REPORT.recent, answers: [1] } }],
  ['no partition', { ...REPORT, partition: 1 }],
])('a report with %s is not shown', (_, report) => {
  expect(readNodeReport(report)).toBeUndefined()
})

test('an address that is no text is left out', () => {
  expect(readNodeReport({ ...REPORT, admin: 5 })).toMatchObject({ admin: null })
})
