import { type Counts, KEY_RULE_BYTES_MAX } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import {
  type AllotmentGrant,
  type AllotmentMessage,
  type AllotmentReport,
  type TransferredAllotment,
  WHOLE_SHARE,
} from '../regions/allotment-messages.ts'
import {
  ALLOTMENT_MS,
  FRAME_ALLOTMENTS_MAX,
  NODE_ID_BYTES_MAX,
  RULE_LIMITS_MAX,
} from '../resource-limits.ts'
import { encodeCounts } from './counts-codec.ts'
import type { FrameReader } from './frame-reader.ts'

/** The fields of a message after its kind. */
export function encodeAllotmentMessage(
  message: AllotmentMessage,
  sender: NodeId | undefined,
): unknown[] {
  switch (message.type) {
    case 'allotment-request':
      return [message.id, encodeCounts(message.counts, sender), message.reports.map(encodeReport)]
    case 'allotment-grant':
      return [message.id, message.grants.map(encodeGrant)]
    case 'allotment-transfer':
      return [
        message.allotments.map((allotment) => [
          ...encodeReport(allotment),
          allotment.node,
          allotment.forMs,
        ]),
      ]
  }
}

export function decodeAllotmentMessage(
  type: AllotmentMessage['type'],
  frame: FrameReader,
  decodeCounts: (item: FrameReader) => Counts,
): AllotmentMessage {
  if (type === 'allotment-transfer')
    return { type, allotments: frame.list(FRAME_ALLOTMENTS_MAX, decodeTransferred) }
  const id = frame.uint()
  if (type === 'allotment-grant')
    return { type, id, grants: frame.list(FRAME_ALLOTMENTS_MAX, decodeGrant) }
  const counts = frame.nested(decodeCounts)
  return { type, id, counts, reports: frame.list(FRAME_ALLOTMENTS_MAX, decodeReport) }
}

function encodeReport(report: AllotmentReport): unknown[] {
  const { rule, hashHi, hashLo, proxy, share, tokens, demand, shareMin } = report
  const exact = tokens.map((number) => Math.min(number, Number.MAX_SAFE_INTEGER))
  return [rule, hashHi, hashLo, proxy, share, exact, demand, shareMin]
}

function decodeReport(item: FrameReader): AllotmentReport {
  return {
    rule: item.string(KEY_RULE_BYTES_MAX),
    hashHi: item.uint32(),
    hashLo: item.uint32(),
    proxy: item.uint(),
    share: item.uint(WHOLE_SHARE),
    tokens: item.uints(RULE_LIMITS_MAX),
    demand: item.uint(),
    shareMin: item.uint(WHOLE_SHARE),
  }
}

function decodeTransferred(item: FrameReader): TransferredAllotment {
  const report = decodeReport(item)
  return {
    ...report,
    node: item.string(NODE_ID_BYTES_MAX) as NodeId,
    forMs: item.uint(ALLOTMENT_MS),
  }
}

function encodeGrant(grant: AllotmentGrant | undefined): unknown[] {
  if (grant === undefined) return [null]
  const { share, target, forMs, added, left, spare, holders } = grant
  return [share, target, forMs, added, left, spare, holders]
}

function decodeGrant(fields: FrameReader): AllotmentGrant | undefined {
  if (fields.skipIf(null)) return undefined
  return {
    share: fields.uint(WHOLE_SHARE),
    target: fields.uint(WHOLE_SHARE),
    forMs: fields.uint(ALLOTMENT_MS),
    added: fields.uints(RULE_LIMITS_MAX),
    left: fields.uints(RULE_LIMITS_MAX),
    spare: fields.uint(),
    holders: fields.uint(),
  }
}
