import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import { bookOf } from '../../support/in-process/book-of.ts'
import { closeNodes, post, type RegionalNode, startNodes, weir } from './regional-nodes.ts'

const EACH = [{ rate: '3/d', per: 'region' }]
const BOTH = [{ rate: '5/d' }, ...EACH]
const RULES = {
  rules: [
    { name: 'each', limits: EACH },
    { name: 'both', limits: BOTH },
    { name: 'set-each', limits: EACH },
    { name: 'set-both', limits: BOTH },
    { name: 'paced', limits: [{ rate: '10/m', algorithm: 'leaky-bucket' }, ...EACH] },
  ],
  overrides: [
    { rule: 'each', key: 'small', limits: [{ rate: '2/d' }] },
    { rule: 'both', key: 'small', limits: [{ rate: '4/d' }] },
    { rule: 'both', key: 'free', limits: 'unlimited' },
  ],
}

let eu: RegionalNode
let us: RegionalNode

beforeAll(async () => {
  const nodes = await startNodes(RULES, [{ region: 'eu' }, { region: 'us' }])
  ;[eu, us] = nodes as [RegionalNode, RegionalNode]
})
afterAll(() => closeNodes([eu, us]))

async function ask(address: string, rule: string, key: string, cost?: number): Promise<Answer> {
  return (await (await post(address, { rule, key, cost })).json()) as Answer
}

/** How many of eight checks each node admits, one node after the other. */
async function admitted(rule: string, key: string, nodes = [eu, us]): Promise<number[]> {
  const counts: number[] = []
  for (const { url } of nodes) {
    let count = 0
    for (let turn = 0; turn < 8; turn++) {
      if ((await ask(`${url}/v1/check`, rule, key)).allowed) count++
    }
    counts.push(count)
  }
  return counts
}

function inUseInRegion({ node }: RegionalNode, key: string): number | undefined {
  const inspection = node.inspect('both', key)
  return 'type' in inspection ? undefined : inspection.inRegion?.limits[0]?.level
}

test('each region admits a limit per region by itself', async () => {
  expect(await admitted('each', 'a')).toEqual([3, 3])
  const answer = await ask(`${us.url}/v1/check`, 'each', 'b')
  expect(answer).toMatchObject({ decidedBy: 'region', owner: 'n2', consistency: 'exact' })
})

test('a refusal by either kind of limit takes nothing from the other', async () => {
  expect(await admitted('both', 'a')).toEqual([3, 2])
  expect([inUseInRegion(eu, 'a'), inUseInRegion(us, 'a')]).toEqual([3, 2])
})

test('an answer names the owner for which it has waited', async () => {
  const answers = [
    await ask(`${eu.url}/v1/check`, 'both', 'b'),
    await ask(`${us.url}/v1/check`, 'both', 'b'),
  ]
  const ofRegion = { limit: 3, remaining: 2, decidedBy: 'owner', owner: answers[0]?.owner }
  expect(answers).toMatchObject([ofRegion, ofRegion])
})

test('an answer keeps the delay of a leaky bucket', async () => {
  await ask(`${eu.url}/v1/check`, 'paced', 'a')
  const { limit, delayMs } = await ask(`${eu.url}/v1/check`, 'paced', 'a')
  expect(limit).toBe(3)
  expect(delayMs).toBeGreaterThan(1_000)
})

test('headers name the policy with fewer tokens', async () => {
  const headerAt = async ({ url }: RegionalNode, rule: string) => {
    return (await post(`${url}/v1/check`, { rule, key: 'c', cost: 2 })).headers.get('ratelimit')
  }
  expect(await headerAt(eu, 'each')).toMatch(/^"each";r=1;/)
  expect(await headerAt(eu, 'both')).toMatch(/^"both\/region";r=1;/)
  expect(await headerAt(us, 'both')).toMatch(/^"both";r=1;/)
})

test.each(['each', 'both'])(
  'rule %s: a refund changes only the region that receives it',
  async (rule) => {
    await admitted(rule, 'refund')
    await ask(`${eu.url}/v1/refund`, rule, 'refund', 1)
    expect(await admitted(rule, 'refund', [eu])).toEqual([1])
    if (rule === 'each') expect(await admitted(rule, 'refund', [us])).toEqual([0])
    else expect(inUseInRegion(us, 'refund')).toBe(2)
  },
)

test.each(['each', 'both'])(
  'rule %s: the reset of an operator reaches all regions',
  async (rule) => {
    await admitted(rule, 'reset', [eu])
    const printed = await weir('reset', '--rule', rule, '--key', 'reset', '--admin', us.admin)
    expect(printed).toMatch(/^\W*3 of 3 left/)
    expect(printed).not.toContain('not confirmed')
    expect(await admitted(rule, 'reset', [eu])).toEqual([3])
  },
)

test.each([
  ['another region', 1],
  ['its region', 2],
])('a settlement after a reset in %s returns what the reset has left', async (place, inUse) => {
  const request = { rule: 'both', key: place }
  const { id } = (await us.node.reserve({ ...request, cost: 3 })) as { id: string }
  await (place === 'its region' ? us : eu).node.adjust('reset', request)
  await us.node.check({ ...request, cost: 2 })
  await us.node.settle(id, 1)
  expect(inUseInRegion(us, place)).toBe(inUse)
})

test('overrides are per region, or have the limits per region besides', async () => {
  expect(await admitted('each', 'small')).toEqual([2, 2])
  expect(await admitted('both', 'small')).toEqual([3, 1])
  expect(await admitted('both', 'free')).toEqual([8, 8])
})

test('limits that are set for a rule keep its limits per region', async () => {
  const set = (rule: string, limits: string) =>
    weir('limits', 'set', '--admin', eu.admin, '--rule', rule, '--limits', limits)
  const { version } = bookOf(eu.node)
  await set('set-each', '2/d')
  await set('set-both', '4/d')
  expect(bookOf(eu.node).version).not.toBe(version)
  await expect.poll(() => bookOf(us.node).version).toBe(bookOf(eu.node).version)
  expect(await admitted('set-each', 'a')).toEqual([2, 2])
  expect(await admitted('set-both', 'a')).toEqual([3, 1])
  const list = await weir('limits', 'list', '--all', '--admin', us.admin)
  expect(list).toMatch(/^each +\* +3\/d per region /m)
  expect(list).toMatch(/^both +\* +5\/d; 3\/d per region /m)
  expect(list).toMatch(/^both +free +unlimited +-/m)
  expect(list).toMatch(/^set-each +\* +2\/d per region /m)
  expect(list).toMatch(/^set-both +\* +4\/d; 3\/d per region /m)
})

test('a cost above the burst of the region is rejected, and takes nothing', async () => {
  for (const keys of [{ key: 'd' }, { keys: ['d', 'e'] }]) {
    const response = await post(`${eu.url}/v1/check`, { rule: 'both', cost: 4, ...keys })
    expect(await response.json()).toMatchObject({
      code: 'invalid_cost',
      detail: expect.stringContaining('"both"'),
    })
  }
  expect(await admitted('both', 'd')).toEqual([3, 2])
})
