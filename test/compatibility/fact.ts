/** A part of the public surface, such as an entry point, a type, a member or a value. */
export interface Part {
  /** No other part of the list has it. */
  readonly id: string
  /** What the names of its own parts begin with. */
  readonly word: string
  /** What the changelog calls it. */
  readonly name: string
}

/** Something that programs can depend on. */
export interface Fact {
  readonly text: string
  /** The part that it is about is the last one. Those that contain it come before it. */
  readonly parts: readonly Part[]
  /** An exported type that the part has. */
  readonly type?: Part
  /** It can grow, but not shrink. */
  readonly size?: number
}

export function topPart(name: string): Part {
  return { id: name, word: name, name }
}

/**
 * Adds a part to its owners. Its name begins with the last of them, as in `Client.check` or `reason: allowed`,
 * because many parts have the same word. A word with `_` is specific enough.
 */
export function inside(
  owners: readonly Part[],
  separator: '.' | ': ' | ' ',
  word: string,
  id = `${owners.at(-1)?.id}${separator}${word}`,
): Part[] {
  const name = word.includes('_') ? word : `${owners.at(-1)?.word}${separator}${word}`
  return [...owners, { id, word, name }]
}

/** Adds the members of a path such as `.rules[].limits` or `(0).key` to its owners. */
export function alongPath(owners: readonly Part[], path: string): readonly Part[] {
  const start = owners.at(-1)?.id
  return [...path.matchAll(/\.([^.([<{]+)/g)].reduce(
    (parts, { 0: step, 1: word = '', index }) =>
      inside(parts, '.', word, start + path.slice(0, index + step.length)),
    owners,
  )
}
