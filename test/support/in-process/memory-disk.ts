import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'

/** Files below this path are in memory. All their folders exist. */
export const MEMORY_DISK = '/memory-disk'

interface File {
  bytes: Buffer
}

/**
 * Replaces the calls with which nodes keep snapshots and limits. A real disk answers in real time, so
 * the seed would not determine a run in virtual time. Returns the function that restores the calls.
 */
export function useMemoryDisk(): () => void {
  const files = new Map<string, File>()
  const find = (path: string): File => {
    const file = path.includes('.') ? files.get(path) : { bytes: Buffer.alloc(0) }
    if (file === undefined) throw Object.assign(new Error(`no file ${path}`), { code: 'ENOENT' })
    return file
  }
  const inMemory = {
    access: (path: string) => void find(path),
    stat: (path: string) => ({ size: find(path).bytes.length, mtimeMs: Date.now() }),
    rm: (path: string) => void files.delete(path),
    link: (path: string, newPath: string) => void files.set(newPath, find(path)),
    rename(path: string, newPath: string) {
      files.set(newPath, find(path))
      files.delete(path)
    },
    open(path: string, flags: string | number) {
      const isTruncated = typeof flags === 'number' && (flags & fs.constants.O_TRUNC) !== 0
      const isCreated = flags !== 'r' && !files.has(path)
      if (isTruncated || isCreated) files.set(path, { bytes: Buffer.alloc(0) })
      return handleOf(find(path))
    },
  }
  const { access, stat, rm, link, rename, open } = fs
  const real = { access, stat, rm, link, rename, open }
  for (const name of Object.keys(real) as (keyof typeof real)[]) {
    const call = async (...values: unknown[]) => {
      const calls = String(values[0]).startsWith(MEMORY_DISK) ? inMemory : real
      return Reflect.apply(calls[name], fs, values)
    }
    Object.assign(fs, { [name]: call })
  }
  syncBuiltinESMExports()
  return () => {
    Object.assign(fs, real)
    syncBuiltinESMExports()
  }
}

function handleOf(file: File) {
  let readBytes = 0
  const done = async () => undefined
  return {
    sync: done,
    datasync: done,
    close: done,
    utimes: done,
    async read(buffer: Uint8Array) {
      const bytesRead = file.bytes.copy(buffer, 0, readBytes)
      readBytes += bytesRead
      return { buffer, bytesRead }
    },
    async appendFile(bytes: Uint8Array) {
      file.bytes = Buffer.concat([file.bytes, Buffer.from(bytes)])
    },
    async write(source: Uint8Array, offset: number, length: number, position: number) {
      file.bytes.set(source.subarray(offset, offset + length), position)
      return { bytesWritten: length }
    },
    async truncate(length: number) {
      file.bytes = file.bytes.subarray(0, length)
    },
  }
}
