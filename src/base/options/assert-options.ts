import { suggestion } from '../documents/suggestion.ts'

/** All options of a function. A required option has a text that says what to set. */
export type OptionSpec<Options> = Readonly<Record<keyof Options, string | undefined>>

/**
 * Finds unknown and missing options for callers without a type checker. Otherwise a misspelt option
 * would silently keep its default.
 *
 * @throws Error for the first one. `owner` names what the options belong to.
 */
export function assertOptions<Options>(
  owner: string,
  options: Options,
  known: OptionSpec<Options>,
): void {
  const names = Object.keys(known)
  const given = new Map(Object.entries(options ?? {}))
  for (const name of given.keys()) {
    if (names.includes(name)) continue
    throw new Error(`${owner}: unknown option "${name}" ${suggestion(name, names)}`)
  }
  for (const [name, fix] of Object.entries(known)) {
    if (fix === undefined || given.get(name) !== undefined) continue
    throw new Error(`${owner}: missing option "${name}": ${fix}`)
  }
}
