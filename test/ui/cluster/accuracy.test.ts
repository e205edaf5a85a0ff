import { expect, test } from 'vitest'
import { sum, TrafficHistory } from '../../../ui/cluster/traffic-history.ts'
import { accuracyOf } from '../../../ui/cluster/traffic-view.ts'
import { recent } from './overviews.ts'

const EXACT = {
  answers: 1_000,
  refused: 10,
  degraded: 0,
  partitioned: 0,
  bounded: 0,
  atOnce: 0,
  overshootBound: 0,
  overshootRule: '',
}

test('answers that may exceed a limit are counted, whatever the reason is', () => {
  expect(accuracyOf(EXACT)).toMatchObject({ share: '100\u00a0%', inexactAnswers: '0' })
  expect(accuracyOf({ ...EXACT, partitioned: 2, overshootBound: 59.5 })).toEqual({
    hasFault: true,
    shareLabel: 'exact answers',
    share: '99.8\u00a0%',
    inexactAnswers: '2',
    overshootBound: '60',
    overshootLabel: 'worst-case overshoot of any rule, not measured',
  })
  expect(accuracyOf({ ...EXACT, degraded: 3, partitioned: 2 }).inexactAnswers).toBe('5')
  expect(accuracyOf({ ...EXACT, answers: 0 }).share).toBe('–')
})

test('bounded answers show their bound and the share at once', () => {
  const exact = recent(10, [100])
  const bounded = { ...exact, bounded: [80], atOnce: [60], overshootBound: [11] }
  const report = { lagMs: 0, partition: { reached: 2, members: 2 }, admin: null }
  const history = new TrafficHistory()
  history.add(
    [exact, bounded].map((one, at) => ({ id: `${at}`, report: { ...report, recent: one } })),
  )
  expect(accuracyOf(history.last(60).reduce(sum))).toEqual({
    hasFault: false,
    shareLabel: 'answered at once, in rules with overshoot',
    share: expect.stringMatching(/^75\b/),
    inexactAnswers: '0',
    overshootBound: '11',
    overshootLabel: 'worst-case overshoot of any rule, not measured',
  })
})

test('the largest bound of all nodes and seconds names its rule', () => {
  const report = { lagMs: 0, partition: { reached: 2, members: 2 }, admin: null }
  const history = new TrafficHistory()
  history.add(
    [
      { overshootBound: [25, 275, 25], overshootRule: ['api', 'api', 'api'] },
      { overshootBound: [25, 20_001, 0], overshootRule: ['api', 'plans', ''] },
    ].map((bounds, at) => {
      return { id: `${at}`, report: { ...report, recent: { ...recent(10, [9, 9, 9]), ...bounds } } }
    }),
  )
  expect(accuracyOf(history.last(60).reduce(sum))).toMatchObject({
    overshootBound: '20,001',
    overshootLabel: 'worst-case overshoot of the rule plans, not measured',
  })
})
