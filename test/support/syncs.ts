import { readdirSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { onTestFinished, vi } from 'vitest'

export type Synced = 'file' | 'folder'

/** Calls `listener` before each `FileHandle.sync` of this test. If it throws, the sync fails. */
export async function beforeEachSync(listener: (synced: Synced) => void): Promise<void> {
  const handle = await open(tmpdir())
  await handle.close()
  const prototype: FileHandle = Object.getPrototypeOf(handle)
  const { sync } = prototype
  const spy = vi.spyOn(prototype, 'sync').mockImplementation(async function (this: FileHandle) {
    listener((await this.stat()).isDirectory() ? 'folder' : 'file')
    return sync.call(this)
  })
  onTestFinished(() => spy.mockRestore())
}

/** Records what each sync of this test writes to the disk, and the names in `folder` at that time. */
export async function recordSyncs(folder: string): Promise<readonly [Synced, string[]][]> {
  const syncs: [Synced, string[]][] = []
  await beforeEachSync((synced) => syncs.push([synced, readdirSync(folder).sort()]))
  return syncs
}
