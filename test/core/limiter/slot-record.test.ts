import { expect, test } from 'vitest'
import { SLOTS_RULE, SlotRecord } from '../../../src/core/limiter/modifiers/slot-record.ts'
import type { KeyStore } from '../../../src/core/limiter/store/key-store.ts'
import { NOW_MS, twoLimiters } from '../../support/core/limiters.ts'

const KEY = { hi: 1, lo: 2 }
const LAST_MS = NOW_MS + 50_000
const PACE = { intervalMs: 1_024, burst: 1 }

test('a node knows the last slot, although a delta has ended within its record', () => {
  const [owner, replica] = twoLimiters(SLOTS_RULE)
  new SlotRecord(owner.slots as KeyStore, KEY, NOW_MS).write(LAST_MS, PACE, LAST_MS)
  const sendKeys = (keysMax: number) => {
    for (const counts of owner.deltas.take(0, NOW_MS, keysMax))
      replica.merge(counts, owner.actors.self.node, NOW_MS)
    const { lastMs, pace } = new SlotRecord(replica.slots as KeyStore, KEY, NOW_MS)
    return { lastMs, pace }
  }
  expect(sendKeys(1)).toEqual({ lastMs: LAST_MS, pace: undefined })
  expect(sendKeys(3)).toEqual({ lastMs: LAST_MS, pace: PACE })
})
