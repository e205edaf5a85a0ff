import { describe, expect, test, vi } from 'vitest'
import { toWeirNode } from '../../src/compose/to-weir-node.ts'
import { createNode, type WeirNode, WeirRequestError } from '../../src/index.ts'
import { Checks } from '../../src/runtime/checks/checks.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { metricOf } from '../support/telemetry/metric-values.ts'

// What a node has beyond the methods of a client. See also client-contract.test.ts.

const nodes = nodesToClose()
const rules = {
  tiers: { free: { limits: [{ rate: '2/d' }] }, pro: { limits: [{ rate: '50/d' }] } },
  rules: [
    { name: 'api', limits: [{ rate: '3/d' }] },
    { name: 'shop', limits: [{ rate: '9/s' }], adapt: { down_to: '40%', when: { errors: '5%' } } },
    {
      name: 'plans',
      match: { path: '/v1/**' },
      key: '{header.x-user}',
      tier: '{descriptor.plan}',
      tier_default: 'free',
    },
  ],
} as const
const API = { rule: 'api', key: 'ann' }
const descriptors = { plan: 'pro' }

const start = async (): Promise<WeirNode> => (await nodes.create({ rules })).client

describe('checkRequest', () => {
  test('finds the rules of a request, with the headers of Node or of fetch', async () => {
    const node = await start()
    const request = { method: 'GET', path: '/v1/items?a=1', descriptors }
    const forms = [{ 'X-User': ['a', 'b'], cookie: undefined }, new Headers({ 'x-user': 'a, b' })]
    for (const [at, headers] of forms.entries()) {
      expect(await node.checkRequest({ ...request, headers, cost: 5 })).toMatchObject({
        remaining: 45 - 5 * at,
        headers: { 'ratelimit-policy': '"plans";q=50;w=86400' },
      })
    }
    expect(await node.checkRequest({ path: '/other' })).toMatchObject({ reason: 'no_rule' })
  })

  test.each([
    [{ descriptor: () => 'pro' }, 'use "descriptors"'],
    [{ header: () => 'ann' }, 'did you mean headers?'],
    [API, 'body /rule: unknown property'],
  ])('refuses a field that would have no effect: %#', async (request, text) => {
    await expect((await start()).checkRequest(request as never)).rejects.toThrow(text)
  })
})

test('reset and inspect find a key as a check does', async () => {
  const node = await start()
  const check = { rule: 'plans', key: 'k'.repeat(300), descriptors }
  await node.check({ ...check, cost: 20 })
  const inspect = () => node.inspect(check.rule, check.key, descriptors)
  expect(inspect()).toMatchObject({ tier: 'pro', limits: [{ level: 20 }] })
  expect(await node.reset(check)).toMatchObject({ limit: 50, remaining: 50 })
  expect(inspect()).toMatchObject({ limits: [{ level: 0 }] })
  expect(() => node.inspect('old', 1)).toThrow(WeirRequestError)
  expect(() => node.inspect('plans', 1, (() => 'pro') as never)).toThrow('use "descriptors"')
})

test('the options of the node give the deadline and the answer to a failure', async () => {
  const { runs, admin } = await nodes.create({ rules })
  const node = toWeirNode(runs, { onFailure: 'open', deadlineMs: 70 })
  using check = vi.spyOn(Checks.prototype, 'check')
  using _warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  expect(await node.check({ rule: 'old', key: 'a' })).toMatchObject({ reason: 'fallback_open' })
  expect(check).toHaveBeenCalledWith(expect.objectContaining({ timeoutMs: 70 }))
  const { body } = await admin.inject('/metrics')
  expect(metricOf(body, 'rate_limiter_client_failures_total')).toBe(1)
})

test('the option `headers` applies to the answers', async () => {
  const { client } = await nodes.create({ rules, headers: 'legacy' })
  expect(await client.check(API)).toMatchObject({ headers: { 'x-ratelimit-remaining': '2' } })
})

test('a check that the node decides itself needs no turn of the event loop', async () => {
  const node = await start()
  const answered = vi.fn()
  void node.check(API).then(answered)
  await undefined
  expect(answered).toHaveBeenCalled()
})

test('a program that changes an answer changes no other', async () => {
  const node = await start()
  const ask = () => node.check({ rule: 'shop', key: 'a', cost: 0 })
  await expect.poll(ask, { timeout: PATIENCE_MS }).toHaveProperty('adapt')
  Reflect.get(await ask(), 'adapt').percent = 1
  expect(await ask()).toMatchObject({ adapt: { percent: 100 } })
})

test('a node answers while it closes', async () => {
  const node = await start()
  const closing = node.close()
  expect(await node.check(API)).toMatchObject({ allowed: true })
  await closing
})

test('`await using` closes a node', async () => {
  let closed: WeirNode
  {
    await using node = await createNode({ rules, cluster: false })
    closed = node
  }
  await expect(closed.check(API)).rejects.toThrow('The node is closed')
})

test('an error of another copy of the package is a WeirRequestError, too', async () => {
  const url = new URL('../../src/sdk/client/request-error.ts?copy', import.meta.url)
  const copy: { WeirRequestError: typeof WeirRequestError } = await import(url.href)
  expect(copy.WeirRequestError).not.toBe(WeirRequestError)
  const error = new copy.WeirRequestError('invalid_key', 'wrong', 400)
  class Narrower extends WeirRequestError {}
  const values = [error, new Narrower('a', 'b', 400), new Error('other'), undefined]
  expect(values.map((one) => one instanceof WeirRequestError)).toEqual([true, true, false, false])
  expect(values.map((one) => one instanceof Narrower)).toEqual([false, true, false, false])
})
