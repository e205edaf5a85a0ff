import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { CACHE } from '../../../bench/harness/go-program.ts'

/** A package of PyPI. It is installed once, into a folder that all later tests use. */
export class PipPackage {
  readonly #requirement: string
  #folder: string | undefined

  /** @param requirement With its version, as in `name==1.2.3`. */
  constructor(requirement: string) {
    this.#requirement = requirement
  }

  get folder(): string {
    if (this.#folder === undefined) throw new Error(`${this.#requirement} is not installed`)
    return this.#folder
  }

  /** Returns true, or why it cannot be installed. */
  install(): true | string {
    if (this.#folder !== undefined) return true
    // Compiled modules only work with one version of Python.
    const python = spawnSync('python3', ['--version'], { encoding: 'utf8' }).stdout?.trim()
    const folder = join(CACHE, `${this.#requirement} ${python}`.replace(/==| /g, '-'))
    const reason = existsSync(folder) ? undefined : this.#download(folder)
    if (reason !== undefined) return `pip could not install ${this.#requirement}: ${reason}`
    this.#folder = folder
    return true
  }

  /** Returns why it failed. The folder appears only when it is complete. */
  #download(folder: string): string | undefined {
    mkdirSync(CACHE, { recursive: true })
    const unfinished = mkdtempSync(`${folder}-unfinished-`)
    try {
      const args = ['-m', 'pip', 'install', '--quiet', '--target', unfinished, this.#requirement]
      const { status, error, stderr } = spawnSync('python3', args, { encoding: 'utf8' })
      if (status !== 0) return error?.message ?? stderr.trim().split('\n').at(-1)
      renameSync(unfinished, folder)
    } catch (error) {
      // Another process may have been faster.
      if (!existsSync(folder)) throw error
    } finally {
      rmSync(unfinished, { recursive: true, force: true })
    }
    return undefined
  }
}
