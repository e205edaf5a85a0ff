import type { KeyListener } from '../../../core/limiter/key-hash.ts'

/** A node dials each address of its seeds within this time, so it has met every node that refuses its key. */
export const PROOF_MS = 15_000
/** Of all keys together, each with `ENTRY_CHARACTERS` more: about 100,000 keys of the usual length. */
const CHARACTERS_MAX = 8_000_000
const ENTRY_CHARACTERS = 50
const RECENT_MAX = 256

/**
 * Whether a node has the right cluster key. Until that is proven, it can take its counts along to any other
 * key. Afterwards it holds the counts of its cluster, and refuses the key of another one.
 */
export class UnprovenKey {
  isProven = false
  #texts: Set<string> | undefined = new Set()
  /** A search of `#texts` for each check would be slow, so keys are added in batches. */
  readonly #recent: string[] = []
  #characters = 0
  #acceptedSinceMs: number | undefined

  get hasTexts(): boolean {
    return this.#texts !== undefined
  }

  /** The keys of checks so far. Their counts are stored under hashes that depend on the cluster key. */
  get texts(): readonly string[] {
    this.#addRecent()
    return [...(this.#texts ?? [])]
  }

  readonly onKey: KeyListener = (text) => {
    if (this.#texts !== undefined && this.#recent.push(text) >= RECENT_MAX) this.#addRecent()
  }

  #addRecent(): void {
    const texts = this.#texts
    for (const text of this.#recent.splice(0)) {
      if (texts === undefined || this.#characters >= CHARACTERS_MAX || texts.has(text)) continue
      this.#characters += text.length + ENTRY_CHARACTERS
      // A part of a string would keep the whole request in memory.
      texts.add(` ${text}`.slice(1))
    }
  }

  /**
   * `isAccepted`: the node is ready, and links open with all nodes that answer. `needsTexts`: the hashes may
   * change for another reason.
   */
  observe(isAccepted: boolean, nowMs: number, needsTexts = false): void {
    this.#acceptedSinceMs = isAccepted ? (this.#acceptedSinceMs ?? nowMs) : undefined
    this.isProven ||= nowMs - (this.#acceptedSinceMs ?? nowMs) >= PROOF_MS
    if (!this.isProven || needsTexts || this.#texts === undefined) return
    this.#texts = undefined
    this.#recent.length = 0
  }
}
