import { expect, test } from 'vitest'
import { KeySearch } from '../../../src/insight/keys/key-search.ts'
import { RefusalHistory } from '../../../src/insight/keys/refusals/refusal-history.ts'
import { TopKeys } from '../../../src/insight/keys/top/top-keys.ts'
import { QueryNetwork } from '../../support/in-process/query-network.ts'
import { seededFractions } from '../../support/seeded-fractions.ts'

const REFUSAL = {
  time: '2026-12-21T09:00:00.000Z',
  node: 'n1',
  rule: 'login',
  owner: 'n1',
  reason: 'over_limit' as const,
  limit: 5,
  retryAfterMs: 700,
}

/** A node with one refused and two used keys. The other node reports `remote`. */
function search({ showsKeys = true, remote = [] as unknown } = {}): KeySearch {
  const history = new RefusalHistory(0)
  history.add({ ...REFUSAL, key: 'ann 10.0.0.1/32' })
  history.add({ ...REFUSAL, rule: 'other', key: 'ann' })
  const topKeys = new TopKeys(seededFractions())
  const answer = { rule: 'login', allowed: true, reason: 'under_limit' } as const
  for (const key of ['Joanna', 'bob']) topKeys.add(key, 1, { ...REFUSAL, ...answer })
  const network = new QueryNetwork()
  const queries = network.join('n1')
  network.joinReporting('n2', 'keys', remote)
  return new KeySearch({ history, topKeys, queries, showsKeys })
}

test('finds refused and used keys of all nodes, once each', async () => {
  const remote = ['ann 10.0.0.1/32', 'ann 10.0.0.2/32', 'ann', 'bob']
  const found = await search({ remote }).find('login', 'ann')
  expect(found).toEqual(['ann 10.0.0.1/32', 'Joanna', 'ann 10.0.0.2/32'])
})

test('finds nothing if operators must not see keys, or if another node reports no list', async () => {
  expect(await search({ showsKeys: false }).find('login', 'ann')).toEqual([])
  expect(await search({ showsKeys: false, remote: { keys: 1 } }).find('login', 'ann')).toEqual([])
})
