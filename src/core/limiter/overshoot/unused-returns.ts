import { type KeyHash, keyId } from '../key-hash.ts'

interface UnusedReturn {
  readonly atMs: number
  /** For each limit. Infinite for a reset. */
  readonly tokens: number[]
}

/** Beyond these, the oldest ones are forgotten. */
const KEYS_MAX = 16_384
const RETURNS_PER_KEY_MAX = 16

/**
 * A refund or reset at one node can reach the owner before the report of another node. It then finds too
 * few tokens in use. The owner keeps the rest, and deducts it from reports of earlier admissions.
 */
export class UnusedReturns {
  #recent = new Map<number, readonly UnusedReturn[]>()
  #older = new Map<number, readonly UnusedReturn[]>()

  add(key: KeyHash, tokens: number[], nowMs: number): void {
    if (tokens.every((count) => count === 0)) return
    if (this.#recent.size >= KEYS_MAX) [this.#older, this.#recent] = [this.#recent, new Map()]
    const returns = [...this.#of(key), { atMs: nowMs, tokens }]
    this.#recent.set(keyId(key), returns.slice(-RETURNS_PER_KEY_MAX))
  }

  /** Returns the part of an admission's cost that has not been given back under this limit. */
  deduct(key: KeyHash, index: number, cost: number, admittedMs: number): number {
    let rest = cost
    for (const { atMs, tokens } of this.#of(key)) {
      const unused = tokens[index] ?? 0
      if (atMs <= admittedMs || unused === 0) continue
      tokens[index] = Math.max(0, unused - rest)
      rest = Math.max(0, rest - unused)
    }
    return rest
  }

  #of(key: KeyHash): readonly UnusedReturn[] {
    const id = keyId(key)
    return this.#recent.get(id) ?? this.#older.get(id) ?? []
  }
}
