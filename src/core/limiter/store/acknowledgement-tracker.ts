/** Unacknowledged tokens of one key. */
interface UnacknowledgedKey {
  readonly row: number
  /** Tokens admitted by this node that some members may not know. */
  tokens: number
  /** The part of them that has not been sent yet, and the time of its first admission. */
  unsyncedTokens: number
  unsyncedSinceMs: number
}

/** A key to sync, with the time of its first unsent admission. */
export interface UnsyncedKey {
  readonly row: number
  readonly sinceMs: number
}

interface PendingSync {
  readonly sequence: number
  readonly entries: readonly { readonly key: UnacknowledgedKey; readonly tokens: number }[]
}

/**
 * Tracks this node's admissions of local mode keys until all nodes have them: first as unsent, then
 * as part of a numbered sync message that is not acknowledged yet. Tokens that are given back
 * meanwhile stay included.
 */
export class AcknowledgementTracker {
  readonly #keys = new Map<number, UnacknowledgedKey>()
  #unsynced = new Set<UnacknowledgedKey>()
  readonly #pendingSyncs: PendingSync[] = []
  #flushRequested = false

  get keyCount(): number {
    return this.#keys.size
  }

  get unsyncedKeys(): number {
    return this.#unsynced.size
  }

  /** Whether a key has too many unsent tokens to wait for the next sync message. */
  get flushRequested(): boolean {
    return this.#flushRequested
  }

  tokens(row: number): number {
    return this.#keys.get(row)?.tokens ?? 0
  }

  /** The maximum of all keys. */
  maxTokens(): number {
    let most = 0
    for (const { tokens } of this.#keys.values()) most = Math.max(most, tokens)
    return most
  }

  /**
   * The counts of the key have changed by an admission of `tokens`. More than `flushThreshold`
   * unsent tokens request a flush.
   */
  add(row: number, tokens: number, flushThreshold: number, nowMs: number): void {
    let key = this.#keys.get(row)
    if (key === undefined) {
      key = { row, tokens: 0, unsyncedTokens: 0, unsyncedSinceMs: nowMs }
      this.#keys.set(row, key)
    }
    if (!this.#unsynced.has(key)) {
      this.#unsynced.add(key)
      key.unsyncedTokens = 0
      key.unsyncedSinceMs = nowMs
    }
    key.tokens += tokens
    key.unsyncedTokens += tokens
    if (key.unsyncedTokens > flushThreshold) this.#flushRequested = true
  }

  /** Takes the first unsent keys, at most `most`. They are sent in sync message `sequence`. */
  takeUnsynced(sequence: number, most: number): UnsyncedKey[] {
    const entries: { key: UnacknowledgedKey; tokens: number }[] = []
    for (const key of this.#unsynced) {
      if (entries.length >= most) break
      entries.push({ key, tokens: key.unsyncedTokens })
      this.#unsynced.delete(key)
    }
    if (this.#unsynced.size === 0) this.#flushRequested = false
    if (entries.length > 0) this.#pendingSyncs.push({ sequence, entries })
    // A set that is reused keeps its removed entries alive: see
    // `cluster/routing/in-flight-table.ts`.
    if (entries.length > 0 && this.#unsynced.size === 0) this.#unsynced = new Set()
    return entries.map(({ key: { row, unsyncedSinceMs } }) => ({ row, sinceMs: unsyncedSinceMs }))
  }

  /** All members have the counts up to this sync message. */
  acknowledge(sequence: number): void {
    while ((this.#pendingSyncs[0]?.sequence ?? Number.POSITIVE_INFINITY) <= sequence) {
      for (const { key, tokens } of this.#pendingSyncs.shift()?.entries ?? []) {
        key.tokens -= tokens
        const isAcknowledged = key.tokens === 0 && !this.#unsynced.has(key)
        if (isAcknowledged && this.#keys.get(key.row) === key) this.#keys.delete(key.row)
      }
    }
  }

  /** The row will be used for another key. */
  removeKey(row: number): void {
    const key = this.#keys.get(row)
    if (key === undefined) return
    this.#keys.delete(row)
    this.#unsynced.delete(key)
  }
}
