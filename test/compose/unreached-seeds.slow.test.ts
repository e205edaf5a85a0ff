import { expect, test } from 'vitest'
import type { WeirNode } from '../../src/index.ts'
import { freePorts } from '../chaos/free-ports.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../support/patience.ts'

const nodes = nodesToClose()
const rules = [{ name: 'demo', limits: [{ rate: '100/d' }] }]
const PATIENTLY = { timeout: PATIENCE_MS }

function start(name: string, address: string, seeds: string[], sharesDoors = false) {
  return nodes.create({ name, rules, sharesDoors, cluster: { listen: [address], seeds } })
}

async function consistencyOf(node: WeirNode) {
  await expect.poll(() => node.readiness().ready, PATIENTLY).toBe(true)
  const result = await node.check({ rule: 'demo', key: 'a', cost: 0 })
  return result.type === 'answer' ? result.consistency : result
}

test('nodes with seeds are exact only if no seed can hide another node', async () => {
  const addresses = (await freePorts(5)).map((port) => `127.0.0.1:${port}`)
  const [single = '', early = '', late = '', first = '', second = ''] = addresses
  const [ownSeed, waiting, ...workers] = await Promise.all([
    start('single', single, [single]),
    start('early', early, [early, late]),
    start('host-1', first, [late], true),
    start('host-2', second, [first, late], true),
  ])
  await expect.poll(() => consistencyOf(ownSeed), PATIENTLY).toBe('exact')
  const others = () => Promise.all([waiting, ...workers].map(consistencyOf))
  expect(await others()).toEqual(['partitioned', 'partitioned', 'partitioned'])
  const admin = await waiting.listenAdmin('127.0.0.1:0')
  const usage = async () => (await fetch(`${admin}/api/v1/usage?rule=demo&key=a`)).text()
  expect(await usage()).toContain('unreached seeds')
  await start('late', late, [])
  await expect.poll(others, PATIENTLY).toEqual(['exact', 'exact', 'exact'])
  expect(await usage()).toMatch(/^(?!.*unreached seeds).*"missing"/)
})

test('a node with `waitForSeeds` is ready only if no seed can hide another node', async () => {
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`)
  const [single = '', early = '', late = ''] = addresses
  const waitFor = (name: string, address: string, seeds: string[]) =>
    nodes.create({ name, rules, cluster: { listen: [address], seeds, waitForSeeds: true } })
  const [ownSeed, waiting] = await Promise.all([
    waitFor('single', single, [single]),
    waitFor('early', early, [early, late]),
  ])
  await expect.poll(() => ownSeed.readiness().ready, PATIENTLY).toBe(true)
  const check = () => waiting.check({ rule: 'demo', key: 'a', cost: 0 })
  await expect.poll(check, PATIENTLY).toMatchObject({ consistency: 'partitioned' })
  expect(waiting.readiness()).toEqual({ ready: false, state: 'joining' })
  await start('late', late, [])
  await expect.poll(() => waiting.readiness().ready, PATIENTLY).toBe(true)
})
