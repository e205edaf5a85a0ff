import { expect, test, vi } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { createClient } from '../../../src/sdk/client/index.ts'
import { PATIENCE_MS } from '../../support/patience.ts'

test('a misspelt field of a check causes one warning, and the check still works', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  const node = await createNode({ rules: [{ name: 'r', limits: [{ rate: '5/h' }] }] })
  const client = createClient({
    url: await node.listen('127.0.0.1:0'),
    onFailure: 'closed',
    deadlineMs: PATIENCE_MS,
  })
  const check = {
    rule: 'r',
    key: 'a',
    limit: [{ rate: '9/h' }],
    tenant: 'x',
    descriptors: undefined,
  }
  try {
    for (const remaining of [4, 3]) expect(node.check(check)).toMatchObject({ remaining })
    for (const remaining of [2, 1]) expect(await client.check(check)).toMatchObject({ remaining })
    expect(warn.mock.calls.map(([text]) => text)).toEqual([
      'node.check: the field "limit" has no effect: did you mean "limits"?',
      'client: the field "limit" has no effect: did you mean "limits"?',
    ])
  } finally {
    warn.mockRestore()
    await client.close()
    await node.close()
  }
})

test('an unknown decision to compare with causes one warning, and is not counted', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  const node = await createNode({ rules: [{ name: 'r', limits: [{ rate: '5/h' }] }] })
  try {
    for (const compare of ['Allowed', 429, 'allowed', undefined] as 'allowed'[]) {
      expect(node.check({ rule: 'r', key: 'a', compare })).toMatchObject({ allowed: true })
    }
    expect(warn.mock.calls.map(([text]) => text)).toEqual([
      'node.check: "compare" must be "allowed" or "denied". The present value has no effect.',
    ])
    const { body } = await node.admin.inject('/api/v1/comparison')
    expect(JSON.parse(body).rules).toMatchObject([{ checks: 1, bothAllow: 1 }])
  } finally {
    warn.mockRestore()
    await node.close()
  }
})
