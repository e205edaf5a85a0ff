import { expect, test } from 'vitest'
import { BearerTokens, parseTokens } from '../../../../src/base/options/bearer-token.ts'
import { buildDataServer } from '../../../../src/protocols/http/data-server.ts'
import { buildServers, postCheck } from '../../../support/http/http-servers.ts'

const TOKEN = 'a'.repeat(32)
const READER = 'b'.repeat(32)
const WRONG = 'c'.repeat(32)
const CHECK = { rule: 'per-user', key: 'a' }
const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

function startServer() {
  const { dependencies } = buildServers()
  const tokens = new BearerTokens(parseTokens(`${TOKEN}\n${READER} read-only`, 'tokens'))
  return buildDataServer(dependencies, {
    tokens: { current: () => tokens, onChange: () => undefined },
  })
}

test('every route under /v1 needs a token, and no other route does', async () => {
  const data = startServer()
  const { known } = (await data.inject('/unknown')).json() as { known: string[] }
  expect(known).toEqual(expect.arrayContaining(['POST /v1/check', 'GET, HEAD /metrics']))
  for (const route of known) {
    const url = route.slice(route.indexOf('/'))
    const reply = await data.inject({ method: route.startsWith('GET') ? 'GET' : 'POST', url })
    expect([url, reply.statusCode === 401]).toEqual([url, url.startsWith('/v1/')])
  }
})

test('a check counts only with a token that may change counts, in either header', async () => {
  const data = startServer()
  const answerTo = async (headers: object) => (await postCheck(data, CHECK, headers)).json()
  expect(await answerTo({})).toMatchObject({ status: 401, code: 'unauthorized' })
  expect(await answerTo(bearer(WRONG))).toMatchObject({ status: 401, code: 'unauthorized' })
  expect(await answerTo({ 'weir-token': WRONG })).toMatchObject({ status: 401 })
  expect(await answerTo(bearer(READER))).toMatchObject({ status: 403, code: 'read_only_token' })
  expect(await answerTo(bearer(TOKEN))).toMatchObject({ remaining: 2 })
  expect(await answerTo({ ...bearer(WRONG), 'weir-token': TOKEN })).toMatchObject({ remaining: 1 })
  expect((await data.inject('/metrics')).body).toContain('unauthorized_total{reason="wrong"} 2')
})

test.each([
  ['/v1/forward-auth', 204],
  ['/v1/ext-authz/a', 200],
  ['/v1/ext-authz/%ff', 200],
])('a proxy sends its token to %s beside the Authorization of its client', async (url, status) => {
  const data = startServer()
  expect((await data.inject({ url, headers: bearer(TOKEN) })).json()).toMatchObject({
    status: 401,
    detail: expect.stringContaining('Weir-Token'),
  })
  const headers = { ...bearer(WRONG), 'weir-token': TOKEN }
  expect((await data.inject({ url, headers })).statusCode).toBe(status)
})
