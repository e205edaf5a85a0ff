import type { Counts } from '../../../../crdt/counts.ts'
import type { Deferral } from '../store/dirty-keys.ts'
import type { KeyStore } from '../store/key-store.ts'
import type { RuleState } from '../tables/rule-state.ts'
import { type NewWriter, writeByRecipient } from './counts-writer.ts'

interface Tables {
  present(): readonly RuleState[]
  /** The tables of former limits. */
  former(): readonly RuleState[]
  isInternal(tableName: string): boolean
}

type VisitKey = (store: KeyStore, key: number) => void

/** Takes this node's unsent counts from all tables, for gossip. `DeltaState` describes the methods. */
export class Deltas {
  readonly #self: string
  readonly #newWriter: NewWriter
  readonly #tables: Tables

  constructor(self: string, newWriter: NewWriter, tables: Tables) {
    this.#self = self
    this.#newWriter = newWriter
    this.#tables = tables
  }

  take(sinceMs: number, nowMs: number, keysMax = Number.POSITIVE_INFINITY): Counts[] {
    const writer = this.#newWriter(nowMs)
    this.#takeDirtyKeys(keysMax, (store, key) => writer.addOwnRows(store, key, sinceMs))
    return writer.finish()
  }

  takeUrgent(sinceMs: number, nowMs: number, keysMax: number): Counts[] {
    const writer = this.#newWriter(nowMs)
    this.#takeUrgentKeys(keysMax, (store, key) => writer.addOwnRows(store, key, sinceMs))
    return writer.finish()
  }

  takeByRecipient<Recipient extends string>(
    recipientsOf: (hashHi: number) => readonly Recipient[],
    sinceMs: number,
    nowMs: number,
    keysMax = Number.POSITIVE_INFINITY,
    defers?: (recipient: Recipient, hashHi: number) => boolean,
  ): Map<Recipient, Counts[]> {
    return writeByRecipient<Recipient>(this.#newWriter, nowMs, (writerOf) => {
      this.#takeDirtyKeys(keysMax, (store, key) => {
        const { dirtyKeys, table, tableName } = store
        const hi = table.hi(key)
        // Weir's own rules record resets and slots, whose urgency no burst describes.
        const mayWait = !dirtyKeys.isUrgent(key) && !this.#tables.isInternal(tableName)
        const replicas = recipientsOf(hi)
        const earlier = dirtyKeys.deferralOf(key)
        let waiting: readonly Recipient[] | undefined
        for (let at = 0; at < replicas.length; at++) {
          const replica = replicas[at] as Recipient
          if (replica === this.#self || (earlier && hasServed(earlier, replica))) continue
          if (!mayWait || !defers?.(replica, hi)) writerOf(replica).addOwnRows(store, key, sinceMs)
          else waiting = waiting ? [...waiting, replica] : [replica]
        }
        if (waiting)
          dirtyKeys.defer(key, { replicas, waiting, sinceMs: earlier?.sinceMs ?? sinceMs })
      })
    })
  }

  resumeDeferred<Recipient extends string>(defers?: (recipient: Recipient) => boolean): void {
    const goesOnWaiting = defers && ((replica: string) => defers(replica as Recipient))
    for (const { store } of this.#allTables()) store.dirtyKeys.resume(goesOnWaiting)
  }

  takeUrgentByRecipient<Recipient extends string>(
    recipientsOf: (hashHi: number) => readonly Recipient[],
    sinceMs: number,
    nowMs: number,
    keysMax: number,
  ): Map<Recipient, Counts[]> {
    return writeByRecipient<Recipient>(this.#newWriter, nowMs, (writerOf) => {
      this.#takeUrgentKeys(keysMax, (store, key) => {
        store.dirtyKeys.markSent(key)
        for (const recipient of recipientsOf(store.table.hi(key))) {
          if (recipient !== this.#self) writerOf(recipient).addOwnRows(store, key, sinceMs)
        }
      })
    })
  }

  #takeUrgentKeys(keysMax: number, visit: VisitKey): void {
    let left = keysMax
    for (const { store } of this.#tables.present()) {
      const keys = store.dirtyKeys.takeFlushRequests(left)
      for (const key of keys) visit(store, key)
      left -= keys.length
    }
  }

  /** Takes the keys with unsent admissions, oldest first. They count as sent from now on. */
  #takeDirtyKeys(keysMax: number, visit: VisitKey): void {
    let left = keysMax
    for (const { store } of this.#allTables()) {
      const waiting = store.dirtyKeys.size
      if (waiting === 0 && !store.dirtyKeys.flushRequested) continue
      for (const key of store.dirtyKeys.take(left)) visit(store, key)
      left -= Math.min(left, waiting)
    }
  }

  #allTables(): readonly RuleState[] {
    const former = this.#tables.former()
    return former.length === 0 ? this.#tables.present() : [...former, ...this.#tables.present()]
  }
}

function hasServed({ replicas, waiting }: Deferral, replica: string): boolean {
  return replicas.includes(replica) && !waiting.includes(replica)
}
