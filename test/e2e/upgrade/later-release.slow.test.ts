import { describe, expect, onTestFinished, test } from 'vitest'
import type { Edit } from '../../defects/defect.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { clusterOf, type RealCluster } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'
import { complaintsOf, DEADLINE_MS } from './mixed-cluster.ts'
import { ModifiedBuild } from './modified-build.ts'

// Two nodes of this build next to one that differs as a later release may.

const RULES = `version: 1
rules:
  - name: daily
    limits: [{ rate: 100/d, burst: 100 }]
`

const LATER_RELEASES: Readonly<Record<string, Edit>> = {
  'an additional field in heartbeats': {
    file: 'cluster/wire/message-codec.ts',
    find: 'return report === null ? head : [...head, report]',
    replace: "return [...head, report, null, 'later']",
  },
  'a further kind of message': {
    file: 'src/runtime/cluster/peer-messages.ts',
    find: 'else transport.broadcast(frame)',
    replace: `else transport.broadcast(frame)
      if (isDirect) transport.send(outbound.to, Uint8Array.of(0x92, version, 99))`,
  },
  'a higher protocol version': {
    file: 'cluster/wire/protocol-version.ts',
    find: 'export const PROTOCOL_VERSION = 2',
    replace: 'export const PROTOCOL_VERSION = 3',
  },
}

const OTHER_SALT: Edit = {
  file: 'src/runtime/cluster/hash-secrets.ts',
  find: "derive('weir key placement')",
  replace: "derive('another key placement')",
}

/** Two current nodes, and `n3` with the edit. */
async function startBeside(edit: Edit): Promise<{ cluster: RealCluster; later: RealNode }> {
  const build = new ModifiedBuild(edit)
  onTestFinished(() => build.remove())
  const cluster = await clusterOfTest(2, RULES)
  const later = await cluster.launch('n3', cluster.named('n1').peer, [], build.command)
  return { cluster, later }
}

/**
 * Checks one key 300 times, at these nodes in turn. The limit is 100 a day. A node that decides for a
 * late owner may admit more, and says so in its answer.
 */
async function expectOneLimit(nodes: readonly RealNode[]): Promise<void> {
  const answers = []
  for (let check = 0; check < 300; check++) {
    answers.push(
      await checkAt(nodes[check % nodes.length] as RealNode, { rule: 'daily', key: 'a' }),
    )
  }
  const exact = answers.filter(({ allowed, consistency }) => allowed && consistency === 'exact')
  expect(exact.length).toBeGreaterThan(0)
  expect(exact.length).toBeLessThanOrEqual(100)
}

describe('a later release', () => {
  test.each(Object.entries(LATER_RELEASES))('with %s works with this one', async (_, edit) => {
    const { cluster } = await startBeside(edit)
    await cluster.settled(3)
    await expectOneLimit(cluster.nodes)
    const members = await clusterOf(cluster.named('n1'))
    expect(members.members.map(({ protocolVersion }) => protocolVersion)).toEqual([2, 2, 2])
    expect(complaintsOf(cluster.nodes)).toEqual([])
  })

  test('that places keys differently is refused, with an error on both sides', async () => {
    const { cluster, later } = await startBeside(OTHER_SALT)
    const isReported = (node: RealNode) =>
      node.log.some((line) => line.includes('peer_incompatible'))
    await within(DEADLINE_MS, async () => cluster.nodes.every(isReported))
    expect((await fetch(`${later.url}/readyz`)).status).toBe(503)
    const current = [cluster.named('n1'), cluster.named('n2')]
    await expectOneLimit(current)
    const refused = await clusterOf(cluster.named('n1'))
    expect(refused.members.map(({ name }) => name)).toEqual(['n1', 'n2'])
    expect(
      complaintsOf(cluster.nodes).filter((line) => !line.includes('peer_incompatible')),
    ).toEqual([])
  })
})
