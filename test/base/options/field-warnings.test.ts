import { expect, test, vi } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { createClient } from '../../../src/sdk/client/index.ts'
import { PATIENCE_MS } from '../../support/patience.ts'

test('a misspelt or misplaced field of a check causes one warning, and the check still works', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  const node = await createNode({ rules: [{ name: 'r', limits: [{ rate: '5/h' }] }] })
  const client = createClient({
    url: await node.listen('127.0.0.1:0'),
    onFailure: 'closed',
    deadlineMs: PATIENCE_MS,
  })
  const check = {
    rule: 'r' as const,
    key: 'a',
    limit: [{ rate: '9/h' }],
    tenant: 'x',
    timeoutMs: 50,
    descriptors: undefined,
  }
  try {
    for (const remaining of [4, 3]) expect(await node.check(check)).toMatchObject({ remaining })
    for (const remaining of [2, 1]) expect(await client.check(check)).toMatchObject({ remaining })
    expect(warn.mock.calls.map(([text]) => text)).toEqual([
      'node: the field "limit" has no effect: did you mean "limits"?',
      'node: the field "timeoutMs" has no effect: set the option "deadlineMs"',
      'client: the field "limit" has no effect: did you mean "limits"?',
      'client: the field "timeoutMs" has no effect: set the option "deadlineMs"',
    ])
  } finally {
    warn.mockRestore()
    await client.close()
    await node.close()
  }
})
