import type { NodeId } from '../../crdt/node-id.ts'
import type { Vote } from '../partition/votes.ts'

/**
 * Signs that the process of a silent member has ended. Their order is on the wire.
 *
 * - `refused`: its host refuses connections to its port.
 * - `closed`: it has closed its links, and has not come back.
 * - `unlisted`: its address has left the name of the seeds.
 */
export const EVIDENCE_KINDS = ['refused', 'closed', 'unlisted'] as const
export type Evidence = (typeof EVIDENCE_KINDS)[number]

/** What a node knows about a member that is suspect or dead. */
export interface Absence {
  readonly id: NodeId
  /** For how long the member has been unreachable. */
  readonly forMs: number
  /** For how long it has been in the state `dead`. */
  readonly deadForMs: number
  /** Empty while the member may be alive. */
  readonly evidence: readonly Evidence[]
  readonly vote: Vote
}
