import type { NodeId } from '../../crdt/node-id.ts'
import { type ClusterQueries, defineQuery } from '../runtime/cluster/cluster-queries.ts'
import { isBoolean, isNumber, isText, withFields } from '../runtime/cluster/node-reports.ts'

/** A member with little processor time needs this long for one step. A silent one is dead by then. */
export const ANSWER_MS = 5_000

export interface MemberState {
  /** The fingerprint of its ring. */
  readonly view: number
  /** The version of its rules. */
  readonly rules: string
  /** Whether it may still get counts from members that have left, or have returned from a split. */
  readonly awaitsCounts: boolean
  readonly hasJoiners: boolean
  readonly hasAllLimits: boolean
  /** Whether it may decide keys of which it would be no replica in a large cluster. */
  readonly needsAllKeys: boolean
  /** The first start of a process of which it knows, without those of restored counts. */
  readonly firstStartMs: number
  /** The same with restored counts. */
  readonly sinceMs: number
}

/** `MemberSurvey` answers it, when all limits that the member has received are in force. */
export const STATE_QUERY = defineQuery({
  subject: 'state for backups',
  isQuestion: withFields<{ isAfterRestore: boolean }>({ isAfterRestore: isBoolean }),
  isReport: withFields<MemberState>({
    view: isNumber,
    rules: isText,
    awaitsCounts: isBoolean,
    hasJoiners: isBoolean,
    hasAllLimits: isBoolean,
    needsAllKeys: isBoolean,
    firstStartMs: isNumber,
    sinceMs: isNumber,
  }),
  timeoutMs: ANSWER_MS,
})

/**
 * Waits until these members enforce all limits that they have received. Returns the names of those that
 * do not in time. A member reports its state only when they are in force.
 */
export async function waitUntilApplied(
  queries: ClusterQueries,
  members: readonly NodeId[],
  timeoutMs: number,
): Promise<readonly string[]> {
  return (await queries.ask({ ...STATE_QUERY, timeoutMs }, { isAfterRestore: false }, members))
    .missing
}
