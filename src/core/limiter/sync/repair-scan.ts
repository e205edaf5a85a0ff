import type { Counts, RequestedBuckets } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { digestBucketOf } from '../../../../crdt/slice-digest.ts'
import type { ActorTable } from '../store/actor-table.ts'
import type { KeyStore } from '../store/key-store.ts'
import { HEAD } from '../store/key-table.ts'
import { hasSlowLimit } from '../tables/persisted-rules.ts'
import { type CountsWriter, creditRowsFirst } from './counts-writer.ts'

/** Where a scan continues: an index into the rules, and a row. */
export interface ScanCursor {
  readonly rule: number
  readonly row: number
  /** For each requested rule, the row before which a repair ends. */
  readonly endRows?: readonly number[]
  /** The tables when a visit of all keys began. Tables come and go meanwhile. */
  readonly stores?: readonly KeyStore[]
  /** Whether `visitSlowLimitsFirst` has only tables of fast limits left. */
  readonly isPastSlowLimits?: boolean
}

/** Selects entries by their key and the node that wrote them. */
export type EntryFilter = (hashHi: number, writer: NodeId) => boolean

type FindStore = (rule: string) => KeyStore | undefined

export interface RepairRequest {
  readonly buckets: readonly RequestedBuckets[]
  readonly cursor: ScanCursor
  readonly rowsMax: number
  /** The batch ends when it contains more numbers than this. */
  readonly numbersMax: number
  readonly filter: EntryFilter | undefined
}

/** Starts a repair of these buckets. Rows that are added after the start are not sent. */
export function startRepair(buckets: readonly RequestedBuckets[], findStore: FindStore) {
  const endRows = buckets.map(({ rule }) => findStore(rule)?.table.highWaterRow ?? 0)
  return { rule: 0, row: 0, endRows }
}

/** Writes the entries of a repair from `cursor` on, with a bounded number of rows per call. */
export function nextRepairBatch(
  { buckets, cursor, rowsMax, numbersMax, filter }: RepairRequest,
  { findStore, actors }: { readonly findStore: FindStore; readonly actors: ActorTable },
  writer: CountsWriter,
): { counts: Counts[]; next: ScanCursor | undefined } {
  const { endRows } = cursor
  let { rule, row } = cursor
  for (let rowsRead = 0; rule < buckets.length; rule++, row = 0) {
    const { rule: name, bits } = buckets[rule] as RequestedBuckets
    const store = findStore(name)
    const endRow = endRows?.[rule] ?? store?.table.highWaterRow ?? 0
    for (; store !== undefined && row < endRow; row++) {
      if (rowsRead++ >= rowsMax || writer.numbersWritten > numbersMax) {
        return { counts: writer.finish(), next: { ...cursor, rule, row } }
      }
      if (!store.table.hasFlag(row, HEAD) || !isBucketRequested(bits, store.table.hi(row))) continue
      const hashHi = store.table.hi(row)
      const rows = creditRowsFirst(store, row)
      const isSelected = (one: number) => filter?.(hashHi, actors.get(store.table.actor(one)).node)
      writer.addRows(store, filter === undefined ? rows : rows.filter(isSelected))
    }
  }
  return { counts: writer.finish(), next: undefined }
}

/** Visits the keys in at most `rowsMax` rows. Returns where to continue, or undefined after the last row. */
export function visitKeys(
  listStores: () => readonly KeyStore[],
  cursor: ScanCursor,
  rowsMax: number,
  visit: (store: KeyStore, key: number) => void,
): ScanCursor | undefined {
  const { stores = listStores() } = cursor
  let { rule, row } = cursor
  for (let rowsRead = 0; rule < stores.length; rule++, row = 0) {
    const store = stores[rule] as KeyStore
    for (; row < store.table.highWaterRow; row++) {
      if (rowsRead++ >= rowsMax) return { rule, row, stores }
      if (store.table.hasFlag(row, HEAD)) visit(store, row)
    }
  }
  return undefined
}

/**
 * Like `visitKeys`, but the tables with a slow limit come first. No call visits both kinds of tables, so
 * the caller can pause or stop between them.
 */
export function visitSlowLimitsFirst(
  listStores: () => readonly KeyStore[],
  cursor: ScanCursor,
  rowsMax: number,
  visit: (store: KeyStore, key: number) => void,
): ScanCursor | undefined {
  const { isPastSlowLimits = false } = cursor
  const slow = () => listStores().filter(hasSlowLimit)
  const fast = () => listStores().filter((store) => !hasSlowLimit(store))
  const next = visitKeys(isPastSlowLimits ? fast : slow, cursor, rowsMax, visit)
  if (next !== undefined) return { ...next, isPastSlowLimits }
  if (isPastSlowLimits || fast().every(({ table }) => table.keyCount === 0)) return undefined
  return { rule: 0, row: 0, isPastSlowLimits: true }
}

/** Whether the peer requested the digest bucket that contains this key. */
function isBucketRequested(bits: Uint8Array, hashHi: number): boolean {
  const bucket = digestBucketOf(hashHi)
  return ((bits[bucket >> 3] as number) & (1 << (bucket & 7))) !== 0
}
