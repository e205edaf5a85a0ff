import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { readSection, replaceSection } from '../../sim/command/output/markdown-section.ts'
import { BACKGROUND_SHARE_MAX } from '../harness/background-load.ts'
import { backgroundLoadText, machineText } from '../harness/machine.ts'
import { root } from '../harness/weir-process.ts'

/** Lines of Markdown, by the name of the markers between which they belong. */
export type Sections = Readonly<Record<string, readonly string[]>>

const FILES = ['docs/reference/benchmarks.md', 'bench/COMPARISONS.md']
/** The one place that names the machine and the version of Node. */
const MACHINE = 'machine'

/** The Markdown files into which `--write` puts measured figures. */
export class Documents {
  readonly #paths: readonly string[]
  readonly #machine: string

  constructor(paths = FILES.map((file) => join(root, file)), machine = `${machineText()}.`) {
    this.#paths = paths
    this.#machine = machine
  }

  has(mark: string): boolean {
    return this.#pathOf(mark) !== undefined
  }

  /** @throws Error if the figures in the documents are from another machine, or another Node. */
  assertSameMachine(): void {
    const named = readSection(readFileSync(this.#placeOf(MACHINE), 'utf8'), MACHINE).content.trim()
    if (named === '' || named === this.#machine) return
    throw new Error(
      `--write: the figures are from "${named}", and this is "${this.#machine}". To replace all of them, delete that line in ${this.#placeOf(MACHINE)}.`,
    )
  }

  /**
   * @param backgroundShare How much of the machine other programs used during the measurement.
   * @throws Error, before anything is written, if the machine was busy or a section has no place.
   */
  write(sections: Sections, backgroundShare: number | undefined): void {
    if (backgroundShare === undefined || backgroundShare > BACKGROUND_SHARE_MAX) {
      throw new Error(`nothing is written, because ${backgroundLoadText(backgroundShare)}`)
    }
    const placed = Object.entries({ ...sections, [MACHINE]: [this.#machine] }).map(
      ([mark, lines]) => ({ path: this.#placeOf(mark), mark, lines }),
    )
    for (const { path, mark, lines } of placed) {
      writeFileSync(path, replaceSection(readFileSync(path, 'utf8'), mark, ['', ...lines, '']))
    }
  }

  #pathOf(mark: string): string | undefined {
    return this.#paths.find((path) => readFileSync(path, 'utf8').includes(`<!-- ${mark}:begin -->`))
  }

  #placeOf(mark: string): string {
    const path = this.#pathOf(mark)
    if (path === undefined) throw new Error(`no document has the marker <!-- ${mark}:begin -->`)
    return path
  }
}
