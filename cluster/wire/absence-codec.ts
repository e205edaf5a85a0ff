import type { NodeId } from '../../crdt/node-id.ts'
import type { Absence } from '../membership/absence.ts'
import { EVIDENCE_KINDS } from '../membership/evidence/evidence.ts'
import { NODE_ID_BYTES_MAX } from '../resource-limits.ts'
import type { FrameReader } from './frame-reader.ts'

/** A vote is sent as a number of such parts. */
const ALL_PARTS = 2 ** 30

export function encodeAbsence({ id, forMs, deadForMs, evidence, vote }: Absence): unknown[] {
  const bits = evidence.reduce((all, kind) => all | (1 << EVIDENCE_KINDS.indexOf(kind)), 0)
  return [id, forMs, deadForMs, bits, Math.round(vote.part * ALL_PARTS), vote.isOutvoted]
}

export function decodeAbsence(item: FrameReader): Absence {
  const id = item.string(NODE_ID_BYTES_MAX) as NodeId
  const [forMs, deadForMs, bits] = [item.uint(), item.uint(), item.uint32()]
  const evidence = EVIDENCE_KINDS.filter((_, bit) => (bits & (1 << bit)) !== 0)
  const vote = { part: item.uint(ALL_PARTS) / ALL_PARTS, isOutvoted: item.boolean() }
  return { id, forMs, deadForMs, evidence, vote }
}
