import { KEY_RULE_BYTES_MAX } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import {
  type AllotmentMessage,
  type AllotmentRecall,
  type AllotmentReport,
  type AllotmentUpdate,
  type IssuedLimit,
  type KeyAdjustments,
  type TransferredAllotment,
  WHOLE_SHARE,
} from '../regions/allotment-messages.ts'
import { ALLOTMENT_MS } from '../regions/resource-limits.ts'
import { decodeCounts, encodeCounts } from './counts-codec.ts'
import { type FrameReader, MalformedFrameError } from './frame-reader.ts'
import { FRAME_ALLOTMENTS_MAX, NODE_ID_BYTES_MAX, RULE_LIMITS_MAX } from './resource-limits.ts'

/** The fields of a message after its kind. */
export function encodeAllotmentMessage(
  message: AllotmentMessage,
  sender: NodeId | undefined,
): unknown[] {
  switch (message.type) {
    case 'allotment-request':
      return withoutEmptyEnd(3, [
        message.id,
        encodeCounts(message.counts, sender),
        message.reports.map(encodeReport),
        encodeLimitsIds(message.reports),
      ])
    case 'allotment-grant':
      return withoutEmptyEnd(2, [
        message.id,
        message.updates.map(encodeUpdate),
        encodeLimitsIds(message.updates),
        message.updates.flatMap((update, at) => (update?.used ? [at, update.used] : [])),
        (message.recalls ?? []).flatMap(({ hashHi, hashLo, isEnd }) => [hashHi, hashLo, isEnd]),
        message.updates.flatMap((update, at) =>
          update?.limits ? [at, update.limits.flatMap(encodeLimit)] : [],
        ),
        message.updates.flatMap((update, at) => encodeAdjustments(at, update?.adjustments)),
      ])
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
): AllotmentMessage {
  if (type === 'allotment-transfer')
    return { type, allotments: frame.list(FRAME_ALLOTMENTS_MAX, decodeTransferred) }
  const id = frame.uint()
  if (type === 'allotment-request') {
    const counts = frame.nested(decodeCounts)
    const reports = frame.list(FRAME_ALLOTMENTS_MAX, decodeReport)
    addFields(frame, reports, decodeLimitsId)
    return { type, id, counts, reports }
  }
  const updates = frame.list(FRAME_ALLOTMENTS_MAX, decodeUpdate)
  addFields(frame, updates, decodeLimitsId)
  addFields(frame, updates, (item) => ({ used: item.uints(RULE_LIMITS_MAX) }))
  const recalls = frame.optional((item) => item.tuples(FRAME_ALLOTMENTS_MAX, decodeRecall))
  addFields(frame, updates, decodeLimits)
  addFields(frame, updates, decodeAdjustments)
  return recalls?.length ? { type, id, updates, recalls } : { type, id, updates }
}

/** Leaves out the empty lists at the end, but keeps the first `required` fields. */
function withoutEmptyEnd(required: number, fields: readonly (number | readonly unknown[])[]) {
  const last = fields.findLastIndex((field) => typeof field === 'number' || field.length > 0)
  return fields.slice(0, Math.max(required, last + 1))
}

/**
 * Readers accept no further field in a report or an update. So such a field follows at the end
 * of the message, in a list of the index of each record and its value.
 */
function addFields<Item extends object>(
  frame: FrameReader,
  items: (Item | undefined)[],
  read: (item: FrameReader) => NoInfer<Partial<Item>>,
): void {
  frame.optional((list) =>
    list.tuples(FRAME_ALLOTMENTS_MAX, (item) => {
      const at = item.uint()
      const record = items[at]
      if (record === undefined) throw new MalformedFrameError()
      items[at] = { ...record, ...read(item) }
    }),
  )
}

function encodeLimitsIds(items: readonly (AllotmentReport | AllotmentUpdate | undefined)[]) {
  return items.flatMap((item, at) => (item?.limitsId === undefined ? [] : [at, item.limitsId]))
}

function decodeLimitsId(item: FrameReader) {
  return { limitsId: item.uint32() }
}

function decodeRecall(item: FrameReader): AllotmentRecall {
  return { hashHi: item.uint32(), hashLo: item.uint32(), isEnd: item.boolean() }
}

function encodeLimit({ rate, burst }: IssuedLimit): number[] {
  return [rate.count, rate.periodMs, burst]
}

function decodeLimits(item: FrameReader) {
  const limits = item.tuples(RULE_LIMITS_MAX, decodeLimit)
  if (limits.length === 0) throw new MalformedFrameError()
  return { limits }
}

function decodeLimit(item: FrameReader): IssuedLimit {
  const [count, periodMs, burst] = [item.uint(), item.uint(), item.uint32()]
  if (Math.min(count, periodMs, burst) === 0) throw new MalformedFrameError()
  return { rate: { count, periodMs }, burst }
}

function encodeAdjustments(at: number, adjustments: KeyAdjustments | undefined): number[] {
  if (adjustments === undefined) return []
  const { sinceMs, resets, penalised, refunded, owed } = adjustments
  return [at, sinceMs, resets, penalised, refunded, owed]
}

function decodeAdjustments(item: FrameReader) {
  const [sinceMs, resets, penalised] = [item.uint(), item.uint(), item.uint()]
  return { adjustments: { sinceMs, resets, penalised, refunded: item.uint(), owed: item.uint() } }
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

function encodeUpdate(update: AllotmentUpdate | undefined): unknown[] {
  if (update === undefined) return [null]
  const { share, target, forMs, added, left, spare, holders } = update
  return [share, target, forMs, added, left, spare, holders]
}

function decodeUpdate(fields: FrameReader): AllotmentUpdate | undefined {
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
