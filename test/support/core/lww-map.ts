import { compareStamps, type Stamp } from '../../../crdt/stamp.ts'
import type { Lattice } from './lattice.ts'

/**
 * A map in which the last writer of each key wins. It is the model with which tests compare `EntryTable`.
 *
 * The map keeps the latest write of each key. A deletion is a write, too: it stays as a tombstone,
 * because otherwise an older write that arrives late would restore the key. Writes are ordered by
 * their hybrid timestamp and then by their node, which gives the same order on every node. Source:
 * Shapiro et al., "A comprehensive study of Convergent and Commutative Replicated Data Types",
 * 2011, section 3.2.
 */
export type LwwMap<Value> = ReadonlyMap<string, Write<Value>>

export type Write<Value> = SetWrite<Value> | DeleteWrite

export interface SetWrite<Value> {
  readonly type: 'set'
  readonly stamp: Stamp
  readonly value: Value
}

export interface DeleteWrite {
  readonly type: 'delete'
  readonly stamp: Stamp
}

/**
 * Changes and merges maps with one type of value. States are immutable. A single write is itself a
 * state, so replicating it means merging it.
 */
export class LwwMapLattice<Value> implements Lattice<LwwMap<Value>> {
  readonly #compareValues: (a: Value, b: Value) => number

  /**
   * `compareValues` is any total order in which 0 means equal values. It chooses between two values
   * with the same stamp. Only a faulty node writes these, and replicas converge even then.
   */
  constructor(compareValues: (a: Value, b: Value) => number) {
    this.#compareValues = compareValues
  }

  bottom(): LwwMap<Value> {
    return new Map()
  }

  set(map: LwwMap<Value>, key: string, value: Value, stamp: Stamp): LwwMap<Value> {
    return this.merge(map, new Map([[key, { type: 'set', stamp, value }]]))
  }

  delete(map: LwwMap<Value>, key: string, stamp: Stamp): LwwMap<Value> {
    return this.merge(map, new Map([[key, { type: 'delete', stamp }]]))
  }

  merge(a: LwwMap<Value>, b: LwwMap<Value>): LwwMap<Value> {
    const merged = new Map(a)
    for (const [key, write] of b) {
      const current = merged.get(key)
      if (current === undefined || this.#compare(write, current) > 0) merged.set(key, write)
    }
    return merged
  }

  equals(a: LwwMap<Value>, b: LwwMap<Value>): boolean {
    if (a.size !== b.size) return false
    for (const [key, write] of a) {
      const other = b.get(key)
      if (other === undefined || this.#compare(write, other) !== 0) return false
    }
    return true
  }

  #compare(a: Write<Value>, b: Write<Value>): number {
    const order = compareStamps(a.stamp, b.stamp)
    if (order !== 0) return order
    if (a.type === 'delete') return b.type === 'delete' ? 0 : 1
    return b.type === 'delete' ? -1 : this.#compareValues(a.value, b.value)
  }
}
