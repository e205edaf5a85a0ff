import { expect, test } from 'vitest'
import { currentRelease } from '../../../src/base/release.ts'
import type { EventList } from '../../../src/insight/cluster-timeline.ts'
import type { UsageList } from '../../../src/insight/keys/usage/cluster-usage.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { endNode, type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { DEADLINE_MS } from './mixed-cluster.ts'
import { PREVIOUS_RELEASE, releasedCommand, releaseMissing } from './released-build.ts'

test('events and usage survive an upgrade, a rollback and another upgrade', async ({ skip }) => {
  const missing = releaseMissing(PREVIOUS_RELEASE)
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster()
  const old = await cluster.launch('n1', [], cluster.dataFlags('n1'), releasedCommand())
  const start = async (program?: string): Promise<RealNode> => {
    const node = await cluster.launch('n2', old.peer, cluster.dataFlags('n2'), program)
    await cluster.settled(2)
    return node
  }
  for (const program of [releasedCommand(), undefined, releasedCommand()]) {
    const node = await start(program)
    expect((await fetch(`${node.url}/v1/gate?rule=slow&key=acme&cost=7`)).ok).toBe(true)
    expect(await endNode(node, 'SIGTERM')).toBe(0)
  }

  const { admin } = await start()
  /** Asks again while a node answers too late. */
  const ofAllNodes = <List extends { readonly missing: readonly string[] }>(path: string) =>
    within(DEADLINE_MS, async () => {
      const list = await fetchJson<List>(admin + path)
      return list.missing.length === 0 && list
    })
  expect(await ofAllNodes<UsageList>('/api/v1/usage?rule=slow&key=acme')).toMatchObject({
    used: 21,
  })
  const { events } = await ofAllNodes<EventList>('/api/v1/events')
  const releases = [PREVIOUS_RELEASE, currentRelease(), PREVIOUS_RELEASE, currentRelease()]
  expect(events.map(({ text }) => text).filter((text) => text.startsWith('n2 runs'))).toEqual(
    releases.map((release) => `n2 runs release ${release}`),
  )
}, 600_000)
