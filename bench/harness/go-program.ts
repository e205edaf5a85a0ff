import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, join } from 'node:path'

/** Programs stay here, so that each version is built only once. */
export const CACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'weir-bench')

interface GoProgramOptions {
  /** The version of Go that builds it, such as `go1.27.3`. Default: the installed one. */
  readonly toolchain?: string
  readonly cache?: string
}

/** A program that Go builds from its published source. */
export class GoProgram {
  readonly #path: string
  readonly version: string
  readonly #toolchain: string | undefined
  readonly #folder: string

  /** @param path The package of the program, such as `example.org/module/command`. */
  constructor(path: string, version: string, { toolchain, cache = CACHE }: GoProgramOptions = {}) {
    this.#path = path
    this.version = version
    this.#toolchain = toolchain
    this.#folder = join(cache, [basename(path), version, toolchain].filter(Boolean).join('-'))
  }

  get file(): string {
    return join(this.#folder, basename(this.#path))
  }

  /** Returns true, or why it cannot be installed. Takes minutes the first time. */
  install(): true | string {
    if (existsSync(this.file)) return true
    console.error(`building ${this.#path} with Go ...`)
    mkdirSync(this.#folder, { recursive: true })
    // The file appears only when it is complete, also if two processes build it.
    const unfinished = mkdtempSync(join(this.#folder, 'unfinished-'))
    try {
      const reason = this.#build(unfinished)
      if (reason !== undefined) return `Go could not install ${this.#path}: ${reason}`
      renameSync(join(unfinished, basename(this.#path)), this.file)
      return true
    } finally {
      rmSync(unfinished, { recursive: true, force: true })
    }
  }

  /** Returns why it failed. */
  #build(folder: string): string | undefined {
    const toolchain = this.#toolchain === undefined ? {} : { GOTOOLCHAIN: this.#toolchain }
    const { status, error, stderr } = spawnSync(
      'go',
      ['install', `${this.#path}@${this.version}`],
      { env: { ...process.env, ...toolchain, GOBIN: folder }, encoding: 'utf8' },
    )
    if (status === 0) return undefined
    return error?.message ?? stderr.trim().split('\n').at(-1)
  }
}
