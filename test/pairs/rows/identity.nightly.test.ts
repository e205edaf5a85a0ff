import { setTimeout } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import {
  closeNodes,
  type RegionalNode,
  startNodes,
  weir,
} from '../../compose/regions/regional-nodes.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import { PATIENCE_MS } from '../../support/patience.ts'

const RULES = {
  tiers: { free: { limits: [{ rate: '5/day' }] }, pro: { limits: [{ rate: '20/day' }] } },
  rules: [{ name: 'api', tier: '{descriptor.plan}', tier_default: 'free', tiers_count: 'apart' }],
}
const KEYS = Array.from({ length: 200 }, (_, index) => `user-${index}`)
const KEY = ['--rule', 'api', '--key', 'user-0']
const SOON = { timeout: PATIENCE_MS }

interface Columns {
  readonly allowed: readonly boolean[]
  readonly limit: readonly number[]
  readonly remaining: readonly number[]
}

/** Three nodes, and customers of the tier `pro` who have used up their day. */
async function startUsedUp() {
  const nodes = await startNodes(RULES, [{}, {}, {}])
  onTestFinished(async () => void (await closeNodes(nodes)))
  const [{ url, admin }] = nodes as [RegionalNode]
  const check = async (cost: number) => {
    const body = { rule: 'api', keys: KEYS, cost, descriptors: { plan: 'pro' } }
    return (await fetchJson<{ answers: Columns }>(`${url}/v1/check`, body)).answers
  }
  /** Each different pair of a limit and the tokens that keys have left of it. */
  const states = async () => {
    const { limit, remaining } = await check(0)
    return [...new Set(limit.map((one, at) => `${remaining[at]} of ${one}`))].sort()
  }
  expect((await check(20)).allowed).not.toContain(false)
  const manage = (...words: string[]) => weir(...words, '--admin', admin)
  return { url, admin, check, states, manage }
}

test('a rollout that lowers a tier gives used-up keys nothing', async () => {
  const { states, manage } = await startUsedUp()
  await manage('rollout', 'start', '--tier', 'pro', '--limits', '10/day')
  expect(await states()).toEqual(['0 of 10', '0 of 20'])
})

test('a rollout that raises a tier gives each key the difference once', async () => {
  const { check, states, manage } = await startUsedUp()
  await manage('rollout', 'start', '--tier', 'pro', '--limits', '30/day')
  expect(await states()).toEqual(['0 of 20', '10 of 30'])
  const canaries = (await check(10)).allowed
  await manage('rollout', 'promote', '--tier', 'pro')
  const expected = canaries.map((isCanary) => (isCanary ? 0 : 10))
  await expect.poll(async () => (await check(0)).remaining, SOON).toEqual(expected)
})

test('a customer of a tier who gets limits of their own keeps what they have used', async () => {
  const { check, manage } = await startUsedUp()
  await manage('limits', 'set', ...KEY, '--limits', '30/day')
  await expect.poll(async () => (await check(0)).remaining[0], { timeout: 5_000 }).toBe(10)
})

test('explain, peek, the live page and reset find the tier of a refused customer', async () => {
  const { url, admin, check, manage } = await startUsedUp()
  const explained = await weir('explain', ...KEY, '--url', url)
  expect(explained).toMatch(/^=> DENY 0 of 20 left/m)
  expect(explained).toContain('tier pro')
  expect(await weir('peek', ...KEY, '--url', url)).toMatch(/^\W*0 of 20 left in tier pro/)
  const ofFree = [...KEY, '--descriptor', 'plan=free', '--url', url]
  expect(await weir('explain', ...ofFree)).toMatch(/^=> ALLOW 5 of 5 left/m)
  expect(await fetchJson(`${admin}/api/v1/debug?rule=api&key=user-0`)).toMatchObject({
    tier: 'pro',
  })

  await weir('check', ...ofFree)
  expect(await weir('explain', ...KEY, '--url', url)).toContain(
    'also counted in tier free: 4 of 5 left',
  )
  expect(await manage('reset', ...KEY)).toMatch(/^\W*20 of 20 left.*reset in tier pro, tier free$/s)
  expect((await check(0)).remaining.slice(0, 2)).toEqual([20, 0])
  expect(await weir('peek', ...ofFree)).toMatch(/^\W*5 of 5 left/)
})

