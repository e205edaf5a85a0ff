import { nearestWord } from '../documents/suggestion.ts'

/** In most programs the first checks contain all mistakes. Examining every check would be slow. */
const EXAMINED_MAX = 1_000

/**
 * Warns once about each misspelt field of the objects that a program passes to a function, because
 * such a field has no effect. A name that resembles no known field causes no warning: the program
 * may use the object for something else, too. It also warns about values that are not among the
 * `words` of their field.
 */
export class FieldWarnings {
  readonly #owner: string
  readonly #known: readonly string[]
  readonly #words: ReadonlyMap<string, readonly string[]>
  readonly #seen: Set<string>
  #examined = 0

  constructor(
    owner: string,
    known: readonly string[],
    words: ReadonlyMap<string, readonly string[]> = new Map(),
  ) {
    this.#owner = owner
    this.#known = known
    this.#words = words
    this.#seen = new Set(known)
  }

  examine(value: object): void {
    if (this.#examined >= EXAMINED_MAX) return
    this.#examined++
    for (const [name, field] of Object.entries(value)) {
      if (field === undefined) continue
      this.#examineWord(name, field)
      if (this.#seen.has(name)) continue
      this.#seen.add(name)
      const correct = nearestWord(name, this.#known)
      if (correct === undefined) continue
      const text = `${this.#owner}: the field "${name}" has no effect: did you mean "${correct}"?`
      process.emitWarning(text, 'WeirWarning')
    }
  }

  #examineWord(name: string, value: unknown): void {
    const words = this.#words.get(name)
    if (words === undefined || words.includes(value as string)) return
    const warning = `${this.#owner}: "${name}" must be "${words.join('" or "')}"`
    if (this.#seen.has(warning)) return
    this.#seen.add(warning)
    process.emitWarning(`${warning}. The present value has no effect.`, 'WeirWarning')
  }
}
