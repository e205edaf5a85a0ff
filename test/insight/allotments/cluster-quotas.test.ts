import { expect, test } from 'vitest'
import { ClusterQuotas } from '../../../src/insight/allotments/cluster-quotas.ts'
import { QueryNetwork } from '../../support/in-process/query-network.ts'

test('a list says that a node has more, and names silent nodes and malformed reports', async () => {
  const figures = { share: 1, rate: 5, burst: 5, allowed: 1, denied: 0 }
  const quota = { rule: 'api', key: 'ann', gateway: '127.0.0.1:1', ...figures }
  const streams = { streams: 1, unlimited: ['domain shop with plan'] }
  const network = new QueryNetwork()
  const queries = network.join('n0')
  network.joinReporting('n1', 'quotas', { quotas: [quota], more: true, ...streams, warnings: [] })
  network.joinReporting('n2', 'quotas', {
    quotas: [{ ...quota, rate: '5' }],
    more: false,
    ...streams,
    warnings: [],
  })
  network.joinUnlinked('n3')
  const quotas = new ClusterQuotas({
    queries,
    streams: new Set(),
    nameOf: (_rule, key) => key,
    isHash: () => false,
  })
  const expected = {
    quotas: [{ ...quota, node: 'n1' }],
    more: true,
    missing: ['n2', 'n3'],
    ...streams,
  }
  expect(await quotas.list({}, 10)).toEqual(expected)
})
