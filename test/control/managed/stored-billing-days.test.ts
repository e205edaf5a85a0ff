import { expect, test } from 'vitest'
import { entryAt } from '../../../src/control/managed/later-limits.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { type KeyEntry, targetOf } from '../../../src/control/managed/limit-entry.ts'
import {
  storedJson,
  withValidBillingDays,
} from '../../../src/control/managed/stored-billing-days.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { parseBillingDay } from '../../../src/rules/values/billing-day.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { memoryLimits } from '../../support/limits/memory-limits.ts'

const limits = [{ rate: '5/month' }]
const ENTRY = { rule: 'api', key: 'acme-*', limits, expires: '2026-04-01T00:00:00Z' }
const read = (entry: object) => withValidBillingDays(entry) as KeyEntry

test.for(['202601170930', ' 202601170930 '])('"%s" keeps the time that it has meant', (day) => {
  const { billing_day: time = '' } = read({ ...ENTRY, billing_day: day })
  expect(time).toBe('1976-06-02T22:06:10.930Z')
  expect(parseBillingDay(time)).toBe(202_601_170_000)
})

test.for(['2026-01-17', '1769851800', '1769851800000', '999999999000', '{descriptor.since}'])(
  '%s stays as it is',
  (day) => {
    const entry = { ...ENTRY, billing_day: day }
    expect(read(entry)).toBe(entry)
  },
)

test('the JSON for the hash is the stored one, also when later limits apply', () => {
  const afterwards = [
    { limits, expires: '2026-05-01T00:00:00Z', billing_day: '202601170931' },
    { limits, billing_day: '2026-01-17' },
  ]
  const stored = { ...ENTRY, billing_day: '202601170930', afterwards }
  expect(JSON.stringify(read(stored))).not.toContain('2026011709')
  for (const month of [2, 3, 4]) {
    const nowMs = Date.UTC(2026, month, 15)
    expect(storedJson(entryAt(read(stored), nowMs))).toBe(JSON.stringify(entryAt(stored, nowMs)))
  }
})

const JOINED = { limits, billing_day: '202601170930' }

// The versions are those that release 0.8.0 has with these entries.
test.for([
  [{ rule: 'api', key: 'team-1', ...JOINED }, 'api', 'fbd29a67b7116d48'],
  [{ rule: 'api', key: 'team-*', ...JOINED }, 'api', 'ccc7078d7d8a6463'],
  [{ name: 'fixed', ...JOINED }, 'fixed', '671815efc6c86555'],
] as const)(
  '%j is refused as new input, and applies if stored',
  async ([written, rule, version]) => {
    const entry = { ...written, limits }
    const api = { name: 'api', limits: [{ rate: '100/month' }], billing_day: '{descriptor.since}' }
    const node = new MemoryNode(parseRulesValue([api]))
    node.nowMs = Date.UTC(2026, 2, 5)
    const managed = memoryLimits(node)
    const editor = new LimitEditor(managed)
    const about = { author: 'ops', reason: '' }
    const errors = [{ code: 'billing_day_misread', path: ['billing_day'] }]
    expect(await editor.set(entry, about)).toMatchObject({ errors })

    const id = managed.idOf(targetOf(entry))
    await managed.store.write([{ id, value: JSON.stringify(entry) }], about)
    await managed.settled()
    const renews = '2026-04-02T22:06:10.000Z'
    const check = () => node.check({ rule, key: 'team-1', usage: true })
    expect(check()).toMatchObject({ limit: 5, usage: [{ used: 1, renews }] })
    expect([managed.book.version, managed.problems]).toEqual([version, []])

    await editor.remove(id, about)
    expect(await editor.undo(id, about)).toMatchObject({ type: 'edited' })
    expect(check()).toMatchObject({ limit: 5, usage: [{ renews }] })
  },
)
