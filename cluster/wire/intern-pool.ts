import { type Actor, internId, type NodeId } from '../../crdt/node-id.ts'
import type { MemberRecord } from '../message.ts'
import { MEMBERS_MAX } from './resource-limits.ts'

/**
 * Shares equal values that many frames contain. Frames repeat the same member records and actors,
 * and decoding creates new strings for each frame. A shared string takes less memory, and a map
 * finds it by identity without comparing characters. Correctness does not depend on this cache.
 */

/** The last decoded record of each node. Records are immutable, so they can be shared. */
const records = new Map<NodeId, MemberRecord>()
/** The last decoded actor of each node. */
const actors = new Map<NodeId, Actor>()

/** Returns the earlier record if it is equal. */
export function internRecord(record: MemberRecord): MemberRecord {
  const known = records.get(record.id)
  if (known !== undefined && isSameRecord(known, record)) return known
  const fresh = { ...record, id: internId(record.id) }
  addToPool(records, fresh.id, fresh)
  return fresh
}

/** Returns the earlier actor if it is equal. */
export function internActor(node: NodeId, incarnation: number): Actor {
  const known = actors.get(node)
  if (known?.incarnation === incarnation) return known
  const fresh = { node: internId(node), incarnation }
  addToPool(actors, fresh.node, fresh)
  return fresh
}

export function forgetInterned(node: NodeId): void {
  records.delete(node)
  actors.delete(node)
}

function addToPool<Value>(values: Map<NodeId, Value>, node: NodeId, value: Value): void {
  if (values.size >= MEMBERS_MAX && !values.has(node)) values.clear()
  values.set(node, value)
}

function isSameRecord(a: MemberRecord, b: MemberRecord): boolean {
  return (
    a.state === b.state &&
    a.incarnation === b.incarnation &&
    a.refutation === b.refutation &&
    a.name === b.name &&
    a.addresses.length === b.addresses.length &&
    a.addresses.every((address, index) => address === b.addresses[index])
  )
}
