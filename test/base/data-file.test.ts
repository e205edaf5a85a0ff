import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { replaceFile, replaceFileAndKeepOpen } from '../../src/base/data-file.ts'
import { beforeEachSync, recordSyncs, type Synced } from '../support/syncs.ts'

let folder = ''
let path = ''
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'weir-data-file-'))
  path = join(folder, 'data')
  await writeFile(path, 'old')
})
afterEach(() => rm(folder, { recursive: true, force: true }))

const replace = () => replaceFile(path, (handle) => handle.writeFile('new'))

function failSync(failing: Synced, code: string): Promise<void> {
  return beforeEachSync((synced) => {
    if (synced === failing) throw Object.assign(new Error(code), { code })
  })
}

test('the content is synced before the rename, and the folder after it', async () => {
  const syncs = await recordSyncs(folder)
  await replace()
  expect(syncs).toEqual([
    ['file', ['data', 'data.tmp']],
    ['folder', ['data']],
  ])
  expect(await readFile(path, 'utf8')).toBe('new')
  expect((await stat(path)).mode & 0o777).toBe(0o600)
})

test('after an error, the old content stays and the temporary file is gone', async () => {
  await failSync('file', 'ENOSPC')
  await expect(replace()).rejects.toThrow('ENOSPC')
  expect([await readdir(folder), await readFile(path, 'utf8')]).toEqual([['data'], 'old'])
})

test('a file system that cannot sync folders is accepted', async () => {
  await failSync('folder', 'EINVAL')
  await replace()
  expect(await readFile(path, 'utf8')).toBe('new')
})

test('a disk that fails to sync the folder is reported', async () => {
  await failSync('folder', 'EIO')
  await expect(replace()).rejects.toThrow('EIO')
})

test('a log has nothing of an earlier attempt, and continues at its end after a cut', async () => {
  await writeFile(`${path}.tmp`, 'left by a crash')
  const log = await replaceFileAndKeepOpen(
    path,
    (handle, commit) => handle.appendFile('one torn').then(commit),
    { isAppendOnly: true },
  )
  await log.truncate(4)
  await log.appendFile('two')
  await log.close()
  expect(await readFile(path, 'utf8')).toBe('one two')
})
