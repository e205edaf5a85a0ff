/** Positions in the histories of all nodes, as one word for the next request. */
export type Positions = ReadonlyMap<string, number>

/** Each node has a position, and former nodes are forgotten at last. */
const NODES_MAX = 1_024
/** The end of a node's id. It is random, and a cursor with complete ids would be too long. */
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
