import { EVIDENCE, type Evidence } from './evidence.ts'

/** What the operator has said about evidence. */
export interface EvidenceOptions {
  /** Kinds that this node does not use, also if a peer reports them. */
  readonly ignoreEvidence?: readonly Evidence[] | undefined
  /** Whether the names of the seeds list every node, also one that is cut off. */
  readonly seedsListAllNodes?: boolean | undefined
}

/**
 * Decides what evidence is worth. In Docker Swarm or with Consul, a name lists only reachable nodes, so
 * each side of a split finds the other one unlisted. A name therefore
 * counts only if the operator has said that it lists all nodes. Otherwise this node doubts
 * the evidence, and the member is only `presumed ended`.
 *
 * That applies to a majority, too. If 3 of 5 nodes dropped the other 2, and one of the 3 then changed
 * sides, 2 of 3 and 3 of 5 would both be majorities.
 */
export class EvidenceRules {
  readonly #options: EvidenceOptions

  constructor(options: EvidenceOptions = {}) {
    this.#options = options
  }

  ignores(kind: Evidence): boolean {
    return this.#options.ignoreEvidence?.includes(kind) === true
  }

  accepts(kind: Evidence): boolean {
    if (this.ignores(kind)) return false
    return !EVIDENCE[kind].needsCompleteName || this.#options.seedsListAllNodes === true
  }
}
