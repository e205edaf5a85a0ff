import { afterEach, beforeEach, expect, test } from 'vitest'
import { importLimits } from '../../../../src/control/managed/imports/limit-import.ts'
import { exportLimits } from '../../../../src/control/managed/views/limit-export.ts'
import { fileOf, linesOf, resultsOf } from '../../../support/limits/limit-imports.ts'
import { openStoredLimits, type StoredLimits } from '../../../support/limits/stored-limits.ts'

const UPLOADS = { name: 'uploads', key: '{ip}', limits: [{ rate: '1/m' }] }
const NEW_LIMITS = { rule: 'uploads', limits: [{ rate: '2/m' }] }
const KEYS = Array.from({ length: 10 }, (_, index) => {
  return { rule: 'uploads', key: `10.0.0.${index}`, limits: 'unlimited' }
})

let stored: StoredLimits
beforeEach(async () => {
  stored = await openStoredLimits()
})
afterEach(() => stored.close())

function importText(text: string, isDryRun = false) {
  return resultsOf(importLimits(stored.limits, fileOf(text), { author: 'ops', isDryRun }))
}

function importLines(...lines: readonly object[]) {
  return importText(linesOf(lines).join(''))
}

function values(): readonly unknown[] {
  return [...stored.store.list()].map(({ value }) => JSON.parse(value ?? ''))
}

test('a rule that a file defines keeps its other properties if a later line has only limits', async () => {
  expect(await importLines(UPLOADS, NEW_LIMITS)).toMatchObject([{ stored: 2, invalid: 0 }])
  expect(values()).toEqual([{ ...UPLOADS, limits: NEW_LIMITS.limits }])
})

test('a line about a rule that the file defines only later is invalid, and the definition is not', async () => {
  const events = await importLines(NEW_LIMITS, UPLOADS)
  expect(events).toMatchObject([{ line: 1 }, { stored: 1, invalid: 1 }])
  expect(values()).toEqual([UPLOADS])
})

test('a file can define a rule and have limits for its keys', async () => {
  const [progress] = await importLines(UPLOADS, ...KEYS)
  expect(progress).toMatchObject({ lines: 11, stored: 11, invalid: 0 })
})

test('an export with a new rule and its keys can be imported into another cluster', async () => {
  await importLines(UPLOADS)
  await importLines(...KEYS)
  let text = ''
  for await (const part of exportLimits(stored.limits, 'ndjson')) text += part
  await stored.close()
  stored = await openStoredLimits()
  expect(await importText(text, true)).toMatchObject([{ stored: 11, invalid: 0 }])
  expect(values()).toEqual([])
  expect(await importText(text)).toMatchObject([{ stored: 11, invalid: 0 }])
})
