import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** A small program in Go with public modules, built in a temporary folder. */
export class GoScript {
  readonly #folder = mkdtempSync(join(tmpdir(), 'weir-go-'))

  /** @param requirements Modules with their versions, such as `example.org/module v1.2.3`. */
  constructor(source: string, requirements: readonly string[]) {
    const lines = ['module test', 'go 1.27', ...requirements.map((module) => `require ${module}`)]
    writeFileSync(join(this.#folder, 'go.mod'), `${lines.join('\n')}\n`)
    writeFileSync(join(this.#folder, 'main.go'), source)
  }

  /** Returns true, or why it cannot be built. */
  build(): true | string {
    for (const args of [
      ['mod', 'tidy'],
      ['build', '-o', 'program', '.'],
    ]) {
      const { status, error, stderr } = spawnSync('go', args, this.#options)
      if (status !== 0)
        return `go ${args[0]}: ${error?.message ?? stderr.trim().split('\n').at(-1)}`
    }
    return true
  }

  run(input = ''): { readonly status: number | null; readonly output: string } {
    const options = { ...this.#options, input, maxBuffer: 2 ** 26 }
    const { status, stdout, stderr } = spawnSync(join(this.#folder, 'program'), options)
    return { status, output: stdout + stderr }
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true })
  }

  get #options() {
    return { cwd: this.#folder, encoding: 'utf8' as const }
  }
}
