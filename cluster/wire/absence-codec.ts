import type { NodeId } from '../../crdt/node-id.ts'
import type { Absence } from '../membership/absence.ts'
import { EVIDENCE_KINDS, type Evidence } from '../membership/evidence/evidence.ts'
import type { FrameReader } from './frame-reader.ts'
import { NODE_ID_BYTES_MAX } from './resource-limits.ts'

/** A vote is sent as a number of such parts. */
const ALL_PARTS = 2 ** 30
/** The low half of a word has a bit for each accepted kind of evidence, and the high half for each doubted one. */
const DOUBTED_SHIFT = 16

export function encodeAbsence(absence: Absence): unknown[] {
  const { id, forMs, deadForMs, evidence, doubtedEvidence = [], vote } = absence
  const bits = bitsOf(evidence) | (bitsOf(doubtedEvidence) << DOUBTED_SHIFT)
  return [id, forMs, deadForMs, bits, Math.round(vote.part * ALL_PARTS), vote.isOutvoted]
}

export function decodeAbsence(item: FrameReader): Absence {
  const id = item.string(NODE_ID_BYTES_MAX) as NodeId
  const [forMs, deadForMs, bits] = [item.uint(), item.uint(), item.uint32()]
  const [evidence, doubtedEvidence] = [kindsOf(bits), kindsOf(bits >>> DOUBTED_SHIFT)]
  const vote = { part: item.uint(ALL_PARTS) / ALL_PARTS, isOutvoted: item.boolean() }
  return {
    id,
    forMs,
    deadForMs,
    evidence,
    vote,
    ...(doubtedEvidence.length > 0 && { doubtedEvidence }),
  }
}

function bitsOf(kinds: readonly Evidence[]): number {
  return kinds.reduce((all, kind) => all | (1 << EVIDENCE_KINDS.indexOf(kind)), 0)
}

function kindsOf(bits: number): Evidence[] {
  return EVIDENCE_KINDS.filter((_, bit) => (bits & (1 << bit)) !== 0)
}
