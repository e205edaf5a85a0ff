import type { CountsBlock } from '../../../crdt/counts.ts'

/** The counts of one actor for one key under one limit, in a block. */
export interface CountEntry {
  readonly hashHi: number
  readonly hashLo: number
  /** An index into the actors of the message. */
  readonly actor: number
  readonly limit: number
  /** The slice of the first count. */
  readonly firstSlice: number
  readonly counts: readonly number[]
  /** The index of the first count in the numbers of the block. */
  readonly at: number
}

/** Reads the flat numbers of a block, without the code under test. */
export function countEntriesOf({ sliceMs, base, entries }: CountsBlock): CountEntry[] {
  const all: CountEntry[] = []
  for (let at = 0; at < entries.length;) {
    const [hashHi, hashLo, actor] = entries.slice(at, at + 3) as [number, number, number]
    at += 3
    for (let limit = 0; limit < sliceMs.length; limit++) {
      const [offset, length] = entries.slice(at, at + 2) as [number, number]
      at += 2
      const firstSlice = (base[limit] as number) + offset
      all.push({
        hashHi,
        hashLo,
        actor,
        limit,
        firstSlice,
        counts: entries.slice(at, at + length),
        at,
      })
      at += length
    }
  }
  return all
}
