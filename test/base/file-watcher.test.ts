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
  const versions: string[] = []
  const watcher = new FileWatcher(path, { onVersion: (version) => versions.push(version) })
  onTestFinished(() => watcher.close())
  const expectReported = async () => {
    const present = await fileVersionOf(path)
    await vi.waitFor(() => expect(versions.at(-1)).toBe(present), PATIENCE_MS)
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
  const onVersion = vi.fn()
  const versionOf = async () => versions.shift() ?? 'whole'
  const watcher = new FileWatcher(file, { readVersion: 'former', versionOf, onVersion })
  onTestFinished(() => watcher.close())
  await vi.waitFor(() => expect(onVersion.mock.calls).toEqual([['whole']]), PATIENCE_MS)
})

test('a change without an event is found by the next comparison', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  let version = 'former'
  const onVersion = vi.fn()
  const versionOf = vi.fn(async () => version)
  const watcher = new FileWatcher(file, { readVersion: version, versionOf, onVersion })
  await vi.advanceTimersByTimeAsync(4_000)
  expect(versionOf).toHaveBeenCalledOnce()
  version = 'later'
  await vi.advanceTimersByTimeAsync(1_200)
  expect(onVersion.mock.calls).toEqual([['later']])
  watcher.close()
  expect(vi.getTimerCount()).toBe(0)
})
