/**
 * Returns the known word that is most similar to a mistyped one, for "did you mean …". Returns
 * undefined if none is similar.
 *
 * The distance is the optimal string alignment (Damerau-Levenshtein without overlapping edits):
 * insertions, deletions, substitutions and swaps of neighbours cost one each. Words are similar up
 * to a distance of a third of the letters of the longer word, and at least one.
 */
export function nearestWord(word: string, known: Iterable<string>): string | undefined {
  if (word.length > WORD_CHARS_MAX) return undefined
  let nearest: string | undefined
  let smallestDistance = Number.POSITIVE_INFINITY
  for (const candidate of known) {
    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase())
    const distanceMax = Math.max(1, Math.floor(Math.max(word.length, candidate.length) / 3))
    if (distance <= distanceMax && distance < smallestDistance) {
      smallestDistance = distance
      nearest = candidate
    }
  }
  return nearest
}

/** `(did you mean "limits"?)`, or the list of known words if none is similar. */
export function suggestion(word: string, known: readonly string[]): string {
  const nearest = nearestWord(word, known)
  return nearest === undefined ? `(known: ${known.join(', ')})` : `(did you mean "${nearest}"?)`
}

/** Both meanings of a duration such as `2M`. Undefined for any other text. */
export function minutesOrMonths(text: string): string | undefined {
  const [, count] = /^([1-9]\d{0,5}) ?M$/.exec(text) ?? []
  return count && `write ${count}m for minutes, or ${30 * Number(count)}d for months`
}

/** Longer than all known words. The cost of a comparison is the product of both lengths. */
const WORD_CHARS_MAX = 64

function editDistance(a: string, b: string): number {
  let beforeLast: number[] = []
  let last = Array.from({ length: b.length + 1 }, (_, column) => column)
  for (let row = 1; row <= a.length; row++) {
    const current = [row]
    for (let column = 1; column <= b.length; column++) {
      const same = a[row - 1] === b[column - 1]
      let cost = Math.min(
        distanceAt(last, column) + 1,
        distanceAt(current, column - 1) + 1,
        distanceAt(last, column - 1) + (same ? 0 : 1),
      )
      const swapped = a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1]
      if (swapped) cost = Math.min(cost, distanceAt(beforeLast, column - 2) + 1)
      current.push(cost)
    }
    beforeLast = last
    last = current
  }
  return distanceAt(last, b.length)
}

function distanceAt(row: readonly number[], column: number): number {
  return row[column] ?? Number.POSITIVE_INFINITY
}
