import { expect, test, vi } from 'vitest'
import { StoredKeyLimits } from '../../../src/control/managed/key-limits.ts'
import { LIMIT_IDS } from '../../support/core/entries.ts'

test('a client that varies the notation of its key does not fill the memory', () => {
  const get = vi.fn(() => undefined)
  const keptMax = 3
  const keys = new StoredKeyLimits({ get }, LIMIT_IDS, () => undefined, keptMax).ofRule({
    name: 'api',
  })
  const accents = ['\u00e9\u00e9', '\u00e9e\u0301', 'e\u0301\u00e9', 'e\u0301e\u0301']
  for (const key of accents) keys.find(key)
  // All notations are the same key, which is read again after they were forgotten.
  expect(get).toHaveBeenCalledTimes(2)
})
