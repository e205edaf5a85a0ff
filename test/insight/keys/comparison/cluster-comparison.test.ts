import { expect, test } from 'vitest'
import { ClusterComparison } from '../../../../src/insight/keys/comparison/cluster-comparison.ts'
import { parseRulesValue } from '../../../../src/rules/loading/load.ts'
import { QueryNetwork } from '../../../support/in-process/query-network.ts'

const BOOK = parseRulesValue({ rules: [{ name: 'api', limits: [{ rate: '5/m' }] }] })
const COUNTS = { bothAllow: 7, bothDeny: 1, onlyWeirDenies: 2, onlyOtherDenies: 0 }
const last = (second: number, node: string) => ({
  time: `2026-12-21T09:00:0${second}.000Z`,
  node,
  reason: 'over_limit',
  limit: 5,
  remaining: 0,
})
const ANN = { key: 'ann', onlyWeirDenies: 1, onlyOtherDenies: 0, last: last(1, 'n1') }
const HASH = { key: '#bob', onlyWeirDenies: 1, onlyOtherDenies: 0, last: last(2, 'n1') }
const REPORT = { rule: 'api', sinceMs: 5_000, counts: COUNTS, keys: [ANN, HASH] }

/** What `weir compare` gets if the nodes report these values. */
function list(...values: readonly unknown[]) {
  const network = new QueryNetwork()
  for (const [index, value] of values.entries()) {
    network.joinReporting(`n${index + 1}`, 'comparison', value)
  }
  network.joinUnlinked('n9')
  const comparison = new ClusterComparison({
    comparison: { report: () => [] },
    queries: network.join('n0'),
    book: () => BOOK,
    isHash: (key) => key.startsWith('#'),
  })
  return comparison.list({ length: 10 })
}

test('the counts of all nodes are added, and hashed keys are named as such', async () => {
  const latest = last(3, 'n2')
  const other = { ...REPORT, sinceMs: 3_000, keys: [{ ...ANN, onlyOtherDenies: 4, last: latest }] }
  expect(await list([REPORT], [other])).toEqual({
    rules: [
      {
        rule: 'api',
        mode: 'enforce',
        since: '1970-01-01T00:00:03.000Z',
        checks: 20,
        bothAllow: 14,
        bothDeny: 2,
        onlyWeirDenies: 4,
        onlyOtherDenies: 0,
        keys: [
          { key: 'ann', onlyWeirDenies: 2, onlyOtherDenies: 4, last: latest },
          { key_hash: '#bob', onlyWeirDenies: 1, onlyOtherDenies: 0, last: HASH.last },
        ],
      },
    ],
    missing: ['n9'],
  })
})

test.each([
  ['no list', REPORT],
  ['a count is missing', [{ ...REPORT, counts: { ...COUNTS, bothDeny: undefined } }]],
  ['the time is impossible', [{ ...REPORT, sinceMs: 1e17 }]],
  ['a key has no reason', [{ ...REPORT, keys: [{ ...ANN, last: {} }] }]],
])('a report of another node that is not understood is left out: %s', async (_, value) => {
  expect(await list(value)).toEqual({ rules: [], missing: ['n1', 'n9'] })
})
