import { keyId } from '../../limiter/key-hash.ts'
import type { Admission } from './report-channel.ts'

export interface HeldKey {
  readonly hashHi: number
  readonly tokens: number
  /** No held token was admitted before this time. */
  readonly sinceMs: number
}

/** The numbers of a slot. It is free if it has no tokens. */
const [ID, HASH_HI, TOKENS, SINCE_MS, SLOT] = [0, 1, 2, 3, 4]
const SLOTS_MIN = 512

/**
 * For each key, the tokens that this node has admitted at once and no owner has acknowledged.
 *
 * Each such check adds a key, and each round removes many. A `Map` would keep building new tables, so this
 * one uses linear probing in an array that is at most half full.
 */
export class HeldTokens {
  #numbers = new Float64Array(SLOTS_MIN * SLOT)
  #keys = 0

  /** `id`: see `keyId`. */
  of(id: number): HeldKey | undefined {
    const numbers = this.#numbers
    const at = this.#find(id)
    const tokens = numbers[at + TOKENS] as number
    if (tokens === 0) return undefined
    const hashHi = numbers[at + HASH_HI] as number
    return { hashHi, tokens, sinceMs: numbers[at + SINCE_MS] as number }
  }

  add({ key, cost, admittedMs }: Admission): void {
    if (2 * this.#keys * SLOT >= this.#numbers.length) this.#resize(2 * this.#numbers.length)
    const numbers = this.#numbers
    const id = keyId(key)
    const at = this.#find(id)
    if (numbers[at + TOKENS] === 0) {
      this.#keys += 1
      numbers[at + ID] = id
      numbers[at + HASH_HI] = key.hi
      numbers[at + SINCE_MS] = admittedMs
    }
    numbers[at + TOKENS] = (numbers[at + TOKENS] as number) + cost
  }

  release({ key, cost, admittedMs }: Admission): void {
    const numbers = this.#numbers
    const at = this.#find(keyId(key))
    const tokens = numbers[at + TOKENS] as number
    if (tokens === 0) return
    numbers[at + TOKENS] = tokens - cost
    numbers[at + SINCE_MS] = admittedMs
    if (tokens <= cost) this.#remove(at)
  }

  /** Throws unless these admissions have exactly the held tokens. */
  assertEqual(admissions: readonly Admission[]): void {
    const sums = new Map<number, number>()
    for (const { key, cost } of admissions) sums.set(keyId(key), (sums.get(keyId(key)) ?? 0) + cost)
    if (sums.size !== this.#keys)
      throw new Error(`${this.#keys} keys have held tokens, but ${sums.size} have admissions`)
    for (const [id, tokens] of sums) {
      const held = this.of(id)?.tokens ?? 0
      if (held !== tokens) throw new Error(`key ${id} has ${held} held tokens, not ${tokens}`)
    }
  }

  /** The slot of the key, or the free one that it would get. */
  #find(id: number): number {
    const numbers = this.#numbers
    const mask = numbers.length - 1
    let at = (id << 2) & mask
    while (numbers[at + TOKENS] !== 0 && numbers[at + ID] !== id) at = (at + SLOT) & mask
    return at
  }

  /** Later keys move into the gap, unless that is before their first slot (Knuth's algorithm R). */
  #remove(slot: number): void {
    const numbers = this.#numbers
    const mask = numbers.length - 1
    let gap = slot
    for (let at = (gap + SLOT) & mask; numbers[at + TOKENS] !== 0; at = (at + SLOT) & mask) {
      const first = ((numbers[at + ID] as number) << 2) & mask
      if (((at - first) & mask) < ((at - gap) & mask)) continue
      for (let field = 0; field < SLOT; field++)
        numbers[gap + field] = numbers[at + field] as number
      gap = at
    }
    numbers[gap + TOKENS] = 0
    this.#keys -= 1
    const isSparse = 16 * this.#keys * SLOT < numbers.length
    if (isSparse && numbers.length > SLOTS_MIN * SLOT) this.#resize(numbers.length / 2)
  }

  #resize(length: number): void {
    const former = this.#numbers
    this.#numbers = new Float64Array(length)
    for (let from = 0; from < former.length; from += SLOT) {
      if (former[from + TOKENS] === 0) continue
      const to = this.#find(former[from + ID] as number)
      for (let field = 0; field < SLOT; field++)
        this.#numbers[to + field] = former[from + field] as number
    }
  }
}
