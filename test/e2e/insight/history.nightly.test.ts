import { setTimeout as after } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { EventList } from '../../../src/insight/cluster-timeline.ts'
import type { UsageList } from '../../../src/insight/keys/usage/cluster-usage.ts'
import type { NodeStatus } from '../../../src/runtime/node-api.ts'
import { ChaosCluster } from '../../chaos/cluster.ts'
import { getJson } from '../../chaos/node-client.ts'
import { admittedBy } from '../../support/processes/node-requests.ts'
import { endNode, type RealNode } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

// What operators ask after a bad night: the answers must survive it.

/** A node that is killed loses the minute that has not ended yet. */
const STORED_MS = 70_000
const SPLIT_MS = 8_000
const ROUND = 40

let cluster: ChaosCluster
beforeAll(async () => {
  cluster = await ChaosCluster.on('proxied', 3, false)
}, 60_000)
afterAll(() => cluster.stop())

/** Sends checks to each node. Returns how many were admitted, by what the clients were told. */
async function send(): Promise<number> {
  const admitted = cluster.live.map((node) => admittedBy([node], 'demo', 'acme', ROUND))
  return (await Promise.all(admitted)).reduce((sum, allowed) => sum + allowed, 0)
}

async function textsAt({ admin }: RealNode): Promise<string[]> {
  const { events } = (await getJson(admin, '/api/v1/events')) as EventList
  return events.map(({ text }) => text)
}

async function possiblyAliveAt({ admin }: RealNode): Promise<number> {
  return ((await getJson(admin, '/api/v1/status')) as NodeStatus).partition.members
}

async function restartAll(): Promise<void> {
  for (const name of cluster.names) await cluster.leave(name)
  await cluster.heal()
}

test('usage and events survive a kill, a split, and restarts of one and all nodes', async () => {
  let admitted = await send()
  await after(STORED_MS)
  // Each peer needs a refusal of its own. Otherwise it reports a split if the next start is slow.
  cluster.proxy.close('n1')
  await cluster.kill('n1')
  for (const node of cluster.live) await expect.poll(() => possiblyAliveAt(node)).toBe(2)
  await cluster.proxy.open('n1')
  await cluster.heal()
  admitted += await send()

  await cluster.leave('n3')
  await cluster.heal()
  admitted += await send()

  cluster.proxy.separate(['n3'], ['n1', 'n2'])
  await after(SPLIT_MS)
  admitted += await send()
  cluster.proxy.mend()
  await cluster.heal()
  await restartAll()

  const { admin } = cluster.named('n2')
  const usage = (await getJson(admin, '/api/v1/usage?rule=demo&key=acme')) as UsageList
  expect(usage).toMatchObject({ used: admitted, usedMore: 0, missing: [] })
  const { events } = (await getJson(admin, '/api/v1/events')) as EventList
  const texts = events.map(({ text }) => text)
  for (const text of ['n1 has failed', 'n1 is running', 'n1 has stopped', 'n2 has stopped']) {
    expect(texts).toContain(text)
  }
  const splits = texts.filter((text) => text.startsWith('the cluster is split'))
  expect(splits, JSON.stringify(events, undefined, 1)).toHaveLength(1)
}, 300_000)

test('without data directories, events stay while one node after the other is replaced', async () => {
  const nodes = await clusterOfTest(3)
  await endNode(nodes.named('n3'), 'SIGKILL')
  await expect.poll(() => textsAt(nodes.named('n2'))).toContain('n3 has failed')
  for (const [former, next, seed] of [
    ['n1', 'n4', 'n2'],
    ['n2', 'n5', 'n4'],
    ['n4', 'n6', 'n5'],
  ] as const) {
    await endNode(nodes.named(former), 'SIGTERM')
    await nodes.launch(next, nodes.named(seed).peer)
    await nodes.settled(2)
    // As long as docs/operation/upgrade.md says. The test asks for no events meanwhile.
    await after(10_000)
  }
  const texts = await textsAt(nodes.named('n6'))
  expect(texts.filter((text) => / has (failed|stopped)$/.test(text))).toEqual([
    'n3 has failed',
    'n1 has stopped',
    'n2 has stopped',
    'n4 has stopped',
  ])
}, 120_000)
