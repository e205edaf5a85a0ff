import type { NodeId } from '../../../crdt/node-id.ts'

/**
 * An operator changes an entry at a node, as `src/control/store/` does in production. Nothing
 * happens if the node is down. Times count from when the cluster is ready.
 */
export interface EntryChange {
  readonly atMs: number
  readonly node: NodeId
  /** The name of the entry. */
  readonly entry: string
  /** Null removes the entry. */
  readonly value: string | null
}
