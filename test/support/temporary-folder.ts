import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, onTestFinished } from 'vitest'

/** A folder for the tests of a file or group. It is removed after every later `afterAll`. */
export function temporaryFolder() {
  return createFolder(afterAll)
}

/** A folder that is removed when the running test ends. */
export function folderOfTest() {
  return createFolder(onTestFinished)
}

function createFolder(atEnd: (remove: () => void) => void) {
  const folder = mkdtempSync(join(tmpdir(), 'weir-'))
  atEnd(() => rmSync(folder, { recursive: true, force: true }))
  /** Writes a file into the folder, and returns its path. */
  function write(name: string, content: string | Uint8Array): string {
    const path = join(folder, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, content)
    return path
  }
  return { folder, write }
}
