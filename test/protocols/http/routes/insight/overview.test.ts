import { expect, test } from 'vitest'
import type { NodeId } from '../../../../../crdt/node-id.ts'
import type { OverviewAnswer } from '../../../../../src/protocols/http/routes/insight/overview.ts'
import { buildServers, postCheck } from '../../../../support/http/http-servers.ts'

async function overviewOf({ admin }: ReturnType<typeof buildServers>, query = '') {
  const reply = await admin.inject(`/api/v1/overview${query}`)
  expect(reply.statusCode).toBe(200)
  return reply.json() as OverviewAnswer
}

test('the overview has the members, their share of the ring, and the rules', async () => {
  const servers = buildServers()
  servers.node.addDeadMember()
  const { node, members, ring, rules, readOnly } = await overviewOf(servers)
  expect(members.map(({ name, state, share }) => [name, state, Math.round(share * 1e6)])).toEqual([
    ['n1', 'active', 1_000_000],
    ['n2', 'dead', 0],
  ])
  expect(members[1]?.report).toBeNull()
  expect(ring).toEqual(Array.from({ length: 360 }, () => 0))
  expect({ node, rules, readOnly }).toEqual({
    node: 'n1',
    rules: ['per-user', 'login'],
    readOnly: false,
  })
})

test('the overview has the answers of the last seconds', async () => {
  const servers = buildServers()
  const { recentAnswers } = servers.metrics.checks
  recentAnswers.tick(20_000)
  for (let count = 0; count < 5; count++) {
    await postCheck(servers.data, { rule: 'per-user', key: '42' })
  }
  servers.metrics.checks.catchUp()
  recentAnswers.tick(21_000)
  const { members } = await overviewOf(servers, '?seconds=2')
  expect(members[0]?.report?.recent).toMatchObject({
    lastSecond: 20,
    answers: [0, 5],
    refused: [0, 2],
    degraded: [0, 0],
  })
})

test.each(['0', '-1', 'all', '1000', '1.5'])('%s seconds are refused', async (seconds) => {
  const reply = await buildServers().admin.inject(`/api/v1/overview?seconds=${seconds}`)
  expect(reply.json()).toMatchObject({ status: 400, code: 'invalid_request' })
})

test('a failed member is a problem until it is forgotten, also if the membership has dropped it', async () => {
  const servers = buildServers()
  const dropped = { type: 'member', id: 'id-9' as NodeId, name: 'n9', state: 'dead' } as const
  servers.node.timeline.onClusterEvent(dropped, 0)
  const memberProblem = async () => {
    const { members, problems } = await overviewOf(servers)
    const states = members.map(({ name, state }) => `${name} ${state}`)
    return [states, problems.find(({ check }) => check === 'members')?.detail]
  }
  const since = 'n9 has been missing since 1970-01-01T00:00Z'
  expect(await memberProblem()).toEqual([['n1 active', 'n9 dead'], since])
  const payload = { node: 'n9' }
  const url = '/api/v1/cluster/forget'
  const forgotten = await servers.admin.inject({ method: 'POST', url, payload })
  expect(forgotten.json()).toEqual({ node: 'n9', id: 'id-9' })
  expect(await memberProblem()).toEqual([['n1 active'], undefined])
  expect((await servers.admin.inject({ method: 'POST', url, payload })).statusCode).toBe(404)
})

test('requests that were refused with 503 are a problem', async () => {
  const servers = buildServers()
  servers.metrics.rejectedRequests.countOverload('normal', false)
  const { problems } = await overviewOf(servers)
  expect(problems.find(({ check }) => check === 'overload')).toMatchObject({ result: 'fail' })
})
