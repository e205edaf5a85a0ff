import type { NodeId } from '../../crdt/node-id.ts'
import type { Evidence } from './evidence/evidence.ts'
import type { Vote } from './votes.ts'

/** What a node knows about a member that is suspect or dead. */
export interface Absence {
  readonly id: NodeId
  /** For how long the member has been unreachable. */
  readonly forMs: number
  /** For how long it has been in the state `dead`. */
  readonly deadForMs: number
  /** Empty while the member may be alive. */
  readonly evidence: readonly Evidence[]
  /** Evidence that the node does not accept. */
  readonly doubtedEvidence?: readonly Evidence[]
  readonly vote: Vote
}
