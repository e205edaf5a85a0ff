import type { Counts } from '../../../../crdt/counts.ts'
import type { RuleState } from '../tables/rule-state.ts'
import type { NewWriter } from './counts-writer.ts'

/**
 * The local mode rules: their counts that must be synced to all nodes, and the acknowledgements.
 */
export class LocalModeRules {
  readonly #ruleStates: () => readonly RuleState[]
  readonly #newWriter: NewWriter

  constructor(ruleStates: () => readonly RuleState[], newWriter: NewWriter) {
    this.#ruleStates = ruleStates
    this.#newWriter = newWriter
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
    const writer = this.#newWriter(nowMs)
    let left = keysMax
    for (const { store } of this.#ruleStates()) {
      const taken = store.acknowledgements.takeUnsynced(sequence, left)
      for (const { row, sinceMs } of taken) writer.addOwnRows(store, row, sinceMs)
      left -= taken.length
    }
    return writer.finish()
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
