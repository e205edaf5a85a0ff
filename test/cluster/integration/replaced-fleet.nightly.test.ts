import { expect, test } from 'vitest'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { RolloutEditor } from '../../../src/control/rollouts/rollout-editor.ts'
import { COMPACTION_AFTER_MS } from '../../../src/core/node/compactor.ts'
import { MemoryCluster } from '../../support/in-process/memory-cluster.ts'

const NODES = 9
const RULES = {
  version: 1,
  rules: [
    { name: 'plan', limits: [{ rate: '100/month' }] },
    { name: 'login', limits: [{ rate: '1/s' }], block: '1h' },
    { name: 'jobs', limits: [{ algorithm: 'concurrency', count: 1, expires: '1h' }] },
    { name: 'tokens', limits: [{ rate: '10/d' }] },
    { name: 'tried', limits: [{ rate: '50/m' }] },
  ],
}
const KEYS = Array.from({ length: 60 }, (_, index) => `customer ${index}`)
const ABOUT = { author: '' }

test('nothing is missing after all nodes were replaced several times', async () => {
  const cluster = await MemoryCluster.start(NODES, RULES)
  const node = () => cluster.node()
  const rollouts = () => new RolloutEditor(node().control.limits, node().control.rollouts)
  const check = (rule: string, cost = 1, key = 'a') => cluster.check({ rule, key, cost })
  const reserve = async (rule: string, cost: number) => {
    const reserved = await cluster.until(node().checks.reserve({ rule, key: 'a', cost }, 3_600_000))
    return (reserved.type === 'reserved' && reserved.id) || 'refused'
  }
  const settle = (id: string, cost: number) => cluster.until(node().checks.settle(id, cost))

  for (let attempt = 0; attempt < 2; attempt++) await check('login')
  await cluster.until(node().checks.adjust('penalise', { rule: 'tokens', key: 'a', cost: 15 }))
  const [permit, open, settled] = [
    await reserve('jobs', 1),
    await reserve('plan', 30),
    await reserve('plan', 20),
  ]
  await settle(settled, 5)
  const vip = { rule: 'plan', key: 'vip', limits: [{ rate: '500/month' }] }
  await cluster.until(new LimitEditor(node().control.limits).set(vip, ABOUT))
  await check('plan', 200, 'vip')
  await cluster.until(
    rollouts().start({ rule: 'tried', limits: [{ rate: '80/m' }], observe: '10m' }, ABOUT),
  )
  for (const key of KEYS) await check('tried', 1, key)
  await cluster.pause(11_000)

  const deployments = 5
  for (let deployment = 0; deployment < deployments; deployment++) {
    for (const key of KEYS) await check('plan', 1, key)
    for (let index = 0; index < NODES; index++) await cluster.replace(index)
  }
  await cluster.pause(COMPACTION_AFTER_MS + 10_000)

  expect(cluster.nodes.some(({ driver }) => driver.core.limiter.actors.hasSummaries)).toBe(true)
  for (const key of KEYS) expect((await check('plan', 0, key)).remaining).toBe(100 - deployments)
  expect((await check('login')).retryAfterMs, 'block').toBeGreaterThan(3_000_000)
  expect((await check('tokens')).retryAfterMs, 'debt').toBeGreaterThan(14 * 3_600_000)
  expect((await check('jobs')).allowed, 'permit').toBe(false)
  await settle(permit, 0)
  expect((await check('jobs')).allowed, 'returned permit').toBe(true)
  expect(await settle(settled, 5)).toMatchObject({ again: true })
  expect(await settle(open, 10)).toMatchObject({ again: false, answer: { remaining: 85 } })
  expect(await check('plan', 0, 'vip')).toMatchObject({ limit: 500, remaining: 300 })
  const observed = rollouts()
    .list()
    .map(({ state, canaries, others }) => [state, canaries.checks + others.checks])
  expect(observed).toEqual([['running', KEYS.length]])
}, 120_000)
