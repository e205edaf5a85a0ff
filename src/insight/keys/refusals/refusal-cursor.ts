/** The position in the history of each node. A cursor encodes them for the next request. */
export type Positions = ReadonlyMap<string, number>

/**
 * Maximum number of positions in a cursor. The oldest are dropped, such as those of former nodes.
 */
const NODES_MAX = 1_024
/** A cursor has only this many characters from the random end of each node id, to stay short. */
const NODE_LENGTH = 12

export function nodeInCursor(id: string): string {
  return id.slice(-NODE_LENGTH)
}

export function encodeCursor(positions: Positions): string {
  const latest = [...positions].sort(([, a], [, b]) => b - a).slice(0, NODES_MAX)
  return Buffer.from(JSON.stringify(latest)).toString('base64url')
}

/** Returns undefined if the text is not a cursor. */
export function decodeCursor(cursor: string): Positions | undefined {
  try {
    const entries: unknown = JSON.parse(Buffer.from(cursor, 'base64url').toString())
    return isPositions(entries) ? new Map(entries) : undefined
  } catch {
    return undefined
  }
}

export function isPositions(entries: unknown): entries is [string, number][] {
  return (
    Array.isArray(entries) &&
    entries.length <= NODES_MAX &&
    entries.every((entry) => {
      const [node, position] = Array.isArray(entry) ? entry : []
      const isNode = typeof node === 'string' && node.length <= NODE_LENGTH
      return isNode && Number.isSafeInteger(position) && position >= 0
    })
  )
}
