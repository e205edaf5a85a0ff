import { expect, test } from 'vitest'
import { Placement } from '../../../cluster/ring/placement.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { positionOf } from '../../../src/control/rollouts/trial/trial-reviewer.ts'
import { checkAll, KEYS, rolloutOn, startRollout } from '../../support/limits/rollouts.ts'
import { runsAllCases } from '../../support/main-cases.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { clusterOf } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode, within } from '../../support/processes/real-node.ts'
import { temporaryCluster } from '../../support/processes/test-clusters.ts'

// Rollouts on three real processes. What clients saw shows who was affected.

const RULES = `version: 1
rules:
  - name: per-user
    limits: [{ rate: 100/h, burst: 100 }]
`

const cluster = temporaryCluster(3, RULES)

/** Sends checks to all live nodes until the rollout ends. Returns the keys that were refused. */
async function checkUntilEnd(id: string): Promise<ReadonlySet<string>> {
  const refused = new Set<string>()
  await within(
    PATIENCE_MS,
    async () => {
      const live = cluster.live
      for (const node of live) {
        const { allowed } = await checkAll(node)
        for (const [index, key] of KEYS.entries()) if (!allowed[index]) refused.add(key)
      }
      return (await rolloutOn(live[0] as RealNode, id)).state !== 'running'
    },
    300,
  )
  return refused
}

test('a limit that is ten times too low affects only its share of the keys, and is reverted', async () => {
  const [first, second, third] = cluster.nodes as [RealNode, RealNode, RealNode]
  const limits = [{ rate: '10/h', burst: 10 }]
  const { id } = await startRollout(first, { limits, observe: '1h' })
  const startMs = performance.now()
  const refused = await checkUntilEnd(id)
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  const { state, why, canaries, others } = await rolloutOn(first, id)
  console.log(`${state} after ${seconds} s: ${why}`, { refused: refused.size, canaries, others })
  expect(state).toBe('reverted')
  expect(refused.size).toBeGreaterThan(0)
  // The keys are selected at random: 50, with a standard deviation of 6.7.
  expect(refused.size).toBeLessThan(0.2 * KEYS.length)
  await within(PATIENCE_MS, async () => {
    const all = await Promise.all([first, second, third].map((node) => checkAll(node, 0)))
    return all.every(({ limit }) => limit.every((one) => one === 100))
  })
})

if (runsAllCases()) {
  test('a harmless limit applies to all keys, also if the deciding node is killed', async () => {
    const limits = [{ rate: '1000/h', burst: 1_000 }]
    const { id } = await startRollout(cluster.nodes[0] as RealNode, { limits, observe: '5s' })
    const { members } = await clusterOf(cluster.nodes[0] as RealNode)
    const placement = new Placement(members.map((member) => member.id as NodeId))
    const decider = placement.owner(positionOf(id))
    const name = members.find((member) => member.id === decider)?.name as string
    await endNode(cluster.named(name), 'SIGKILL')
    const live = cluster.live
    expect(live).toHaveLength(2)

    await checkUntilEnd(id)
    const { state, why, started, ends, canaries, others } = await rolloutOn(live[0] as RealNode, id)
    const seconds = (Date.parse(ends) - Date.parse(started)) / 1_000
    console.log(`${state} after ${seconds} s without ${name}: ${why}`, { canaries, others })
    expect(state).toBe('promoted')
    await within(PATIENCE_MS, async () => {
      const all = await Promise.all(live.map((node) => checkAll(node, 0)))
      return all.every(({ limit }) => limit.every((one) => one === 1_000))
    })
  })
}
