import { KEY_RULE_BYTES_MAX } from '../../crdt/counts.ts'
import {
  type AdmissionReport,
  type BucketHistory,
  type BusyKey,
  LIST_EXTENTS,
  type ListExtent,
  type NearRumour,
  OVERSHOOT_STAGES,
  type OvershootStage,
  type OvershootSyncMessage,
  type UsedUpKey,
} from '../overshoot/overshoot-message.ts'
import { TIME_MS_MAX } from './check-codec.ts'
import type { FrameReader } from './frame-reader.ts'
import {
  FRAME_BUSY_KEYS_MAX,
  FRAME_HISTORIES_MAX,
  FRAME_NEAR_KEYS_MAX,
  FRAME_NEAR_RUMOURS_MAX,
  FRAME_PAUSE_NUMBERS_MAX,
  FRAME_REPORTS_MAX,
  PEER_REPORTS_MAX,
} from './resource-limits.ts'

export function encodeOvershootSync(message: OvershootSyncMessage): unknown[] {
  const fields: unknown[] = [
    message.sentMs,
    message.incarnation,
    message.receiverIncarnation,
    message.terms,
    message.epoch,
    message.receiverEpoch,
    OVERSHOOT_STAGES.indexOf(message.stage),
    encodeReports(message.reports),
    message.completedId,
    message.acknowledgedId,
    message.returnedIds,
    message.isNewList,
    message.nearKeys,
    message.farKeys,
  ]
  const { extent, busyKeys = [], rumours = [], histories = [], usedUpKeys = [] } = message
  if (extent === undefined) return fields
  fields.push(LIST_EXTENTS.indexOf(extent))
  const { hasSeat, hasMadeRoom = false } = message
  const items = busyKeys.length + rumours.length + histories.length + usedUpKeys.length
  if (items === 0 && hasSeat === undefined) return fields
  fields.push(
    busyKeys.flatMap(({ id, limitsId, used, freeInMs }) => [id, limitsId, used, freeInMs]),
    rumours.flatMap(({ id, ageMs }) => [id, ageMs]),
    histories.flatMap(encodeHistory),
  )
  if (usedUpKeys.length > 0 || hasSeat !== undefined)
    fields.push(
      usedUpKeys.flatMap(({ id, limitsId, limit, forMs }) => [id, limitsId, limit, forMs]),
    )
  if (hasSeat !== undefined) fields.push(hasSeat, hasMadeRoom)
  return fields
}

export function decodeOvershootSync(frame: FrameReader): OvershootSyncMessage {
  return {
    type: 'overshoot-sync',
    sentMs: frame.uint(),
    incarnation: frame.incarnation(),
    receiverIncarnation: frame.incarnation(),
    terms: frame.uint32(),
    epoch: frame.uint(),
    receiverEpoch: frame.uint(),
    stage: OVERSHOOT_STAGES[frame.uint(OVERSHOOT_STAGES.length - 1)] as OvershootStage,
    reports: frame.tuples(FRAME_REPORTS_MAX, decodeReport),
    completedId: frame.uint(),
    acknowledgedId: frame.uint(),
    returnedIds: frame.uints(PEER_REPORTS_MAX),
    isNewList: frame.boolean(),
    nearKeys: frame.uints(FRAME_NEAR_KEYS_MAX),
    farKeys: frame.uints(FRAME_NEAR_KEYS_MAX),
    extent: frame.optional(decodeExtent),
    busyKeys: frame.optional((rest) => rest.tuples(FRAME_BUSY_KEYS_MAX, decodeBusyKey)),
    rumours: frame.optional((rest) => rest.tuples(FRAME_NEAR_RUMOURS_MAX, decodeRumour)),
    histories: frame.optional((rest) => rest.tuples(FRAME_HISTORIES_MAX, decodeHistory)),
    usedUpKeys: frame.optional((rest) => rest.tuples(FRAME_BUSY_KEYS_MAX, decodeUsedUpKey)),
    hasSeat: frame.optional((rest) => rest.boolean()),
    hasMadeRoom: frame.optional((rest) => rest.boolean()),
  }
}

function decodeExtent(frame: FrameReader): ListExtent {
  return LIST_EXTENTS[frame.uint(LIST_EXTENTS.length - 1)] as ListExtent
}

function decodeBusyKey(item: FrameReader): BusyKey {
  return { id: item.uint(), limitsId: item.uint32(), used: item.uint(), freeInMs: item.uint() }
}

function decodeUsedUpKey(item: FrameReader): UsedUpKey {
  return { id: item.uint(), limitsId: item.uint32(), limit: item.uint32(), forMs: item.uint() }
}

function decodeRumour(item: FrameReader): NearRumour {
  return { id: item.uint(), ageMs: item.uint(TIME_MS_MAX) }
}

function encodeHistory(history: BucketHistory): unknown[] {
  const { rule, hashHi, hashLo, index, atMs, uncountedMs, pauses } = history
  return [rule, hashHi, hashLo, index, atMs, uncountedMs, pauses]
}

function decodeHistory(item: FrameReader): BucketHistory {
  return {
    rule: item.string(KEY_RULE_BYTES_MAX),
    hashHi: item.uint32(),
    hashLo: item.uint32(),
    index: item.uint32(),
    atMs: item.uint(),
    uncountedMs: item.uint(),
    pauses: item.uints(FRAME_PAUSE_NUMBERS_MAX),
  }
}

function encodeReports(reports: readonly AdmissionReport[]): unknown[] {
  const flat: unknown[] = []
  for (const { id, rule, hashHi, hashLo, cost, ageMs, billingDay } of reports)
    flat.push(id, rule, hashHi, hashLo, cost, ageMs, billingDay ?? 0)
  return flat
}

function decodeReport(item: FrameReader): AdmissionReport {
  return {
    id: item.uint(),
    rule: item.string(KEY_RULE_BYTES_MAX),
    hashHi: item.uint32(),
    hashLo: item.uint32(),
    cost: item.uint32(),
    ageMs: item.uint(TIME_MS_MAX),
    billingDay: item.uint(TIME_MS_MAX) || undefined,
  }
}
