import { describe, expect, test, vi } from 'vitest'
import { buildServers, postCheck, postJson } from '../../../../support/http/http-servers.ts'

const RULE = 'per-user'

describe('the header Weir-Timeout-Ms', () => {
  test.each([
    ['one check', { rule: RULE, key: 'a' }],
    ['a check with descriptors', { rule: RULE, key: 'a', descriptors: { plan: 'free' } }],
    ['a batch', { checks: [{ rule: RULE, key: 'a' }] }],
    ['many keys', { rule: RULE, keys: ['a', 'b'] }],
  ])('reaches the node with %s', async (_form, body) => {
    const { data, node } = buildServers()
    const check = vi.spyOn(node.driver, 'check')
    expect((await postCheck(data, body, { 'Weir-Timeout-Ms': '20' })).statusCode).toBe(200)
    expect(check).toHaveBeenCalledWith(expect.objectContaining({ timeoutMs: 20 }))
  })

  test('reaches the node with a reservation', async () => {
    const { data, node } = buildServers()
    const reserve = vi.spyOn(node.checks, 'reserve')
    const headers = { 'Weir-Timeout-Ms': '20' }
    const reply = await postJson(data, '/v1/reserve', { rule: RULE, key: 'a' }, headers)
    expect(reply.statusCode).toBe(200)
    expect(reserve).toHaveBeenCalledWith(expect.objectContaining({ timeoutMs: 20 }), undefined)
  })

  test.each([
    ['500', 500],
    // A proxy may pass on the header of a client, who must not make the node skip the owner.
    ['1', 250],
    ['20ms', undefined],
    ['1000000', undefined],
  ])('of %s at the gate reaches the node as %s', async (timeout, timeoutMs) => {
    const { data, node } = buildServers()
    const check = vi.spyOn(node.driver, 'check')
    const headers = { 'Weir-Timeout-Ms': timeout }
    const reply = await data.inject({ url: `/v1/gate?rule=${RULE}&key=a`, headers })
    expect(reply.statusCode).toBe(204)
    expect(check.mock.calls.map(([request]) => request.timeoutMs)).toEqual([timeoutMs])
  })

  test.each(['0', '-1', '1.5', '20ms', '1000000'])('cannot be %s', async (timeout) => {
    const { data } = buildServers()
    const reply = await postCheck(data, { rule: RULE, key: 'a' }, { 'Weir-Timeout-Ms': timeout })
    expect(reply.json()).toMatchObject({
      status: 400,
      code: 'invalid_request',
      detail:
        'header /weir-timeout-ms: has the wrong format. Expected: how long the client waits for the answer: a whole number of milliseconds from 1 to 999999',
    })
  })
})
