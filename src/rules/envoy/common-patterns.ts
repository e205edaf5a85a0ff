import { matchesText } from '../matching/wildcard.ts'

/** Two patterns can have many common ones, such as `*a*b*` and `*b*a*`. More are left out. */
const COMMON_PATTERNS_MAX = 8

/** Finds what patterns have in common. Each `*` stands for any text. */
export class CommonPatterns {
  /** The steps that are left for all searches together. */
  #steps: number

  constructor(steps: number) {
    this.#steps = steps
  }

  get isExhausted(): boolean {
    return this.#steps <= 0
  }

  /** Patterns that together match what both patterns match. Empty if there is nothing. */
  find(first: string, second: string): readonly string[] {
    this.#steps--
    if (haveOtherEnds(first, second)) return []
    if (matchesText(first, second)) return [second]
    if (matchesText(second, first)) return [first]
    return first.includes('*') && second.includes('*') ? this.#search(first, second) : []
  }

  #search(first: string, second: string): readonly string[] {
    const known = new Map<number, readonly string[]>()
    /** What the rests of both patterns have in common, from these positions on. */
    const search = (i: number, j: number): readonly string[] => {
      const id = i * (second.length + 1) + j
      const found = known.get(id)
      if (found !== undefined || this.isExhausted) return found ?? []
      const patterns = withoutIncluded(step(i, j))
      this.#steps -= SEARCH_STEPS * (patterns.length + 1)
      known.set(id, patterns)
      return patterns
    }
    const step = (i: number, j: number): readonly string[] => {
      const [a, b] = [first[i], second[j]]
      if (a === '*' && b === '*') {
        return [...search(i + 1, j), ...search(i, j + 1)].map(withWildcard)
      }
      // The wildcard ends here, or takes the character of the other pattern.
      if (a === '*') return [...search(i + 1, j), ...prepend(b, () => search(i, j + 1))]
      if (b === '*') return [...search(i, j + 1), ...prepend(a, () => search(i + 1, j))]
      if (a !== b) return []
      return a === undefined ? [''] : prepend(a, () => search(i + 1, j + 1))
    }
    return search(0, 0)
  }
}

/** Steps for each pair of positions, and for each pattern that is found for them. */
const SEARCH_STEPS = 10

/** Whether the texts before the first wildcard, or after the last, contradict each other. */
function haveOtherEnds(first: string, second: string): boolean {
  for (let index = 0; first[index] !== '*' && second[index] !== '*'; index++) {
    if (first[index] !== second[index]) return true
    if (first[index] === undefined) return false
  }
  for (let index = 1; ; index++) {
    const [a, b] = [first[first.length - index], second[second.length - index]]
    if (a === '*' || b === '*') return false
    if (a !== b) return true
  }
}

function prepend(character: string | undefined, search: () => readonly string[]): string[] {
  return character === undefined ? [] : search().map((pattern) => character + pattern)
}

function withWildcard(pattern: string): string {
  return pattern.startsWith('*') ? pattern : `*${pattern}`
}

function withoutIncluded(patterns: readonly string[]): readonly string[] {
  if (patterns.length < 2) return patterns
  const unique = [...new Set(patterns)].slice(0, 2 * COMMON_PATTERNS_MAX)
  const isIncluded = (pattern: string) =>
    unique.some((other) => other !== pattern && matchesText(other, pattern))
  return unique.filter((pattern) => !isIncluded(pattern)).slice(0, COMMON_PATTERNS_MAX)
}
