import { describe, expect, test } from 'vitest'
import { importLimits } from '../../../src/control/managed/imports/limit-import.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { exportLimits } from '../../../src/control/managed/views/limit-export.ts'
import type { LimitView } from '../../../src/control/managed/views/limit-view.ts'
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

  test.each([undefined, 60])('return when a block of %s minutes is removed', async (minutes) => {
    const { cluster, set, id, leftAfter, editor } = await customer(key, settings)
    await set('0/s', minutes)
    expect(await leftAfter(0)).toBe(0)
    await cluster.until(editor.remove(id, ANN))
    expect(await leftAfter(0)).toBe(20)
  })

  test('can be raised during a block, which outlasts a restore', async () => {
    const { cluster, set, id, leftAfter } = await customer(key, settings)
    await set('0/s')
    await set('80/month', 2)
    const backup = await cluster.backup()
    await cluster.startAnew(1)
    await cluster.restore(backup)
    expect(await leftAfter(0)).toBe(0)
    await cluster.until(new LimitEditor(cluster.first.control.limits).remove(id, ANN))
    expect([await leftAfter(0), await leftAfter(2)]).toEqual([50, 20])
  })
})

test('a block can be shortened', async () => {
  const { set, leftAfter } = await customer()
  await set('0/s', 60)
  await set('0/s', 1)
  expect(await leftAfter(1)).toBe(20)
})

test('each removal ends only what applies: a block, a raise, the own limits', async () => {
  const { cluster, set, id, editor } = await customer()
  const own = { limits: [{ rate: '50/month' }], billing_day: '2026-01-17' }
  await set('80/month', 30, { billing_day: '2026-01-20' })
  const { limits, expires, billing_day } = editor.get(id) as LimitView & { expires: string }
  await set('0/s', 60)
  await set('0/s')
  const remove = async () => {
    await cluster.until(editor.remove(id, ANN))
    return editor.get(id)
  }
  expect(await remove()).toMatchObject({ limits, expires, billing_day, afterwards: [own] })
  expect(await remove()).toMatchObject(own)
  expect(await remove()).toBeUndefined()
})

test('a raise that has ended during a block does not return', async () => {
  const { cluster, set, id, leftAfter, editor } = await customer()
  await set('80/month', 1, { afterwards: [] })
  await set('0/s')
  await leftAfter(1)
  await cluster.until(editor.remove(id, ANN))
  expect(editor.get(id)).toBeUndefined()
})

test('limits that are set during a block apply when it expires', async () => {
  const { cluster, set, leftAfter, editor } = await customer()
  await set('0/s', 1)
  const plan = { ...API, key: 'acme', limits: [{ rate: '90/month' }], billing_day: '2026-01-17' }
  expect(await cluster.until(editor.set(plan, ANN))).toMatchObject({
    changes: ['the key stays blocked: "weir limits rm" ends the block', 'afterwards: 90/month'],
  })
  expect([await leftAfter(0), await leftAfter(1)]).toEqual([0, 60])
})

test('a plan of 0/month is no block, so the next plan replaces it', async () => {
  const { set, id, editor } = await customer()
  await set('0/month')
  await set('90/month')
  expect(editor.get(id)?.limits).toEqual([{ rate: '90/month' }])
})

test('undo ends a block, and takes back its removal', async () => {
  const { cluster, set, id, leftAfter, editor } = await customer()
  const leftAfterUndo = () => cluster.until(editor.undo(id, ANN)).then(() => leftAfter(0))
  await set('0/s')
  expect([await leftAfterUndo(), await leftAfterUndo()]).toEqual([20, 0])
  await cluster.until(editor.remove(id, ANN))
  expect([await leftAfterUndo(), await leftAfterUndo()]).toEqual([0, 20])
})

test.each([
  ['90/month', '0/s'],
  ['0/s', '90/month'],
])('an import of %s and then %s keeps both', async (...rates) => {
  const { cluster, id, editor } = await customer()
  const lines = rates.map((rate) => JSON.stringify({ ...API, key: 'acme', limits: [{ rate }] }))
  const file = fileOf(lines.join('\n'))
  await cluster.until(resultsOf(importLimits(cluster.first.control.limits, file, ANN)))
  expect(editor.get(id)).toMatchObject({
    limits: [{ rate: '0/s' }],
    afterwards: [{ limits: [{ rate: '90/month' }] }],
  })
})

test('the usage of a blocked key is that of its own limits', async () => {
  const { cluster, set } = await customer()
  await set('0/s')
  const usage = cluster.first.checks.usage({ ...API, keys: ['acme'], includeBlocked: true })
  expect(await cluster.until(usage)).toMatchObject([{ usage: [{ limit: 50, used: 30 }] }])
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
  await set('0/s')
  let text = ''
  for await (const lines of exportLimits(limits, format)) text += lines
  await cluster.until(editor.remove(id, ANN))
  await cluster.until(editor.remove(id, ANN))
  await cluster.until(resultsOf(importLimits(limits, fileOf(text), ANN)))
  expect(await leftAfter(0)).toBe(0)
  await cluster.until(editor.remove(id, ANN))
  expect(await leftAfter(0)).toBe(20)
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
