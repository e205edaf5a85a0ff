import { expect, test } from 'vitest'
import { openRawStream } from '../../../../support/http/check-streams.ts'
import { buildServers, postJson } from '../../../../support/http/http-servers.ts'
import { startServers } from '../../../../support/http/test-servers.ts'

const permits = [{ algorithm: 'concurrency', count: 2, expires: '1m' }]
const rules = [
  { name: 'jobs', limits: permits },
  { name: 'trial', limits: permits, mode: 'shadow' },
  { name: 'daily', limits: [{ rate: '1/d' }], limits_from_request: true },
]
const JOB = { rule: 'jobs', key: 'a' }
const TRIAL = { rule: 'trial', key: 'a' }
const DAILY = { rule: 'daily', key: 'a' }

type Answer = { readonly permit?: boolean; readonly steps?: Answer[] }
const permitOf = ({ permit }: Answer) => permit
const withSteps = (answer: Answer) => [answer, ...(answer.steps ?? [])].map(permitOf)

function startServer() {
  const { data } = buildServers({ rules })
  return async (body: object, path = '/v1/check') => (await postJson(data, path, body)).json()
}

test('only an answer that has taken a permit has the field', async () => {
  const post = startServer()
  expect(await post({ ...JOB, cost: 0 })).not.toHaveProperty('permit')
  expect(await post(JOB)).toMatchObject({ permit: true })
  expect(await post(JOB, '/v1/reserve')).toMatchObject({ permit: true })
  expect(await post(JOB)).not.toHaveProperty('permit')
  expect(await post(JOB, '/v1/refund')).not.toHaveProperty('permit')
  expect(await post(DAILY)).not.toHaveProperty('permit')
  expect(await post({ ...DAILY, key: 'b', limits: permits })).toMatchObject({ permit: true })
})

test('a batch and many keys say it for each check', async () => {
  const post = startServer()
  const { answers } = await post({ checks: [{ ...JOB, cost: 0 }, JOB, DAILY] })
  expect(answers.map(permitOf)).toEqual([undefined, true, undefined])
  expect((await post({ rule: 'jobs', keys: ['a', 'a'] })).answers.permit).toEqual([true, false])
  expect((await post({ rule: 'daily', keys: ['b'] })).answers).not.toHaveProperty('permit')
})

test('a step has it unless another step refuses, and the check has it if any step does', async () => {
  const post = startServer()
  expect(withSteps(await post({ all: [DAILY, JOB] }))).toEqual([true, undefined, true])
  expect(withSteps(await post({ all: [DAILY, JOB] }))).toEqual([undefined, undefined, undefined])
})

test('a rule in shadow mode has it while it takes permits', async () => {
  const post = startServer()
  expect(withSteps(await post({ all: [DAILY, TRIAL] }))).toEqual([true, undefined, true])
  expect([await post(TRIAL), await post(TRIAL)].map(permitOf)).toEqual([true, undefined])
})

test('on a stream, an answer with a permit does not repeat one without', async () => {
  const stream = await openRawStream((await startServers({ rules })).url)
  expect(await stream.ask([1, 500, { ...JOB, cost: 0 }], [2, 500, JOB])).toEqual([
    [1, expect.not.objectContaining({ permit: true }), 0],
    [2, expect.objectContaining({ permit: true }), 1],
  ])
})
