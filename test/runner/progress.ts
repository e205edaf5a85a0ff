import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'
import type { FileResult } from './file-result.ts'

interface Saved {
  readonly tree: string
  readonly seconds: number
  readonly results: readonly FileResult[]
}

/** The files of a suite that have passed on this tree. The next run continues with the others. */
export class Progress {
  /** What earlier runs have passed, and how long they took for it. */
  readonly earlier: Saved
  readonly #path: string
  readonly #results: FileResult[]

  constructor(path: string, tree: string) {
    const saved: Saved | undefined = existsSync(path)
      ? JSON.parse(readFileSync(path, 'utf8'))
      : undefined
    this.earlier = saved?.tree === tree ? saved : { tree, seconds: 0, results: [] }
    this.#path = path
    this.#results = [...this.earlier.results]
  }

  /** A file with a skipped test runs again, because the missing program may be installed by then. */
  add(result: FileResult, secondsOfRun: number): void {
    if (result.failed + result.skipped.length + result.errors.length > 0) return
    this.#results.push(result)
    const { tree, seconds } = this.earlier
    const saved: Saved = { tree, seconds: seconds + secondsOfRun, results: this.#results }
    mkdirSync(dirname(this.#path), { recursive: true })
    // The run can be killed at any moment.
    writeFileSync(`${this.#path}.new`, JSON.stringify(saved))
    renameSync(`${this.#path}.new`, this.#path)
  }

  /** The next run begins with the first file. */
  clear(): void {
    rmSync(this.#path, { force: true })
  }
}

/**
 * A hash of the version of Node, of all files that Git does not ignore, and of `otherFiles`.
 * Undefined outside a clone.
 */
export function treeHash(otherFiles: readonly string[]): string | undefined {
  const words = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  const listed = spawnSync('git', words, { encoding: 'utf8' })
  if (listed.status !== 0) return undefined
  const hash = createHash('sha256').update(process.version)
  for (const path of [...listed.stdout.split('\0').sort(), ...otherFiles]) {
    if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) continue
    const content = readFileSync(path)
    hash.update(`\0${path}\0${content.length}\0`).update(content)
  }
  return hash.digest('hex')
}
