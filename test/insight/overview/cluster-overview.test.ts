import { expect, test } from 'vitest'
import { ClusterOverview } from '../../../src/insight/overview/cluster-overview.ts'
import { RecentAnswers } from '../../../src/telemetry/metrics/recent-answers.ts'
import { buildServers } from '../../support/http/http-servers.ts'
import { QueryNetwork } from '../../support/in-process/query-network.ts'

const recent = new RecentAnswers().last(2)
const REPORT = {
  lagMs: 1,
  partition: { reached: 1, members: 2 },
  admin: 'http://127.0.0.1:9090',
  recent: { ...recent, lastSecond: 10 },
}

/** What the live page shows of a member that reports `value`. */
async function shown(value: unknown) {
  const { dependencies, node } = buildServers()
  const network = new QueryNetwork()
  network.joinReporting(node.membership.self.id, 'overview', value)
  const queries = network.join('asking')
  const overview = new ClusterOverview({
    ...dependencies,
    replica: node.replica,
    timeline: node.timeline,
    nowMs: () => node.nowMs,
    queries,
  })
  return (await overview.read(2)).members[0]?.report
}

test('a report is read, and properties of later releases are left out', async () => {
  expect(await shown({ ...REPORT, news: 1 })).toEqual(REPORT)
})

test.each([
  ['nothing', null],
  ['no counts', { ...REPORT, recent: undefined }],
  ['text in place of a number', { ...REPORT, lagMs: '1' }],
  ['a negative number', { ...REPORT, recent: { ...REPORT.recent, answers: [-1, 0] } }],
  ['columns of different lengths', { ...REPORT, recent: { ...REPORT.recent, answers: [1] } }],
  ['a rule that is no text', { ...REPORT, recent: { ...REPORT.recent, overshootRule: [1, 2] } }],
  ['too few rules', { ...REPORT, recent: { ...REPORT.recent, overshootRule: ['api'] } }],
  ['an address that is no text', { ...REPORT, admin: 5 }],
  ['no partition', { ...REPORT, partition: 1 }],
])('a report with %s is not shown', async (_, report) => {
  expect(await shown(report)).toBeNull()
})

test('an address that is too long is left out', async () => {
  expect(await shown({ ...REPORT, admin: 'x'.repeat(351) })).toMatchObject({ admin: null })
})
