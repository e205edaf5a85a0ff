import { describe, expect, it } from 'vitest'
import type { NodeDescription } from '../../../cluster/message.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { n1, n2, n3 } from '../../support/core/nodes.ts'
import { VirtualCluster } from '../../support/core/virtual-cluster.ts'

const DESCRIPTION = {
  rules: 'abc',
  gossipIntervalMs: 500,
  fanout: 3,
  keyPlacement: 'aaaa',
  release: '0.8.0',
}

function clusterOf(descriptions: Record<string, NodeDescription>): VirtualCluster {
  const cluster = new VirtualCluster({ nodes: 3, descriptions })
  cluster.advance(5_000)
  return cluster
}

/** The state of a node, and the members of its ring. */
function view(cluster: VirtualCluster, id: NodeId) {
  const { self, placement } = cluster.node(id).replica.membership
  return { state: self.state, ring: placement.members }
}

describe('a node that places keys differently', () => {
  const other = { ...DESCRIPTION, keyPlacement: 'bbbb', release: '0.9.0' }
  const cluster = clusterOf({ n1: DESCRIPTION, n2: DESCRIPTION, n3: other })

  it('is refused by the others, which work together', () => {
    expect(view(cluster, n1)).toEqual({ state: 'active', ring: [n1, n2] })
    expect(view(cluster, n2)).toEqual({ state: 'active', ring: [n1, n2] })
  })

  it('does not become active, because it would enforce every limit a second time', () => {
    expect(view(cluster, n3)).toEqual({ state: 'joining', ring: [] })
  })

  it('is still refused after its links were lost for a while', () => {
    const separate = clusterOf({ n1: DESCRIPTION, n2: DESCRIPTION, n3: other })
    separate.network.isolate(n3)
    for (const peer of [n1, n2]) separate.hangUp(n3, peer)
    separate.advance(5_000)
    expect(view(separate, n3)).toEqual({ state: 'joining', ring: [] })
  })

  it('continues if it is the older one of two nodes that both start', () => {
    const pair = new VirtualCluster({ nodes: 2, descriptions: { n1: DESCRIPTION, n2: other } })
    pair.advance(10_000)
    expect([view(pair, n1).state, view(pair, n2).state]).toEqual(['active', 'joining'])
  })

  it('is reported once by each side', () => {
    const reports = (id: NodeId) =>
      cluster
        .events(id)
        .flatMap((event) => (event.type === 'peer_incompatible' ? [event.peer] : []))
    expect([n1, n2, n3].map(reports)).toEqual([[n3], [n3], [n1, n2]])
  })
})

describe('a node whose release is too old', () => {
  const old = { ...DESCRIPTION, release: '0.7.0' }

  it('is refused, and learns it although it places keys alike', () => {
    const cluster = clusterOf({ n1: DESCRIPTION, n2: DESCRIPTION, n3: old })
    expect(view(cluster, n1)).toEqual({ state: 'active', ring: [n1, n2] })
    expect(view(cluster, n3)).toEqual({ state: 'joining', ring: [] })
    expect(cluster.events(n1)).toContainEqual({
      type: 'peer_incompatible',
      peer: n3,
      release: '0.7.0',
    })
    expect(cluster.events(n3)).toContainEqual({
      type: 'peer_incompatible',
      peer: n1,
      release: '0.8.0',
    })
  })

  it('is not mistaken for one whose release has more digits', () => {
    const later = { ...DESCRIPTION, release: '0.10.0' }
    const cluster = clusterOf({ n1: DESCRIPTION, n2: DESCRIPTION, n3: later })
    expect(view(cluster, n1)).toEqual({ state: 'active', ring: [n1, n2, n3] })
  })
})

it('a node that does not report its placement counts as compatible', () => {
  const { keyPlacement, release, ...released } = DESCRIPTION
  const cluster = clusterOf({ n1: DESCRIPTION, n2: DESCRIPTION, n3: released })
  expect(view(cluster, n3)).toEqual({ state: 'active', ring: [n1, n2, n3] })
})

it('a node with a longer gossip interval is not suspected', () => {
  const slow = { ...DESCRIPTION, gossipIntervalMs: 5_000 }
  const cluster = clusterOf({ n1: DESCRIPTION, n2: DESCRIPTION, n3: slow })
  cluster.stop(n3)
  cluster.advance(5_000)
  expect(cluster.node(n1).replica.membership.record(n3)?.state).toBe('active')
})
