import { TextPattern } from './text-pattern.ts'

/** Up to this many patterns are compared one by one. Fewer would need more memory for branches. */
const LEAF_PATTERNS_MAX = 4

/** The first levels of the tree. Those of the texts between the wildcards follow. */
const PREFIX = 0
const SUFFIX = 1

interface Item<Value> {
  readonly pattern: TextPattern
  readonly value: Value
  /** Position in the list of all patterns. */
  readonly order: number
}

/** The patterns whose first pieces are equal. */
interface Branch<Value> {
  /** Those that are in no child. */
  readonly items: readonly Item<Value>[]
  /** By the next piece. */
  readonly children?: ReadonlyMap<string, Branch<Value>>
  /** The lengths of these pieces, in ascending order. */
  readonly lengths?: readonly number[]
}

/**
 * Finds the patterns that match a text, in a time that depends on the text and not on the number of
 * patterns. The pieces of `a*b*c*d` are its prefix `a`, its suffix `d`, and then `b` and `c`. A tree
 * has one level for each piece, and a search enters only the branches whose piece the text has.
 */
export class PatternIndex<Value> {
  readonly #root: Branch<Value>

  /** In a pattern, `*` stands for any text. */
  constructor(patterns: readonly (readonly [pattern: string, value: Value])[]) {
    const items = patterns.map(([text, value], order) => {
      return { pattern: new TextPattern(text), value, order }
    })
    this.#root = createBranch(items, PREFIX)
  }

  /** The values of the matching patterns, in the order in which they were given. */
  matching(text: string): Value[] {
    const found: Item<Value>[] = []
    search(this.#root, PREFIX, text, 0, found)
    if (found.length > 1) found.sort((a, b) => a.order - b.order)
    return found.map(({ value }) => value)
  }
}

/** For each pattern, the first one before it that matches all its texts. See `TextPattern.matches`. */
export function firstCovering(patterns: readonly string[]): (string | undefined)[] {
  const index = new PatternIndex(patterns.map((pattern, at) => [pattern, at]))
  return patterns.map((pattern, at) => {
    const [first = at] = index.matching(pattern)
    return first < at ? patterns[first] : undefined
  })
}

function createBranch<Value>(all: readonly Item<Value>[], level: number): Branch<Value> {
  if (all.length <= LEAF_PATTERNS_MAX) return { items: all }
  const groups = Map.groupBy(all, ({ pattern }) => pieceOf(pattern, level))
  const children = new Map<string, Branch<Value>>()
  const lengths = new Set<number>()
  for (const [piece, group] of groups) {
    if (piece === undefined) continue
    children.set(piece, createBranch(group, level + 1))
    lengths.add(piece.length)
  }
  const items = groups.get(undefined) ?? []
  return { items, children, lengths: [...lengths].sort((a, b) => a - b) }
}

function pieceOf({ start, end, middle }: TextPattern, level: number): string | undefined {
  if (level === PREFIX) return start
  return level === SUFFIX ? end : middle[level - SUFFIX - 1]
}

/** `from`: where the text continues after the pieces of this branch. */
function search<Value>(
  { items, children, lengths }: Branch<Value>,
  level: number,
  text: string,
  from: number,
  found: Item<Value>[],
): void {
  for (const item of items) if (item.pattern.matches(text)) found.push(item)
  if (children === undefined || lengths === undefined) return
  for (const length of lengths) {
    const last = text.length - length
    if (last < from) return
    if (level <= SUFFIX) {
      const child = children.get(level === PREFIX ? text.slice(0, length) : text.slice(last))
      if (child) search(child, level + 1, text, level === PREFIX ? length : from, found)
      continue
    }
    for (let at = from; at <= last; at++) {
      const piece = text.slice(at, at + length)
      const child = children.get(piece)
      // The first occurrence leaves the most text for the other pieces.
      if (child && text.indexOf(piece, from) === at)
        search(child, level + 1, text, at + length, found)
    }
  }
}
