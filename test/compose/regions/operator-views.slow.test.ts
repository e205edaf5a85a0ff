import { afterAll, beforeAll, expect, test } from 'vitest'
import { allotmentText } from '../../../src/insight/allotments/allotment-of-key.ts'
import type { Overview } from '../../../src/insight/overview/cluster-overview.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { clusterOf, inspectionOf } from '../../support/processes/real-cluster.ts'
import { within } from '../../support/processes/real-node.ts'
import { closeNodes, post, type RegionalNode, startNodes, weir } from './regional-nodes.ts'

const RULES = {
  rules: [
    { name: 'leased', limits: [{ rate: '100/s' }], regions: 'lease' },
    { name: 'small', limits: [{ rate: '5/m' }], regions: 'lease' },
    { name: 'whole', limits: [{ rate: '100/d' }] },
    { name: 'each', limits: [{ rate: '3/d', per: 'region' }] },
    { name: 'both', limits: [{ rate: '50/d' }, { rate: '5/d', per: 'region' }] },
  ],
}

let nodes: RegionalNode[]
let [n1, n2, n3] = [] as unknown as [RegionalNode, RegionalNode, RegionalNode]

beforeAll(async () => {
  const options = [{ region: 'eu', capacity: 2 }, { region: 'us' }, { region: 'us' }]
  nodes = await startNodes(RULES, options)
  ;[n1, n2, n3] = nodes as [RegionalNode, RegionalNode, RegionalNode]
})
afterAll(() => closeNodes(nodes))

function keyOf(owner: string, rule: string): string {
  const keys = Array.from({ length: 200 }, (_, at) => `key-${at}`)
  return keys.find((key) => {
    const inspection = n1.node.inspect(rule, key)
    return 'owners' in inspection && inspection.owners[0] === owner
  }) as string
}

const check = ({ url }: RegionalNode, rule: string, key: string) =>
  post(`${url}/v1/check`, { rule, key })
const explain = ({ url }: RegionalNode, rule: string, key: string) =>
  weir('explain', '--url', url, '--rule', rule, '--key', key)
const metricsOf = async ({ admin }: RegionalNode) => (await fetch(`${admin}/metrics`)).text()

test('members show their region and capacity, and their shares follow it', async () => {
  const { members } = await clusterOf(n2)
  expect(members.map(({ region, capacity }) => [region, capacity])).toEqual([
    ['eu', 2],
    ['us', undefined],
    ['us', undefined],
  ])
  const table = await weir('cluster', 'status', '--admin', n2.admin)
  expect(table).toMatch(/RELEASE +REGION +CAPACITY +ID/)
  expect(table).toMatch(/^n1 .* eu +2 /m)
  const overview = (await (await fetch(`${n2.admin}/api/v1/overview`)).json()) as Overview
  expect(overview.members[0]).toMatchObject({ region: 'eu', capacity: 2 })
  expect(overview.members[0]?.share).toBeGreaterThan(0.42)
  expect(await metricsOf(n2)).toContain('rate_limiter_member_region_info{node="n1",region="eu"} 1')
})

test('the doctor confirms that regions and capacities have an effect', async () => {
  const text = await weir('doctor', '--admin', n3.admin)
  expect(text).toMatch(/PASS +regions +members: 1 in eu, 2 in us; they divide leased$/m)
  expect(text).toMatch(/PASS +capacity +more keys go to n1 \(2 times\)$/m)
})

test('a limit per region has its owners in the region', async () => {
  expect(await inspectionOf(n1, 'each', 'a')).toMatchObject({ owners: ['n1'], perRegion: true })
  expect((await inspectionOf(n2, 'each', 'a')).owners.toSorted()).toEqual(['n2', 'n3'])
  const text = await explain(n1, 'each', 'a')
  expect(text).toContain('owner in this region n1')
  expect(text).toContain('limit 3/d burst 3 per region   in use 0')
})

test('an explanation shows both kinds of limits', async () => {
  const key = keyOf('n2', 'both')
  await check(n1, 'both', key)
  const text = await explain(n1, 'both', key)
  expect(text).toMatch(/ owner n2\*\*\n {2}limit 50\/d burst 50 {3}in use \d/)
  expect(text).toContain('limit 5/d burst 5 per region   in use 1   recently admitted: n1 1')
  expect(text).toContain('  owner in this region n1\n=> ALLOW 4 of 5')
})

test('metrics count the checks that wait for another region', async () => {
  for (const owner of ['n1', 'n2', 'n3']) await check(n2, 'whole', keyOf(owner, 'whole'))
  await check(n2, 'both', keyOf('n1', 'both'))
  const metrics = await metricsOf(n2)
  expect(metrics).toContain('region_checks_total{decided="in_region",rule="whole"} 2')
  expect(metrics).toContain('region_checks_total{decided="elsewhere",rule="whole"} 1')
  expect(metrics).toContain('region_checks_total{decided="elsewhere",rule="both"} 1')
})

test('every node shows who holds the parts of a key', async () => {
  const key = keyOf('n1', 'leased')
  const parts = /parts: (?=.*n1 for eu [1-9][\d.]* %)(?=.*n[23] for us [1-9][\d.]* %)/
  await within(
    PATIENCE_MS,
    async () => {
      for (const node of nodes) await check(node, 'leased', key)
      return parts.test(await explain(n3, 'leased', key))
    },
    100,
  )
  for (const node of nodes) {
    expect(await explain(node, 'leased', key)).toMatch(parts)
    expect(await inspectionOf(node, 'leased', key)).toHaveProperty('parts.length', 2)
  }
  expect(await inspectionOf(n2, 'whole', key)).not.toHaveProperty('parts')
  const metrics = await metricsOf(n1)
  expect(metrics).toMatch(/^rate_limiter_held_parts 1$/m)
  expect(metrics).toMatch(/^rate_limiter_divided_keys 1$/m)
})

test('the part of a proxy says so', () => {
  const part = { region: 'us', node: 'n2', percent: 12.5, proxy: 3 }
  expect(allotmentText(part)).toBe('an Envoy at n2 in us 12.5 %')
})
