import { EVIDENCE, type Evidence } from './evidence.ts'

/** What the operator has said about evidence. */
export interface EvidenceOptions {
  /** Kinds that this node does not use, also if a peer reports them. */
  readonly ignoreEvidence?: readonly Evidence[] | undefined
  /** Whether the names of the seeds list every node, also one that is cut off. */
  readonly seedsListAllNodes?: boolean | undefined
}

/** The sides of a split that may enforce the full limits without breaking the promise of any rule. */
export type SidesWithFullLimits = 'any' | 'majority' | 'none'

/**
 * Decides what evidence is worth. In Docker Swarm or with Consul, a name lists only reachable nodes, so
 * each side of a split finds the other one unlisted. Unless the operator rules that out, a side
 * accepts a name only if the full limits would be safe even though the missing members are alive.
 * Otherwise it doubts the evidence, and the member is only `presumed ended`.
 */
export class EvidenceRules {
  readonly #options: EvidenceOptions
  readonly #sidesWithFullLimits: () => SidesWithFullLimits

  constructor(
    options: EvidenceOptions = {},
    sidesWithFullLimits = (): SidesWithFullLimits => 'any',
  ) {
    this.#options = options
    this.#sidesWithFullLimits = sidesWithFullLimits
  }

  ignores(kind: Evidence): boolean {
    return this.#options.ignoreEvidence?.includes(kind) === true
  }

  /** `isMajority`: whether this side has more than half of all votes. */
  accepts(kind: Evidence, isMajority: boolean): boolean {
    if (this.ignores(kind)) return false
    if (!EVIDENCE[kind].needsCompleteName || this.#options.seedsListAllNodes === true) return true
    const sides = this.#sidesWithFullLimits()
    return sides === 'any' || (sides === 'majority' && isMajority)
  }
}
