import { writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import pino from 'pino'
import { beforeEach, expect, test, vi } from 'vitest'
import { versionsOf, watchRules } from '../../../src/compose/life-cycle/rules-watcher.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

let file: string
beforeEach(() => {
  file = folderOfTest().write('rules.yaml', 'version: 1')
})

// All nodes read the same file. One that is valid, but causes an error, must not end them all.
test('an unexpected error of a changed file is logged', async () => {
  const lines: string[] = []
  const node = { reload: () => Promise.reject(new TypeError('a mistake in the program')) }
  watchRules(node, await versionsOf([file]), pino({}, { write: (line) => lines.push(line) }))
  writeFileSync(file, 'version: 1\nrules: []')
  const logged = { event: 'rules_refused', file, err: { message: 'a mistake in the program' } }
  await vi.waitFor(() => expect(JSON.parse(lines[0] ?? '{}')).toMatchObject(logged), PATIENCE_MS)
})

test('a change while the node starts is read', async () => {
  const reload = vi.fn(async () => ({ version: '2', differences: [] }))
  const versions = await versionsOf([file])
  writeFileSync(file, 'version: 1\nrules: []')
  watchRules({ reload }, versions, pino({ level: 'silent' }))
  await vi.waitFor(() => expect(reload).toHaveBeenCalledOnce(), PATIENCE_MS)
})

test('a change is read although other files of the folder change all the time', async () => {
  const reload = vi.fn(async () => ({ version: '2', differences: [] }))
  watchRules({ reload }, await versionsOf([file]), pino({ level: 'silent' }))
  for (let line = 0; line < 100; line++) await writeFile(`${file}.${line}.log`, 'a line')
  expect(reload).not.toHaveBeenCalled()
  writeFileSync(file, 'version: 1\nrules: []')
  await vi.waitFor(() => expect(reload).toHaveBeenCalled(), PATIENCE_MS)
})
