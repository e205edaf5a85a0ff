import { execFile } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { type Defect, planted } from './defect.ts'
import type { Hunt, Hunted } from './hunt.ts'
import type { SeedResult, SeedsToRun } from './rates/run-seeds.ts'

const SOURCES = [
  'crdt',
  'cluster',
  'src',
  'sim',
  'test/defects',
  'test/oracles/fleet-day',
  'test/oracles/overshoot',
] as const
const CONFIGURATION = ['package.json', 'tsconfig.json'] as const
const BUILD = 'tsconfig.build.json'
const HUNT = 'test/defects/hunt'
const RUN_SEEDS = 'test/defects/rates/run-seeds'

const run = promisify(execFile)

/** What to compile: these files, and unless `noResolve` is set, all that they import. */
interface Selection {
  readonly files: readonly string[]
  readonly noResolve: boolean
}

/** A compiled copy of the core and the simulator in a temporary directory. */
export class Build {
  readonly #repository: string
  readonly #root: string

  private constructor(repository: string, root: string) {
    this.#repository = repository
    this.#root = root
  }

  /**
   * Compiles the sources of the repository without a defect.
   *
   * @throws Error if they do not compile.
   */
  static of(repository: string): Promise<Build> {
    const files = [`${HUNT}.ts`, `${RUN_SEEDS}.ts`]
    return Build.#compile(repository, { files, noResolve: false }, (root) => {
      for (const path of SOURCES) copy(repository, root, path)
    })
  }

  /**
   * Copies this build, and compiles only the files that the defect changes.
   *
   * @throws Error if the defect does not apply, or if the result does not compile.
   */
  with(defect: Defect): Promise<Build> {
    const texts = planted(defect, this.#root)
    const files = [...texts.keys()]
    return Build.#compile(this.#repository, { files, noResolve: true }, (root) => {
      copy(this.#root, root, 'built')
      for (const [file, text] of texts) {
        mkdirSync(dirname(join(root, file)), { recursive: true })
        writeFileSync(join(root, file), text)
      }
    })
  }

  static async #compile(
    repository: string,
    { files, noResolve }: Selection,
    writeSources: (root: string) => void,
  ): Promise<Build> {
    const root = mkdtempSync(join(tmpdir(), 'weir-defect-'))
    const build = new Build(repository, root)
    try {
      for (const path of CONFIGURATION) copy(repository, root, path)
      symlinkSync(join(repository, 'node_modules'), join(root, 'node_modules'), 'dir')
      writeSources(root)
      const compilerOptions = { ...OPTIONS, noResolve }
      const project = { extends: './tsconfig.json', compilerOptions, files }
      writeFileSync(join(root, BUILD), JSON.stringify(project))
      await compile(repository, root)
      return build
    } catch (error) {
      build.remove()
      throw error
    }
  }

  /** The URL at which another build can import this build's `examine`. */
  get examineUrl(): string {
    return pathToFileURL(join(this.#root, 'built/test/defects/examine.js')).href
  }

  async hunt(wish: Hunt): Promise<Hunted> {
    return (await this.#run(HUNT, wish)) as Hunted
  }

  async runSeeds(seeds: SeedsToRun): Promise<SeedResult[]> {
    return (await this.#run(RUN_SEEDS, seeds)) as SeedResult[]
  }

  async #run(entry: string, input: object): Promise<unknown> {
    const program = join(this.#root, 'built', `${entry}.js`)
    // The simulator makes many objects that do not live long.
    const args = ['--max-semi-space-size=64', program, JSON.stringify(input)]
    const { stdout } = await run(process.execPath, args, { maxBuffer: OUTPUT_BYTES_MAX })
    return JSON.parse(stdout)
  }

  remove(): void {
    rmSync(this.#root, { recursive: true, force: true })
  }
}

function copy(from: string, to: string, path: string): void {
  cpSync(join(from, path), join(to, path), { recursive: true })
}

/**
 * @throws Error with the compiler's output.
 */
async function compile(repository: string, root: string): Promise<void> {
  const compiler = join(repository, 'node_modules/typescript/bin/tsc')
  try {
    await run(process.execPath, [compiler, '-p', join(root, BUILD)])
  } catch (error) {
    const { stdout } = error as { readonly stdout?: string }
    throw new Error(`the sources do not compile: ${stdout}`, { cause: error })
  }
}

const OUTPUT_BYTES_MAX = 64 * 1024 * 1024

const OPTIONS = {
  lib: ['ES2026'],
  types: [],
  composite: false,
  declaration: false,
  sourceMap: false,
  // A defect may violate types.
  noCheck: true,
  outDir: 'built',
}