test('a reset of a key that an operator has blocked says how to lift the block', async () => {
  const { check, manage } = await startUsedUp()
  await manage('limits', 'block', ...KEY)
  const printed = await manage('reset', ...KEY)
  expect(printed).toMatch(/lift the block with: weir limits rm --rule api --key user-0$/)
  await manage('limits', 'rm', ...KEY)
  expect((await check(0)).limit[0]).toBe(20)
})

test('a customer who had only limits of their own is neither refused nor charged again', async () => {
  const tiers = { ...RULES.tiers, bucket: { limits: [{ rate: '5/d' }] } }
  const nodes = await startNodes({ ...RULES, tiers }, [{}, {}, {}])
  onTestFinished(async () => void (await closeNodes(nodes)))
  const [{ url, admin }] = nodes as [RegionalNode]
  const manage = (...words: string[]) => weir(...words, ...KEY, '--admin', admin)
  const ask = (...words: string[]) => weir(...words, ...KEY, '--url', url)
  const peek = () => ask('peek', '--descriptor', 'plan=pro')
  await manage('limits', 'set', '--limits', '[{"rate":"200/day"}]')
  await ask('check', '--descriptor', 'plan=pro', '--cost', '15')
  await manage('limits', 'rm')
  await expect.poll(peek, SOON).toMatch(/^\W*5 of 20 left/)
  expect(await ask('explain')).toMatch(/is pro: 15 used of 20\/day.*=> UNKNOWN the tier/s)
  expect(await ask('peek')).toMatch(/^\W*5 of 20 left in tier pro; the tier is assumed/)
  expect(await manage('reset')).toContain('all its tokens again')
  expect(await peek()).toMatch(/^\W*20 of 20 left/)
  await manage('limits', 'set', '--limits', '[{"rate":"200/day"}]')
  await setTimeout(500)
  expect(await peek()).toMatch(/^\W*200 of 200 left/)
})

test('explain names a block and a debt, and a warning about a tier names its rule', async () => {
  const rules = [
    { ...RULES.rules[0], block: '10m' },
    { name: 'debt', limits: [{ rate: '100/h' }] },
    { ...RULES.rules[0], name: 'leased', leases: true },
  ]
  const nodes = await startNodes({ ...RULES, rules }, [{}])
  onTestFinished(async () => void (await closeNodes(nodes)))
  const [{ url, admin }] = nodes as [RegionalNode]
  for (const cost of ['5', '1']) await weir('check', ...KEY, '--cost', cost, '--url', url)
  const blocked = await weir('explain', ...KEY, '--descriptor', 'plan=pro', '--url', url)
  expect(blocked).toMatch(/blocked after a refusal for another (600|5\d\d)\.\d s, in all tiers/)
  expect(blocked).not.toContain('in debt')
  await fetchJson(`${url}/v1/penalty`, { rule: 'debt', key: 'a', cost: 150 })
  expect(await weir('explain', '--rule', 'debt', '--key', 'a', '--url', url)).toMatch(
    /in debt: the key owes tokens for another 1\d{3}\.\d s.*=> DENY over_limit by debt, retry in 1\d{3}\.\d s/s,
  )
  const limits = [{ rate: '5/s', algorithm: 'leaky-bucket' }]
  expect(await fetchJson(`${admin}/api/v1/rate-limits`, { tier: 'pro', limits })).toMatchObject({
    warnings: [expect.stringMatching(/^rule leased: leases: true has no effect/)],
  })
})
