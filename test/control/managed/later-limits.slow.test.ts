import { describe, expect, test } from 'vitest'
import { importLimits } from '../../../src/control/managed/imports/limit-import.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { exportLimits } from '../../../src/control/managed/views/limit-export.ts'
import { DisklessCluster } from '../../support/backups/diskless-cluster.ts'
import { API, quotaRules } from '../../support/backups/quotas.ts'
import { fileOf, resultsOf } from '../../support/limits/limit-imports.ts'

const ANN = { author: 'ann' }
const MINUTE_MS = 60_000

/** The rule has 20 a month. The customer has 50 of their own, and has used 30. */
async function customer(key = 'acme', settings = {}) {
  const rules = quotaRules({ limits: [{ rate: '20/month' }], billing_day: '{descriptor.since}' })
  const cluster = await DisklessCluster.start(1, { rules, ...settings })
  const set = (rate: string, minutes?: number, more = {}) => {
    const expiry = minutes && { expires: new Date(Date.now() + minutes * MINUTE_MS).toISOString() }
    return cluster.setLimits({ ...API, key, limits: [{ rate }], ...(expiry || {}), ...more })
  }
  const id = await set('50/month', undefined, { billing_day: '2026-01-17' })
  await cluster.use(['acme'], 30, API)
  const leftAfter = async (minutes: number) => {
    await cluster.pause(minutes * MINUTE_MS + 100)
    return (await cluster.remaining(['acme'], API))[0]
  }
  return { cluster, set, id, leftAfter, editor: new LimitEditor(cluster.first.control.limits) }
}

describe.each([
  ['a key', 'acme', {}],
  ['a hashed key', 'acme', { limitKeys: 'hash' }],
  ['a pattern', 'ac*', {}],
])('the own limits of %s', (_, key, settings) => {
  test.each([
    ['80/month', 50],
    ['0/s', 0],
  ])('return after %s, also from a backup', async (rate, left) => {
    const { cluster, set, leftAfter } = await customer(key, settings)
    await set(rate, 2)
    const backup = await cluster.backup()
    await cluster.startAnew(1)
    await cluster.restore(backup)
    expect([await leftAfter(0), await leftAfter(1)]).toEqual([left, 20])
  })

  test('return after a block within higher limits, and keep their billing day', async () => {
    const { set, id, leftAfter, editor } = await customer(key, settings)
    await set('80/month', 2)
    expect(editor.get(id)?.billing_day).toBe('2026-01-17')
    await set('0/s', 1)
    expect([await leftAfter(0), await leftAfter(1), await leftAfter(1)]).toEqual([0, 50, 20])
    expect(editor.get(id)?.limits).toEqual([{ rate: '50/month' }])
    expect(editor.get(id)).not.toHaveProperty('problem')
  })
})

test('a block can be shortened', async () => {
  const { set, leftAfter } = await customer()
  await set('0/s', 60)
  await set('0/s', 1)
  expect(await leftAfter(1)).toBe(20)
})

test('undone limits do not return', async () => {
  const { cluster, set, id, leftAfter, editor } = await customer()
  await set('80/month', 1, { afterwards: [] })
  await set('900/month')
  await cluster.until(editor.undo(id, ANN))
  expect([await leftAfter(0), await leftAfter(1)]).toEqual([50, 0])
})

test.each(['csv', 'ndjson'] as const)('an export in %s has the later limits', async (format) => {
  const { cluster, set, id, leftAfter, editor } = await customer()
  const { limits } = cluster.first.control
  await set('0/s', 1)
  let text = ''
  for await (const lines of exportLimits(limits, format)) text += lines
  expect(await cluster.until(editor.remove(id, ANN))).toMatchObject({
    warnings: [expect.stringContaining('also removes the limits for afterwards, 50/month')],
  })
  await cluster.until(resultsOf(importLimits(limits, fileOf(text), ANN)))
  expect([await leftAfter(0), await leftAfter(1)]).toEqual([0, 20])
})

test('later limits in a request are validated', async () => {
  const { set } = await customer()
  for (const afterwards of [null, 'x', [null], [{ limits: 'unlimited', key: 'other' }]])
    await expect(set('1/s', 1, { afterwards })).rejects.toThrow('afterwards must be a list')
  const afterwards = [{ limits: [{ rate: 'many' }] }]
  await expect(set('1/s', 1, { afterwards })).rejects.toThrow('rate "many" has no period')
})

test('a block keeps the billing day of limits that end before it', async () => {
  const { set, id, editor } = await customer()
  await set('80/month', 1, { afterwards: [], billing_day: '2026-01-17' })
  await set('0/s', 2)
  expect(editor.get(id)?.billing_day).toBe('2026-01-17')
})

test('an export has the column for later limits, even if there are none', async () => {
  const { cluster } = await customer()
  const { value: heading } = await exportLimits(cluster.first.control.limits, 'csv').next()
  expect(heading).toMatch(/,billing_day,afterwards\r\n$/)
})
