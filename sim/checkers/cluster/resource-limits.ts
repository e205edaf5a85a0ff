import { FORWARDS_PENDING_MAX } from '../../../cluster/routing/resource-limits.ts'
import { MEMBERS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { LEASED_KEYS_MAX } from '../../../src/core/limiter/store/issued-leases.ts'
import type { Node } from '../../../src/core/node/node.ts'
import { every } from '../model/check-times.ts'
import type { Oracle } from '../oracle.ts'

/**
 * Invariant 18: tables, queues and caches stay within their named limits, as far as a node exposes
 * them: rows and keys of each rule, keys to be sent, pending forwards, members, links.
 */
export const resourceLimits: Oracle = {
  invariant: 18,
  name: 'resource limits hold',
  watch({ world, experiment, judges, report }) {
    const rowsMax = experiment.keysMax ?? 1_024
    return every(300, () => {
      for (const id of world.liveNodes) {
        judges(true)
        checkSizes(world.host(id).node, rowsMax, world.nodeIds, (table, size, max) => {
          if (size > max) report(`${id} ${table}: ${size} of at most ${max}`, `${id} ${table}`)
        })
      }
    })
  },
}

function checkSizes(
  { limiter, replica }: Node,
  rowsMax: number,
  ids: readonly NodeId[],
  check: (table: string, size: number, max: number) => void,
): void {
  const { membership } = replica
  for (const { rule, store } of limiter.rules) {
    check(`rows of ${rule.name}`, store.table.highWaterRow, rowsMax)
    check(`keys of ${rule.name}`, store.table.keyCount, rowsMax)
    check(`leased keys of ${rule.name}`, store.issuedLeases.keyCount, LEASED_KEYS_MAX)
    check(`unsent keys of ${rule.name}`, store.dirtyKeys.size, rowsMax)
  }
  check('pending forwards', replica.pending, FORWARDS_PENDING_MAX)
  check('members', membership.records.length, Math.min(MEMBERS_MAX, ids.length))
  check('links', membership.linkedPeers().length, ids.length - 1)
}
