import { nearestWord } from '../documents/suggestion.ts'

/** In most programs the first checks contain all mistakes. Examining every check would be slow. */
const EXAMINED_MAX = 1_000

/**
 * Warns once about each misspelt field of the objects that a program passes to a function, because
 * such a field has no effect. A name that resembles no known field causes no warning: the program
 * may use the object for something else, too. It also warns about the `misplaced` fields,
 * each with its fix.
 */
export class FieldWarnings {
  readonly #owner: string
  readonly #known: readonly string[]
  readonly #misplaced: ReadonlyMap<string, string>
  readonly #seen: Set<string>
  #examined = 0

  constructor(
    owner: string,
    known: readonly string[],
    misplaced: ReadonlyMap<string, string> = new Map(),
  ) {
    this.#owner = owner
    this.#known = known
    this.#misplaced = misplaced
    this.#seen = new Set(known)
  }

  examine(value: object): void {
    if (this.#examined >= EXAMINED_MAX) return
    this.#examined++
    for (const [name, field] of Object.entries(value)) {
      if (field === undefined || this.#seen.has(name)) continue
      this.#seen.add(name)
      const fix = this.#misplaced.get(name) ?? this.#suggestion(name)
      if (fix === undefined) continue
      process.emitWarning(
        `${this.#owner}: the field "${name}" has no effect: ${fix}`,
        'WeirWarning',
      )
    }
  }

  #suggestion(name: string): string | undefined {
    const correct = nearestWord(name, this.#known)
    return correct && `did you mean "${correct}"?`
  }
}
