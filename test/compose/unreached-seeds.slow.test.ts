import { expect, test } from 'vitest'
import { freePorts } from '../chaos/free-ports.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import type { TestNode } from '../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../support/patience.ts'

const nodes = nodesToClose()
const rules = [
  { name: 'demo', limits: [{ rate: '100/d' }] },
  { name: 'off', mode: 'off', limits: [{ rate: '1/d' }] },
] as const
const PATIENTLY = { timeout: PATIENCE_MS }

function start(name: string, address: string, seeds: string[], isWorker = false) {
  return nodes.create({ name, rules, isWorker, cluster: { listen: [address], seeds } })
}

async function consistencyOf(node: TestNode, rule = 'demo') {
  const result = await node.check({ rule, key: 'a', cost: 0 })
  return result.type === 'answer' ? result.consistency : result
}

test('nodes with seeds are ready and exact only if no seed can hide another node', async () => {
  const addresses = (await freePorts(5)).map((port) => `127.0.0.1:${port}`)
  const [single = '', early = '', late = '', first = '', second = ''] = addresses
  const [ownSeed, waiting, ...workers] = await Promise.all([
    start('single', single, [single]),
    start('early', early, [early, late]),
    start('host-1', first, [late], true),
    start('host-2', second, [first, late], true),
  ])
  await expect.poll(() => consistencyOf(ownSeed), PATIENTLY).toBe('exact')
  await expect.poll(() => ownSeed.readiness().ready, PATIENTLY).toBe(true)
  const others = () => Promise.all([waiting, ...workers].map((node) => consistencyOf(node)))
  const areReady = () => [waiting, ...workers].map((node) => node.readiness().ready)
  await expect.poll(others, PATIENTLY).toEqual(['partitioned', 'partitioned', 'partitioned'])
  expect(areReady()).toEqual([false, false, false])
  // The cluster may have blocked the key.
  expect(await consistencyOf(waiting, 'off')).toBe('partitioned')
  const admin = await waiting.listenAdmin('127.0.0.1:0')
  const usage = async () => (await fetch(`${admin}/api/v1/usage?rule=demo&key=a`)).text()
  expect(await usage()).toContain('unreached seeds')
  await start('late', late, [])
  await expect.poll(others, PATIENTLY).toEqual(['exact', 'exact', 'exact'])
  await expect.poll(areReady, PATIENTLY).toEqual([true, true, true])
  expect(await consistencyOf(waiting, 'off')).toBe('exact')
  expect(await usage()).toMatch(/^(?!.*unreached seeds).*"missing"/)
})
