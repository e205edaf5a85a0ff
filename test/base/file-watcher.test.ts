import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { FileWatcher, fileVersionOf } from '../../src/base/file-watcher.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { folderOfTest } from '../support/temporary-folder.ts'

let file: string
let folder: string
beforeEach(() => {
  file = folderOfTest().write('secret', 'one')
  folder = dirname(file)
})
afterEach(() => void vi.restoreAllMocks())

/** Without the comparison every 5 s, only events of the system can show a change. */
function skipLongTimers(): void {
  const start = setTimeout
  const startShort = (work: () => void, ms = 0) => start(ms === 5_000 ? () => undefined : work, ms)
  vi.spyOn(globalThis, 'setTimeout').mockImplementation(startShort as typeof setTimeout)
}

/** Returns a function that waits until the present version is the last one that was reported. */
async function follow(path: string): Promise<() => Promise<void>> {
  const watcher = new FileWatcher(path, { onChange: () => undefined })
  onTestFinished(() => watcher.close())
  const expectReported = async () => {
    const present = await fileVersionOf(path)
    await vi.waitFor(() => expect(watcher.readVersion).toBe(present), PATIENCE_MS)
  }
  await expectReported()
  return expectReported
}

test('an event shows each time that an editor replaces the file', async () => {
  skipLongTimers()
  const expectReported = await follow(file)
  for (const text of ['two', 'three']) {
    writeFileSync(`${file}.new`, text)
    renameSync(`${file}.new`, file)
    await expectReported()
  }
})

test('an event shows a write into a file that is linked from elsewhere', async () => {
  skipLongTimers()
  mkdirSync(join(folder, 'mount'))
  symlinkSync(file, join(folder, 'mount/secret'))
  const expectReported = await follow(join(folder, 'mount/secret'))
  writeFileSync(file, 'another text')
  await expectReported()
})

test('an event shows that Kubernetes has swapped the folder of a mount', async () => {
  skipLongTimers()
  const publish = (name: string) => {
    mkdirSync(join(folder, name))
    writeFileSync(join(folder, name, 'key'), name)
    symlinkSync(name, join(folder, '..data_tmp'))
    renameSync(join(folder, '..data_tmp'), join(folder, '..data'))
  }
  publish('..first')
  symlinkSync('..data/key', join(folder, 'key'))
  const expectReported = await follow(join(folder, 'key'))
  publish('..second')
  rmSync(join(folder, '..first'), { recursive: true })
  await expectReported()
})

test('a file that was missing is found', async () => {
  skipLongTimers()
  const expectReported = await follow(`${file}.later`)
  writeFileSync(`${file}.later`, 'two')
  await expectReported()
})

test('a version that lasts for one comparison is not reported', async () => {
  const versions = ['empty', 'half', 'whole']
  const onChange = vi.fn()
  const versionOf = async () => versions.shift() ?? 'whole'
  const watcher = new FileWatcher(file, { readVersion: 'former', versionOf, onChange })
  onTestFinished(() => watcher.close())
  await vi.waitFor(() => expect(watcher.readVersion).toBe('whole'), PATIENCE_MS)
  expect(onChange).toHaveBeenCalledOnce()
})

test('a folder that never stops changing is reported, too', async () => {
  let writes = 0
  const onChange = vi.fn()
  const versionOf = async () => `${++writes}`
  const watcher = new FileWatcher(folder, { readVersion: '0', versionOf, onChange })
  onTestFinished(() => watcher.close())
  await vi.waitFor(() => expect(onChange).toHaveBeenCalled(), PATIENCE_MS)
})

test('the next comparison finds a rollback of a version that a signal has made the node read', async () => {
  const start = setTimeout
  const startSooner = (work: () => void, ms = 0) => start(work, ms / 100)
  vi.spyOn(globalThis, 'setTimeout').mockImplementation(startSooner as typeof setTimeout)
  const onChange = vi.fn()
  const watcher = new FileWatcher(file, { onChange })
  onTestFinished(() => watcher.close())
  await vi.waitFor(() => expect(onChange).toHaveBeenCalledOnce(), PATIENCE_MS)
  watcher.readVersion = 'of another target of the link'
  await vi.waitFor(() => expect(onChange).toHaveBeenCalledTimes(2), PATIENCE_MS)
})
