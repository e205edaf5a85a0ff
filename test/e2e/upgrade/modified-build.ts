import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { type Edit, edited } from '../../defects/defect.ts'

const repository = resolve(import.meta.dirname, '../../..')
const FOLDERS = ['crdt', 'cluster', 'src', 'sim', 'ui', 'scripts'] as const
const SOURCES = [...FOLDERS, 'package.json', 'LICENSE'] as const

/** The command of a build with some edits, as a later release could have it. */
export class ModifiedBuild {
  readonly #folder = mkdtempSync(join(tmpdir(), 'weir-modified-'))

  /** @throws Error if an edit does not apply any more, or if the result does not build. */
  constructor(edits: readonly Edit[]) {
    for (const path of SOURCES) {
      cpSync(join(repository, path), join(this.#folder, path), { recursive: true })
    }
    symlinkSync(join(repository, 'node_modules'), join(this.#folder, 'node_modules'), 'dir')
    for (const edit of edits) {
      const file = join(this.#folder, edit.file)
      writeFileSync(file, edited(readFileSync(file, 'utf8'), edit))
    }
    execFileSync(process.execPath, ['scripts/bundle.mjs'], { cwd: this.#folder, stdio: 'pipe' })
  }

  get command(): string {
    return join(this.#folder, 'dist/bin/main.js')
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
