import { expect, test } from 'vitest'
import { RefusalHistory } from '../../../../src/insight/keys/refusals/refusal-history.ts'

const REFUSAL = {
  node: 'n2',
  rule: 'login',
  key_hash: 'h',
  owner: 'n1',
  reason: 'over_limit' as const,
  limit: 5,
  retryAfterMs: 700,
}

test('refusals of a key belong together until there is none for five minutes', () => {
  const history = new RefusalHistory(0)
  const sinceAfter = (time: string) => {
    history.add({ ...REFUSAL, time: `2026-12-23T${time}.000Z` })
    return history.lastOf('login', 'h')?.since?.slice(11, 19)
  }
  expect(sinceAfter('03:00:00')).toBe('03:00:00')
  expect(sinceAfter('03:04:00')).toBe('03:00:00')
  expect(sinceAfter('03:09:00')).toBe('03:00:00')
  expect(sinceAfter('03:14:01')).toBe('03:14:01')
})
