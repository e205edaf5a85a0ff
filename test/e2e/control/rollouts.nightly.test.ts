import { expect, test } from 'vitest'
import { checkAll, KEYS, rolloutOn, startRollout } from '../../support/limits/rollouts.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { endNodes, type RealNode, within } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'

const RULES = `version: 1
rules:
  - name: per-user
    limits: [{ rate: 100/h, burst: 100 }]
`

const NAMES = ['n1', 'n2', 'n3']

test('a rollout continues with its counts after all nodes were killed', async () => {
  const cluster = await emptyCluster(RULES)
  const nodes = await cluster.launchWithData(NAMES)
  const limits = [{ rate: '200/h', burst: 200 }]
  const { id } = await startRollout(cluster.named('n1'), { limits, observe: '1m' })
  for (const node of nodes) await checkAll(node)
  const countsOn = async (node: RealNode) => {
    const { canaries, others } = await rolloutOn(node, id)
    return canaries.checks + others.checks
  }
  // Each node has the reports of the others. Its own checks count without one.
  await within(PATIENCE_MS, async () => {
    const counts = await Promise.all(nodes.map(countsOn))
    return counts.every((count) => count === 3 * KEYS.length)
  })
  await endNodes(nodes, 'SIGKILL')

  const [again] = (await cluster.launchWithData(NAMES)) as [RealNode]
  expect(await rolloutOn(again, id)).toMatchObject({ state: 'running' })
  expect(await countsOn(again)).toBe(3 * KEYS.length)
  await within(90_000, async () => (await rolloutOn(again, id)).state === 'promoted', 500)
  expect((await rolloutOn(again, id)).why).toBe('no problem after 1m')
  await within(PATIENCE_MS, async () =>
    (await checkAll(again, 0)).limit.every((one) => one === 200),
  )
})
