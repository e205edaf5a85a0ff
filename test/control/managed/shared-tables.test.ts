import { expect, test, vi } from 'vitest'
import { validateEntries } from '../../../src/control/managed/entry-validation.ts'
import { importLimits } from '../../../src/control/managed/imports/limit-import.ts'
import { LimitEditor } from '../../../src/control/managed/limit-editor.ts'
import { RuleBook } from '../../../src/rules/book/rule-book.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { fileOf, linesOf, resultsOf } from '../../support/limits/limit-imports.ts'
import { memoryLimits } from '../../support/limits/memory-limits.ts'

const WINDOWS_MAX = 64
const BY_OPS = { author: 'ops' }
const REFUSAL = /^keys of rule "api" already have limits with 64 different periods/

function limitOf(key: string, seconds: number) {
  return { rule: 'api', key, limits: [{ rate: `9/${seconds}s`, algorithm: 'fixed-window' }] }
}

function world() {
  const node = new MemoryNode(
    parseRulesValue({
      rules: [{ name: 'api', limits: [{ rate: '5/m' }] }],
      overrides: [limitOf('in-file', 1)],
    }),
  )
  const limits = memoryLimits(node)
  const editor = new LimitEditor(limits)
  const set = (key: string, seconds: number) => editor.set(limitOf(key, seconds), BY_OPS)
  const importKeys = (from: number, to: number) => {
    const lines: object[] = []
    for (let seconds = from; seconds <= to; seconds++)
      lines.push(limitOf(`key-${seconds}`, seconds))
    return resultsOf(importLimits(limits, fileOf(...linesOf(lines)), BY_OPS))
  }
  return { node, limits, set, importKeys }
}

test('a key cannot have a window of one more length than can be counted', async () => {
  const { node, limits, set, importKeys } = world()
  expect(await importKeys(2, WINDOWS_MAX)).toMatchObject([{ stored: WINDOWS_MAX - 1, invalid: 0 }])
  expect(await set('new', 100)).toMatchObject({
    type: 'refused',
    code: 'invalid_limits',
    errors: [
      { path: ['limits'], code: 'too_many_tables', message: expect.stringMatching(REFUSAL) },
    ],
  })
  expect(await set('new', 7)).toMatchObject({ type: 'edited' })
  // The only key with this length gets another one.
  expect(await set('key-30', 100)).toMatchObject({ type: 'edited' })
  expect(await set('new', 30)).toMatchObject({ type: 'refused' })
  for (let seconds = 2; seconds <= WINDOWS_MAX; seconds++)
    expect(node.check({ rule: 'api', key: `key-${seconds}` })).toMatchObject({ limit: 9 })
  limits.stop()
})

test('a pattern is validated with one stored pattern for each table, and not with all', async () => {
  const { limits, set } = world()
  const lines = Array.from({ length: 10 * WINDOWS_MAX }, (_, at) => {
    return limitOf(`t${at}-*`, 1 + (at % WINDOWS_MAX))
  })
  await resultsOf(importLimits(limits, fileOf(...linesOf(lines)), BY_OPS))
  const books = vi.spyOn(RuleBook.prototype, 'with')
  expect(validateEntries([limitOf('new-*', 7)], limits)).toMatchObject([{ type: 'valid' }])
  expect(books.mock.lastCall?.[0].overrides).toHaveLength(WINDOWS_MAX + 1)
  books.mockRestore()
  expect(await set('new-*', 100)).toMatchObject({ type: 'refused' })
  limits.stop()
})

test('limits that another client has replaced do not count any more', async () => {
  const { limits, set, importKeys } = world()
  await importKeys(2, WINDOWS_MAX)
  expect(await set('new', 7)).toMatchObject({ type: 'edited' })
  await new LimitEditor(limits).set(limitOf('key-30', 100), BY_OPS)
  expect(await set('other', 30)).toMatchObject({ type: 'refused' })
  limits.stop()
})

test('the other keys are read only if many different limits are set', async () => {
  const { limits, set, importKeys } = world()
  const list = vi.spyOn(limits.store, 'list')
  await importKeys(2, 20)
  expect(await set('new', 100)).toMatchObject({ type: 'edited' })
  expect(list).not.toHaveBeenCalled()
  await importKeys(21, WINDOWS_MAX - 1)
  expect(await set('new', 101)).toMatchObject({ type: 'edited' })
  expect(list).toHaveBeenCalled()
  limits.stop()
})

test('the lines of an import that need too many lengths are invalid', async () => {
  const { limits, importKeys } = world()
  const [first, ...others] = await importKeys(2, WINDOWS_MAX + 2)
  expect(first).toMatchObject({
    line: WINDOWS_MAX,
    errors: [{ message: expect.stringMatching(REFUSAL) }],
  })
  expect(others.at(-1)).toMatchObject({ stored: WINDOWS_MAX - 1, invalid: 2 })
  limits.stop()
})
