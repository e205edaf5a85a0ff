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

  /** For each of so many limits: the part of an admission's cost that has not been given back. */
  deduct(key: KeyHash, limits: number, cost: number, admittedMs: number): readonly number[] {
    const costs: number[] = []
    while (costs.length < limits) costs.push(cost)
    if (this.#recent.size === 0) return costs
    for (const { atMs, tokens } of this.#of(key)) {
      for (let index = 0; atMs > admittedMs && index < Math.min(limits, tokens.length); index++) {
        const deducted = Math.min(costs[index] as number, tokens[index] as number)
        costs[index] = (costs[index] as number) - deducted
        tokens[index] = (tokens[index] as number) - deducted
      }
    }
    return costs
  }

  #of(key: KeyHash): readonly UnusedReturn[] {
    const id = keyId(key)
    return this.#recent.get(id) ?? this.#older.get(id) ?? []
  }
}
