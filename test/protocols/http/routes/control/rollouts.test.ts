import { expect, test } from 'vitest'
import { buildServers, postCheck } from '../../../../support/http/http-servers.ts'

const PATH = '/api/v1/rollouts'
const CHANGE = { rule: 'per-user', limits: [{ rate: '9/m' }], reason: 'new plan' }
/** A rollout selects one key of ten at random, and certainly one of so many. */
const KEYS = 250

function world() {
  const servers = buildServers({ rules: [{ name: 'per-user', limits: [{ rate: '5/m' }] }] })
  const send = async (method: 'GET' | 'POST', path = '', payload?: object) => {
    const url = `${PATH}${path}`
    const response = await servers.admin.inject({ method, url, ...(payload && { payload }) })
    return { status: response.statusCode, body: response.json() }
  }
  return { ...servers, send }
}

test('a rollout over HTTP is started, shown and promoted', async () => {
  const { data, send } = world()
  const dryRun = await send('POST', '?dry_run=true', CHANGE)
  expect(dryRun).toEqual({
    status: 200,
    body: { changes: ['rule per-user: limits 5/m burst 5 -> 9/m burst 9'] },
  })
  expect((await send('GET')).body).toEqual({ rollouts: [] })

  const { status, body } = await send('POST', '?author=ana', { ...CHANGE, observe: '10s' })
  const { id } = body.rollout
  expect([status, body.rollout]).toMatchObject([201, { ...CHANGE, author: 'ana', share: 0.1 }])
  await postCheck(data, { rule: 'per-user', key: 'acme' })
  const { canaries, others } = (await send('GET', `/${id}`)).body
  expect(canaries.checks + others.checks).toBe(1)

  expect(await send('POST', `/${id}/promote?author=bob&reason=fine`)).toMatchObject({
    status: 200,
    body: { rollout: { state: 'promoted', why: 'by bob: fine' }, replicated: true },
  })
  const check = await postCheck(data, { rule: 'per-user', key: 'another' })
  expect(check.json()).toMatchObject({ limit: 9 })
})

test('a rollout over HTTP that is not possible is refused', async () => {
  const { send } = world()
  const invalid = await send('POST', '', { rule: 'per-user', limits: [{ rate: 'x' }], observe: 5 })
  expect(invalid).toMatchObject({
    status: 400,
    body: {
      code: 'invalid_limits',
      errors: [{ pointer: '/observe' }, { pointer: '/limits/0/rate' }],
    },
  })
  expect(await send('GET', '/unknown')).toMatchObject({
    status: 404,
    body: { code: 'rollout_not_found' },
  })
  const { id } = (await send('POST', '', CHANGE)).body.rollout
  expect(await send('POST', '', CHANGE)).toMatchObject({
    status: 409,
    body: { code: 'rollout_running' },
  })
  await send('POST', `/${id}/abort`)
  expect(await send('POST', `/${id}/abort`)).toMatchObject({
    status: 409,
    body: { code: 'rollout_ended' },
  })
})

test('rollouts are no limits, and explanations and metrics show them', async () => {
  const { admin, data, send, metrics } = world()
  const { id } = (await send('POST', '', CHANGE)).body.rollout
  const limits = (await admin.inject('/api/v1/rate-limits')).json()
  expect(limits).toMatchObject({ limits: [], total: 0 })
  expect((await admin.inject('/api/v1/rate-limits/history')).json()).toMatchObject({ changes: [] })

  const explained = await Promise.all(
    Array.from({ length: KEYS }, async (_, index) => {
      const answer = await postCheck(data, { rule: 'per-user', key: `k${index}`, explain: true })
      const { limit, explain } = answer.json()
      return [limit, explain.rules[0].rollout, explain.rules[0].change?.reason]
    }),
  )
  expect(explained).toContainEqual([9, { id, canary: true }, 'new plan'])
  expect(explained).toContainEqual([5, { id, canary: false }, undefined])
  const text = await metrics.exposition()
  expect(text).toContain('rate_limiter_rollout_info{of="rule per-user",state="running"} 1')
  const canaries = explained.filter(([limit]) => limit === 9).length
  for (const [group, checks] of Object.entries({ canaries, others: KEYS - canaries })) {
    expect(text).toContain(
      `rate_limiter_rollout_checks{of="rule per-user",group="${group}"} ${checks}\n`,
    )
  }
  expect(text).toContain(
    'rate_limiter_rollout_share{of="rule per-user",group="canaries",result="refused"} 0',
  )
})
