import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import type { Replica } from '../../../cluster/replica.ts'
import { compareStamps } from '../../../crdt/stamp.ts'
import { afterRecovery } from '../model/check-times.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/**
 * Invariant 28: when all faults have ended, all nodes soon have the same entries, and each entry has
 * the latest of the confirmed changes or a later one.
 */
export const entryConvergence: Oracle = {
  invariant: 28,
  name: 'entries converge',
  watch(context) {
    const { world, judges, report } = context
    if (!hasEntries(context)) return {}
    return afterRecovery(context, () => {
      const [first, ...others] = world.liveNodes.map((id) => world.host(id).node.replica)
      judges(first !== undefined)
      if (first === undefined) return
      const text = (replica: Replica) =>
        JSON.stringify([...replica.entries.versions.table.writes()])
      for (const other of others) {
        if (text(other) !== text(first))
          report(`${other.membership.self.id} has other entries than ${first.membership.self.id}`)
      }
      for (const write of world.confirmedEntryWrites) {
        const current = first.entries.versions.table.get(write.id)
        const isCurrent = current !== undefined && compareStamps(current.stamp, write.stamp) >= 0
        if (!isCurrent) report(`the confirmed change to ${write.value} is lost`)
      }
    })
  },
}

/**
 * Invariant 29: a confirmed change that is not the current one is in the history of a node. If the
 * author of its successor did not know it, the history says that it was lost.
 */
export const entryHistory: Oracle = {
  invariant: 29,
  name: 'replaced entries are in the history',
  watch(context) {
    const { world, judges, report } = context
    if (!hasEntries(context)) return {}
    return afterRecovery(context, () => {
      // Also nodes that were rolled back: their disks still have the changes.
      const isKnown = (write: EntryWrite) =>
        world.liveNodes.some((id) => {
          const { versions } = world.host(id).node.replica.entries
          const history = versions.historyOf(write.id)
          return history.some((item) => compareStamps(item.write.stamp, write.stamp) === 0)
        })
      for (const write of world.confirmedEntryWrites) {
        judges(true)
        if (!isKnown(write)) report(`no history has the confirmed change to ${write.value}`)
      }
    })
  },
}

function hasEntries({ experiment }: OracleContext): boolean {
  return (experiment.entryChanges ?? experiment.rollouts) !== undefined
}
