import { pino } from 'pino'
import { ManagedLimits } from '../../../src/control/managed/managed-limits.ts'
import { Rollouts } from '../../../src/control/rollouts/rollouts.ts'
import { ReplicatedEntryStore } from '../../../src/control/store/replicated-entry-store.ts'
import { LIMIT_IDS } from '../core/entries.ts'
import type { MemoryNode } from '../in-process/memory-node.ts'

/** The limits of a node that are set at run time, in memory. The node enforces them. */
export function memoryLimits(node: MemoryNode): ManagedLimits {
  const nowMs = () => node.nowMs
  const log = pino({ level: 'silent' })
  const { replica } = node
  const store = new ReplicatedEntryStore({ replica, nowMs, log, entryLog: undefined })
  const limits = new ManagedLimits(node.book, { store, log, nowMs, ids: LIMIT_IDS })
  limits.start((book) => node.driver.changeRules(book))
  return limits
}

/** The rollouts of these limits. */
export function memoryRollouts(node: MemoryNode, limits: ManagedLimits): Rollouts {
  const log = pino({ level: 'silent' })
  const rollouts = new Rollouts({ limits, replica: node.replica, log })
  void limits.useCanaries(rollouts)
  return rollouts
}
