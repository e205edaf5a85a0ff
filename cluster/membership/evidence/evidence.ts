interface Properties {
  /** Whether it still counts if a frame of the member arrives afterwards. A new link ends all evidence. */
  readonly survivesContact: boolean
  /** Whether the platform has removed the member. It is then shown as `left`, and no longer dialled. */
  readonly isRemoval: boolean
  /** Whether it relies on a name that lists all nodes. See `EvidenceRules`. */
  readonly needsCompleteName: boolean
}

/**
 * Signs that the process of a silent member has ended. A new kind needs a row at the end of this table,
 * because the order is on the wire, and a source in `evidence-sources.ts`.
 */
export const EVIDENCE = {
  /** It has closed its link, and its host refuses connections. That comes so soon that frames may still be under way. */
  refused: { survivesContact: true, isRemoval: false, needsCompleteName: false },
  /** It has closed its links, and has not come back. */
  closed: { survivesContact: false, isRemoval: false, needsCompleteName: false },
  /** Its address has left the name of the seeds. */
  unlisted: { survivesContact: false, isRemoval: true, needsCompleteName: true },
} as const satisfies Record<string, Properties>

export type Evidence = keyof typeof EVIDENCE
export const EVIDENCE_KINDS = Object.keys(EVIDENCE) as readonly Evidence[]
