import type { NodeId } from '../../../crdt/node-id.ts'
import type { Limiter } from '../../../src/core/limiter/limiter.ts'
import type { KeyExport } from '../../../src/core/limiter/sync/levels-transfer.ts'

const NEXT_OWNER = 'next owner' as NodeId

/** What a node gets that takes over all keys. */
export function exportAll(limiter: Limiter, nowMs: number): KeyExport {
  return limiter.exportKeys(() => NEXT_OWNER, nowMs).get(NEXT_OWNER) ?? { counts: [], levels: [] }
}
