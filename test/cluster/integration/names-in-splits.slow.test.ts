import { describe, expect, test } from 'vitest'
import type { EvidenceOptions } from '../../../cluster/membership/evidence/evidence-rules.ts'
import type { PartitionPolicy } from '../../../cluster/partition/partition-policy.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { settledCluster, type VirtualCluster } from '../../support/core/virtual-cluster.ts'

const ruleOf = (onPartition: PartitionPolicy): Rule => ({
  name: onPartition,
  limits: [{ rate: { count: 30, periodMs: 86_400_000 }, burst: 30 }],
  onPartition,
})

/** Each of these nodes finds just these nodes in the name, three times. Returns whether one asks again soon. */
function lookUp(cluster: VirtualCluster, nodes: readonly NodeId[]): boolean {
  const listing = { name: 'tasks.weir', nodes, silentAddresses: 0 }
  const ask = (id: NodeId) =>
    cluster.node(id).replica.evidenceSources.onListing(listing, cluster.nowMs)
  for (const id of [...nodes, ...nodes, ...nodes]) ask(id)
  return nodes.some(ask)
}

/** `n3` is cut off, and the name on each side lists only that side. */
function split(rules: readonly Rule[], evidence = (_id: NodeId): EvidenceOptions => ({})) {
  const cluster = settledCluster({ rules, evidence })
  lookUp(cluster, cluster.ids)
  for (const id of [n1, n2]) cluster.network.cut(id, n3)
  cluster.advance(30_000)
  expect([lookUp(cluster, [n1, n2]), lookUp(cluster, [n3])]).toEqual([false, false])
  cluster.advance(100)
  return cluster
}

function admitted(cluster: VirtualCluster, id: NodeId, rule: PartitionPolicy): string {
  const answers = Array.from({ length: 40 }, () => cluster.check(id, { rule, key: 'alice' }))
  return `${answers.filter(({ allowed }) => allowed).length} ${answers[0]?.consistency}`
}

describe('a split in which the name lists only reachable nodes', () => {
  test.each([
    ['closed', {}, ['30 partitioned', '0 partitioned']],
    ['share', {}, ['20 partitioned', '10 partitioned']],
    ['fair', {}, ['30 partitioned', '30 partitioned']],
    ['fair', { ignoreEvidence: ['unlisted'] }, ['30 partitioned', '30 partitioned']],
    ['closed', { seedsListAllNodes: true }, ['30 exact', '30 exact']],
  ] as const)('under %s with %j admits %j', (policy, options, expected) => {
    const cluster = split([ruleOf(policy)], () => options)
    expect([n1, n3].map((id) => admitted(cluster, id, policy))).toEqual(expected)
  })

  test('keeps a joiner closed although its peer has accepted the name', () => {
    const cluster = split([ruleOf('closed')], (id) => ({ seedsListAllNodes: id === n3 }))
    const joiner = 'n4' as NodeId
    for (const id of [n1, n2]) cluster.network.cut(id, joiner)
    cluster.start(joiner)
    cluster.advance(1_000)
    cluster.node(n3).leave(cluster.nowMs)
    cluster.advance(1_000)
    expect(admitted(cluster, joiner, 'closed')).toBe('0 partitioned')
  })

  test('gives each rule its own policy, also on a node that joins the minority', () => {
    const cluster = split([ruleOf('closed'), ruleOf('fair')])
    const joiner = 'n4' as NodeId
    for (const id of [n1, n2]) cluster.network.cut(id, joiner)
    cluster.start(joiner)
    cluster.advance(3_000)
    expect(cluster.node(joiner).replica.membership.standing(n1)).toBe('presumed ended')
    expect(admitted(cluster, joiner, 'closed')).toBe('0 partitioned')
    expect(admitted(cluster, joiner, 'fair')).toBe('30 partitioned')
    expect(cluster.events(n3).filter(({ type }) => type === 'evidence_doubted')).toHaveLength(2)
    cluster.network.healAll()
    cluster.advance(5_000)
    expect(admitted(cluster, n3, 'closed')).toBe('30 exact')
  })
})

test.each([
  ['resets the links', 0],
  ['lets the links fall silent', 8_000],
])('a firewall that %s and refuses connections is a split', (_, silentMs) => {
  const cluster = settledCluster({ rules: [ruleOf('share')] })
  for (const id of [n1, n2]) cluster.network.cut(id, n3)
  cluster.advance(silentMs)
  for (const id of [n1, n2]) cluster.network.reject(id, n3)
  cluster.advance(30_000)
  expect([n1, n3].map((id) => admitted(cluster, id, 'share'))).toEqual([
    '20 partitioned',
    '10 partitioned',
  ])
})

test.each([
  [['refused'], 'ended'],
  [['refused', 'closed'], 'missing'],
] as const)(
  'a node that ignores %j takes a crashed member for %s, whatever peers report',
  (kinds, standing) => {
    const cluster = settledCluster({
      evidence: (id) => ({ ignoreEvidence: id === n1 ? kinds : [] }),
    })
    const standings = () => [n1, n2].map((id) => cluster.node(id).replica.membership.standing(n3))
    cluster.kill(n3)
    cluster.advance(7_000)
    expect(standings()).toEqual(['missing', 'ended'])
    cluster.advance(4_000)
    expect(standings()).toEqual([standing, 'ended'])
  },
)
