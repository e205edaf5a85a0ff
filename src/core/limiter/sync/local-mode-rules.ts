import type { Counts } from '../../../../crdt/counts.ts'
import type { RuleState } from '../tables/rule-state.ts'

/** Writes this node's own counts of a key, from the slice of `sinceMs` on. */
export type WriteOwnCounts = (state: RuleState, key: number, sinceMs: number) => void

/**
 * The local mode rules: their counts that must be synced to all nodes, and the acknowledgements.
 */
export class LocalModeRules {
  readonly #ruleStates: () => readonly RuleState[]
  readonly #collectCounts: (nowMs: number, writeCounts: (write: WriteOwnCounts) => void) => Counts[]

  constructor(
    ruleStates: () => readonly RuleState[],
    collectCounts: (nowMs: number, writeCounts: (write: WriteOwnCounts) => void) => Counts[],
  ) {
    this.#ruleStates = ruleStates
    this.#collectCounts = collectCounts
  }

  get hasRules(): boolean {
    return this.#ruleStates().length > 0
  }

  get dirtyKeys(): number {
    return this.#ruleStates().reduce(
      (keys, { store }) => keys + store.acknowledgements.unsyncedKeys,
      0,
    )
  }

  get flushRequested(): boolean {
    return this.#ruleStates().some(({ store }) => store.acknowledgements.flushRequested)
  }

  /**
   * Takes this node's own counts of unsent keys, at most `keysMax`. They belong to sync message
   * `sequence` from now on.
   */
  takeSyncCounts(sequence: number, nowMs: number, keysMax: number): Counts[] {
    return this.#collectCounts(nowMs, (write) => {
      let left = keysMax
      for (const state of this.#ruleStates()) {
        const taken = state.store.acknowledgements.takeUnsynced(sequence, left)
        for (const { row, sinceMs } of taken) write(state, row, sinceMs)
        left -= taken.length
      }
    })
  }

  acknowledge(sequence: number): void {
    for (const { store } of this.#ruleStates()) store.acknowledgements.acknowledge(sequence)
  }

  isWithinQuota(members: number): boolean {
    return this.#ruleStates().every((state) => {
      return state.store.acknowledgements.maxTokens() <= state.quota(members)
    })
  }
}
