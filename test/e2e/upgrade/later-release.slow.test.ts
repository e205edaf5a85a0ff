import { expect, onTestFinished, test } from 'vitest'
import type { Edit } from '../../defects/defect.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { clusterOf } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'
import { complaintsOf } from './mixed-cluster.ts'
import { ModifiedBuild } from './modified-build.ts'

// Two nodes of this build next to one that differs as a later release may.

const RULES = `version: 1
rules:
  - name: daily
    limits: [{ rate: 100/d, burst: 100 }]
`

const EDITS: readonly Edit[] = [
  // An additional field in every heartbeat, after the optional ones.
  {
    file: 'cluster/wire/message-codec.ts',
    find: 'if (wallMs !== undefined) fields.push(wallMs)',
    replace: `if ((contacts ?? wallMs) === undefined) fields.push(RESERVED, null)
      fields.push(wallMs ?? sentMs, 'later')`,
  },
  // A further kind of message.
  {
    file: 'src/runtime/cluster/peer-messages.ts',
    find: 'else transport.broadcast(frame)',
    replace: `else transport.broadcast(frame)
      if (isDirect) transport.send(outbound.to, Uint8Array.of(0x92, version, 99))`,
  },
  {
    file: 'cluster/wire/protocol-version.ts',
    find: 'export const PROTOCOL_VERSION = 2',
    replace: 'export const PROTOCOL_VERSION = 3',
  },
  // Only the node of this name places keys differently, so one build serves for both cases.
  {
    file: 'src/runtime/cluster/hash-secrets.ts',
    find: "derive('weir key placement')",
    replace: "derive(process.argv.includes('stranger') ? 'other placement' : 'weir key placement')",
  },
]

/**
 * Checks one key 300 times, at these nodes in turn. The limit is 100 a day. A node that decides for a
 * late owner may admit more, and says so in its answer.
 */
async function expectOneLimit(nodes: readonly RealNode[], key: string): Promise<void> {
  const answers = []
  for (let check = 0; check < 300; check++) {
    answers.push(await checkAt(nodes[check % nodes.length] as RealNode, { rule: 'daily', key }))
  }
  const exact = answers.filter(({ allowed, consistency }) => allowed && consistency === 'exact')
  expect(exact.length).toBeGreaterThan(0)
  expect(exact.length).toBeLessThanOrEqual(100)
}

test('a later release joins, unless it places keys differently', async () => {
  const build = new ModifiedBuild(EDITS)
  onTestFinished(() => build.remove())
  const cluster = await clusterOfTest(2, RULES)
  const first = cluster.named('n1')
  await cluster.launch('n3', first.peer, [], build.command)
  await cluster.settled(3)
  const members = [...cluster.nodes]
  await expectOneLimit(members, 'a')
  const versions = (await clusterOf(first)).members.map(({ protocolVersion }) => protocolVersion)
  expect(versions).toEqual([2, 2, 2])
  expect(complaintsOf(members)).toEqual([])

  const seeds = members.flatMap(({ peer }) => peer)
  const stranger = await cluster.launch('stranger', seeds, [], build.command)
  for (const { name, log } of cluster.nodes)
    await expect.poll(() => log.join('\n'), { message: name }).toContain('peer_incompatible')
  expect((await fetch(`${stranger.url}/readyz`)).status).toBe(503)
  await expectOneLimit(members, 'b')
  expect((await clusterOf(first)).members.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3'])
  const expected = /peer_incompatible|"stranger","event":"node_refused"/
  expect(complaintsOf(cluster.nodes).filter((line) => !expected.test(line))).toEqual([])
}, 600_000)
