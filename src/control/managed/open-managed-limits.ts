import { withInternalRules } from '../../core/limiter/settlement.ts'
import type { Node } from '../../core/node/node.ts'
import type { RuleBook } from '../../rules/rule-book.ts'
import type { Clock } from '../../runtime/timing/clock.ts'
import type { EntryStore } from '../store/entry-store.ts'
import { ManagedLimits, type ManagedLimitsDependencies } from './managed-limits.ts'

interface OpeningOptions extends Pick<ManagedLimitsDependencies, 'ids' | 'hashesKeys' | 'log'> {
  readonly clock: Clock
}

/**
 * Opens the limits that operators have set at run time, and lets a new node enforce them. `file`: the
 * rules of the file, which the node has already.
 */
export async function openManagedLimits(
  node: Node,
  file: RuleBook,
  store: EntryStore,
  { clock, ...options }: OpeningOptions,
): Promise<ManagedLimits> {
  const nowMs = () => clock.nowMs()
  const limits = new ManagedLimits(file, { ...options, store, nowMs })
  await limits.load()
  const { book } = limits
  if (book !== file) {
    node.changeRules(withInternalRules(book.coreRules), nowMs())
    node.replica.peerMetadata.setRulesVersion(book.version)
  }
  return limits
}
