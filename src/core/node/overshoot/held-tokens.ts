import { keyId } from '../../limiter/key-hash.ts'
import type { Admission } from './report-channel.ts'

export interface HeldKey {
  readonly hashHi: number
  tokens: number
  /** No held token was admitted before this time. */
  sinceMs: number
}

/** For each key, the tokens that this node has admitted at once and no owner has acknowledged. */
export class HeldTokens {
  /** By `keyId`. */
  readonly #keys = new Map<number, HeldKey>()

  of(id: number): Readonly<HeldKey> | undefined {
    return this.#keys.get(id)
  }

  add({ key, cost, admittedMs }: Admission): void {
    const held = this.#keys.get(keyId(key))
    if (held !== undefined) held.tokens += cost
    else this.#keys.set(keyId(key), { hashHi: key.hi, tokens: cost, sinceMs: admittedMs })
  }

  release({ key, cost, admittedMs }: Admission): void {
    const held = this.#keys.get(keyId(key))
    if (held === undefined) return
    held.tokens -= cost
    held.sinceMs = admittedMs
    if (held.tokens <= 0) this.#keys.delete(keyId(key))
  }

  /** Throws unless these admissions have exactly the held tokens. */
  assertEqual(admissions: readonly Admission[]): void {
    const rest = new Map([...this.#keys].map(([id, { tokens }]) => [id, tokens]))
    for (const { key, cost } of admissions) rest.set(keyId(key), (rest.get(keyId(key)) ?? 0) - cost)
    for (const [id, tokens] of rest)
      if (tokens !== 0) throw new Error(`key ${id} has ${tokens} held tokens without an admission`)
  }
}
