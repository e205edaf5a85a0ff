import { expect, test } from 'vitest'
import { buildDataServer } from '../../../../../src/protocols/http/data-server.ts'
import { DisklessCluster } from '../../../../support/backups/diskless-cluster.ts'
import { API, KEYS, QUOTA, quotaRules } from '../../../../support/backups/quotas.ts'
import { buildServers, postJson } from '../../../../support/http/http-servers.ts'

const TIMEOUT_MS = 500
const headers = { 'Weir-Timeout-Ms': `${TIMEOUT_MS}` }

/** The server of n1, and a key of n2. */
async function start(rule: object = {}) {
  const rules = quotaRules(rule)
  const cluster = await DisklessCluster.start(3, { rules, forwardTimeoutMs: 1_000 })
  const { checks } = cluster.first
  const data = buildDataServer({ ...buildServers({ rules }).dependencies, checks }, {})
  await cluster.until(data.ready())
  const states = await cluster.until(checks.checkAll(KEYS.map((key) => ({ ...API, key, cost: 0 }))))
  const key = KEYS[states.findIndex((one) => one.type === 'answer' && one.owner === 'n2')] as string

  /** Sends a request while n2 hangs, and expects the answer in time. */
  async function ask(url: string, body: object = {}) {
    await cluster.pause(2_000)
    cluster.silent.add('n2')
    const startMs = Date.now()
    const reply = await cluster.until(postJson(data, url, body, headers))
    expect(Date.now() - startMs).toBeGreaterThan(100)
    expect(Date.now() - startMs).toBeLessThan(TIMEOUT_MS)
    cluster.silent.clear()
    return reply
  }
  return { cluster, checks, key, ask }
}

test('the gate admits in time while the owner hangs', async () => {
  const { key, ask } = await start()
  expect((await ask(`/v1/gate?rule=api&key=${key}`)).statusCode).toBe(204)
})

test.each([{}, { block: '1m' }, { drain_on_deny: true }])(
  'the gate refuses in time while the owner hangs, with %o',
  async (rule) => {
    const { cluster, key, ask } = await start(rule)
    await cluster.use([key], QUOTA - 1, API)
    expect((await ask(`/v1/gate?rule=api&key=${key}&cost=2`)).statusCode).toBe(429)
  },
)

test('the usage is read in time while the owner hangs', async () => {
  const { cluster, key, ask } = await start()
  await cluster.use([key], 7, API)
  const reply = await ask('/v1/usage', { ...API, keys: [key] })
  expect(reply.json().keys).toMatchObject([{ consistency: 'degraded', usage: [{ used: 7 }] }])
})

test('tokens are reserved in time while the owner hangs, and return despite an earlier reset', async () => {
  const { cluster, checks, key, ask } = await start()
  await cluster.until(checks.adjust('reset', { ...API, key }))
  const { reservation } = (await ask('/v1/reserve', { ...API, key, cost: 10 })).json()
  await cluster.pause(5_000)
  await cluster.until(checks.settle(reservation, 3))
  expect(await cluster.remaining([key], API)).toEqual([QUOTA - 3])
})
