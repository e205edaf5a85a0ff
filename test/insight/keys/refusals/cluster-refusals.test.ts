import { expect, test } from 'vitest'
import { ClusterRefusals } from '../../../../src/insight/keys/refusals/cluster-refusals.ts'
import { RefusalHistory } from '../../../../src/insight/keys/refusals/refusal-history.ts'
import { QueryNetwork } from '../../../support/in-process/query-network.ts'

const REFUSAL = {
  time: '2026-12-21T09:00:00.000Z',
  node: 'n2',
  rule: 'login',
  owner: 'n1',
  reason: 'over_limit',
  limit: 5,
  retryAfterMs: 700,
}

test.each([
  ['complete refusals', REFUSAL, 1],
  ['a refusal without its owner', { ...REFUSAL, owner: undefined }, 0],
  ['a refusal without its limit', { ...REFUSAL, limit: null }, 0],
])('only complete refusals of other nodes are listed: %s', async (_, refusal, listed) => {
  const network = new QueryNetwork()
  const queries = network.join('n1')
  network.joinReporting('n2', 'refusals', { next: 2, refusals: [refusal] })
  const { refusals } = await new ClusterRefusals(new RefusalHistory(0), queries, 'n1').list()
  expect(refusals).toHaveLength(listed)
})
