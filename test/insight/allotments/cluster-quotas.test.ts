import { expect, test } from 'vitest'
import { ClusterQuotas } from '../../../src/insight/allotments/cluster-quotas.ts'
import { n1, n2 } from '../../support/nodes.ts'

test('a list names silent nodes, says that a node has more, and omits malformed reports', async () => {
  const figures = { share: 1, rate: 5, burst: 5, allowed: 1, denied: 0 }
  const quota = { rule: 'api', key: 'ann', gateway: '127.0.0.1:1', ...figures }
  const streams = { streams: 1, unlimited: ['domain shop with plan'] }
  const reports = [
    { id: n1, node: 'n1', value: { quotas: [quota], more: true, ...streams } },
    { id: n2, node: 'n2', value: { quotas: [{ ...quota, rate: '5' }], more: false, ...streams } },
  ]
  const queries = { ask: async () => ({ reports, missing: ['n3'] }), report: () => undefined }
  const quotas = new ClusterQuotas({ queries, nameOf: (_rule, key) => key, isHash: () => false })
  const expected = { quotas: [{ ...quota, node: 'n1' }], more: true, missing: ['n3'], ...streams }
  expect(await quotas.list({}, 10)).toEqual(expected)
})
