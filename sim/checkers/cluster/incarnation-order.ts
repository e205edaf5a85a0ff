import type { NodeId } from '../../../crdt/node-id.ts'
import { currentActorOf } from '../model/reference-model.ts'
import type { Oracle } from '../oracle.ts'

/**
 * Invariant 22: a restart lowers nothing. Each process of a node has a greater incarnation than the
 * one before, so earlier admissions keep their own actor. This is not promised to a node whose
 * clock is set back to before its last start.
 */
export const incarnationOrder: Oracle = {
  invariant: 22,
  name: 'incarnations increase',
  watch({ world, judges, report }) {
    const last = new Map<NodeId, { readonly incarnation: number; readonly startedMs: number }>()
    const onNodeStart = (node: NodeId) => {
      const { incarnation } = currentActorOf(world, node)
      const startedMs = world.host(node).nowMs
      const previous = last.get(node)
      last.set(node, { incarnation, startedMs })
      if (previous === undefined || !judges(startedMs > previous.startedMs)) return
      if (incarnation > previous.incarnation) return
      report(`${node} started with incarnation ${incarnation} after ${previous.incarnation}`)
    }
    for (const id of world.liveNodes) onNodeStart(id)
    return { onNodeStart }
  },
}
