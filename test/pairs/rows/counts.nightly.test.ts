import { writeFileSync } from 'node:fs'
import { setTimeout as after } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { fetchJson, sendJson } from '../../support/http/json-requests.ts'
import { changeLimit } from '../../support/limits/limit-changes.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { keyOwnedBy, RealCluster } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode, within } from '../../support/processes/real-node.ts'

// Levels follow from the counts: a policy does not outlive its reason, and it is not lost.

const fileOf = (rule: object) => JSON.stringify({ version: 1, rules: [{ name: 'api', ...rule }] })

async function clusterWith(rule: object, nodes = 3) {
  const cluster = await RealCluster.start(nodes, fileOf(rule))
  onTestFinished(() => cluster.stop())
  const [owner, asked = owner] = cluster.nodes as [RealNode, RealNode?]
  const key = await keyOwnedBy(owner, 'api', 'key')
  return {
    cluster,
    owner,
    asked,
    key,
    check: (cost: number, node = asked) => checkAt(node, { rule: 'api', key, cost }),
    penalise: (cost: number) =>
      fetchJson<Answer>(`${asked.url}/v1/penalty`, { rule: 'api', key, cost }),
    /** Resolves when the nodes have read a file with this rule, whose first burst is `burst`. */
    async reload(next: object, burst: number, running = cluster.live) {
      writeFileSync(cluster.rulesFile, fileOf(next))
      for (const node of running) {
        node.process.kill('SIGHUP')
        const question = { rule: 'api', key: 'another', cost: 0 }
        await within(PATIENCE_MS, async () => (await checkAt(node, question)).limit === burst, 5)
      }
    },
  }
}

test('a key has what it has not used when an adaptation ends', async () => {
  const adapt = { down_to: '10%', when: { errors: '5%' } }
  const { owner, asked, check } = await clusterWith({
    limits: [{ rate: '1000/d' }],
    block: '1h',
    adapt,
  })
  const hasPercent = async (percent: number) => {
    const answers = [await check(0), await check(0, owner)]
    return answers.every((answer) => answer.adapt?.percent === percent)
  }
  const report = { rule: 'api', requests: [{ latencyMs: 10, count: 100, errors: 100 }] }
  await within(
    PATIENCE_MS,
    async () => {
      await sendJson(`${asked.url}/v1/report`, report)
      return hasPercent(10)
    },
    200,
  )
  expect(await check(100)).toMatchObject({ allowed: true, remaining: 0 })
  await sendJson(`${asked.admin}/api/v1/adaptive-limits`, { rule: 'api', order: 'end' })
  await within(PATIENCE_MS, () => hasPercent(100))
  expect(await check(1)).toMatchObject({ allowed: true, remaining: 899 })
}, 120_000)

test('a debt stays when its owner restarts in order', async () => {
  const { cluster, owner, asked, check, penalise } = await clusterWith({
    limits: [{ rate: '100/h' }],
  })
  await penalise(300)
  expect((await check(1)).retryAfterMs).toBeGreaterThan(7_200_000)
  await endNode(owner, 'SIGTERM')
  const again = await cluster.launch(owner.name, asked.peer)
  await cluster.settled(3)
  // The other nodes leave, so that the process that has started after the penalty decides.
  for (const other of cluster.live.filter((node) => node !== again)) await endNode(other, 'SIGTERM')
  const { retryAfterMs } = await check(1, again)
  expect(retryAfterMs).toBeGreaterThan(7_100_000)
  expect(retryAfterMs).toBeLessThanOrEqual(7_236_000)
})

test.for(['file', 'run time'])('a debt stays when the limit changes: %s', async (how) => {
  const { owner, key, check, penalise, reload } = await clusterWith({
    limits: [{ rate: '6/m', burst: 10 }],
  })
  await penalise(22)
  const limits = [{ rate: '6/m', burst: 9 }]
  if (how === 'file') await reload({ limits }, 9)
  else await changeLimit(owner, 'POST', '', { rule: 'api', key, limits })
  const { limit, retryAfterMs } = await check(1, owner)
  expect(limit).toBe(9)
  expect(retryAfterMs).toBeGreaterThan(110_000)
  expect(retryAfterMs).toBeLessThanOrEqual(130_000)
})

test('a window from the first hit that is raised does not count the window before it', async () => {
  const windowOf = (count: number) => [
    { rate: `${count}/4s`, algorithm: 'fixed-window', opens: 'first-hit' },
  ]
  const { owner, key, check } = await clusterWith({ limits: windowOf(10) }, 1)
  await check(1)
  await after(2_500)
  const { allowed, resetMs } = await check(9)
  await after(resetMs + 20)
  expect([allowed, (await check(1)).remaining]).toEqual([true, 9])
  await changeLimit(owner, 'POST', '', { rule: 'api', key, limits: windowOf(11) })
  expect(await check(0)).toMatchObject({ limit: 11, remaining: 10 })
})
