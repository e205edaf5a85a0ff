import type { Counts, CountsBlock } from '../../../../crdt/counts.ts'
import type { Actor } from '../../../../crdt/node-id.ts'
import type { KeyHash } from '../key-hash.ts'
import type { CountsMessageBounds } from '../sync/counts-writer.ts'
import { entryEnd } from '../sync/merge-counts.ts'

/** A block without its entries. */
export type BlockHead = Omit<CountsBlock, 'entries'>

export interface CountsRow {
  readonly actor: Actor
  /** `offset, n, count × n` for each limit, as in a block. */
  readonly numbers: readonly number[]
}

/** All rows of one key in one table. */
export interface KeyCounts extends KeyHash {
  /** The same object for all keys of the table. */
  readonly head: BlockHead
  readonly rows: readonly CountsRow[]
}

/** The keys in messages that `CountsWriter` has written at one time. A key may continue in the next message. */
export function keysIn(messages: readonly Counts[]): KeyCounts[] {
  const tables = new Map<string, { head: BlockHead; last?: KeyCounts & { rows: CountsRow[] } }>()
  const keys: KeyCounts[] = []
  for (const { actors, blocks } of messages) {
    for (const { entries, ...head } of blocks) {
      const id = JSON.stringify(head)
      const table = tables.get(id) ?? { head }
      tables.set(id, table)
      for (let at = 0; at < entries.length;) {
        const end = entryEnd(entries, at, head.sliceMs.length)
        const [hi, lo] = [entries[at] as number, entries[at + 1] as number]
        if (table.last?.hi !== hi || table.last.lo !== lo) {
          table.last = { hi, lo, head: table.head, rows: [] }
          keys.push(table.last)
        }
        const actor = actors[entries[at + 2] as number] as Actor
        table.last.rows.push({ actor, numbers: entries.slice(at + 3, end) })
        at = end
      }
    }
  }
  return keys
}

/** The reverse of `keysIn`. Each message has one block, and whole keys if they fit. */
export class KeyCountsPacker {
  readonly #bounds: Omit<CountsMessageBounds, 'rulesMax'>
  readonly #onMessage: (counts: Counts) => void
  #head: BlockHead | undefined
  #actors: Actor[] = []
  #entries: number[] = []

  constructor(bounds: Omit<CountsMessageBounds, 'rulesMax'>, onMessage: (counts: Counts) => void) {
    this.#bounds = bounds
    this.#onMessage = onMessage
  }

  add({ head, hi, lo, rows }: KeyCounts): void {
    const size = rows.reduce((sum, { numbers }) => sum + 3 + numbers.length, 0)
    if (!this.#hasHead(head) || !this.#hasRoom(size, rows.length)) this.flush()
    this.#head = head
    for (const { actor, numbers } of rows) {
      if (!this.#hasRoom(3 + numbers.length, 1)) this.flush()
      this.#entries.push(hi, lo, this.#indexOf(actor), ...numbers)
    }
  }

  flush(): void {
    if (this.#head === undefined || this.#entries.length === 0) return
    this.#onMessage({ actors: this.#actors, blocks: [{ ...this.#head, entries: this.#entries }] })
    this.#actors = []
    this.#entries = []
  }

  #hasHead(head: BlockHead): boolean {
    return head === this.#head || JSON.stringify(head) === JSON.stringify(this.#head)
  }

  #hasRoom(numbers: number, actors: number): boolean {
    const { numbersMax, actorsMax } = this.#bounds
    return this.#entries.length + numbers <= numbersMax && this.#actors.length + actors <= actorsMax
  }

  #indexOf(actor: Actor): number {
    const known = this.#actors.findIndex(({ node, incarnation, credit }) => {
      return incarnation === actor.incarnation && credit === actor.credit && node === actor.node
    })
    return known >= 0 ? known : this.#actors.push(actor) - 1
  }
}
