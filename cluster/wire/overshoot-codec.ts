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

export function encodeOvershootSync(message: OvershootSyncMessage, fields: unknown[]): void {
  fields.push(
    message.sentMs,
    message.incarnation,
    message.receiverIncarnation,
    message.terms,
    message.epoch,
    message.receiverEpoch,
    OVERSHOOT_STAGES.indexOf(message.stage),
    flat(message.reports, addReport),
    message.completedId,
    message.acknowledgedId,
    message.returnedIds,
    message.isNewList,
    message.nearKeys,
    message.farKeys,
  )
  const { extent, busyKeys = [], rumours = [], histories = [], usedUpKeys = [] } = message
  if (extent === undefined) return
  fields.push(LIST_EXTENTS.indexOf(extent))
  const { hasSeat, hasMadeRoom = false } = message
  const items = busyKeys.length + rumours.length + histories.length + usedUpKeys.length
  if (items === 0 && hasSeat === undefined) return
  fields.push(flat(busyKeys, addBusyKey), flat(rumours, addRumour), flat(histories, addHistory))
  if (usedUpKeys.length > 0 || hasSeat !== undefined) fields.push(flat(usedUpKeys, addUsedUpKey))
  if (hasSeat !== undefined) fields.push(hasSeat, hasMadeRoom)
}

/** `flatMap` takes several times as long. */
function flat<Item>(items: readonly Item[], add: (item: Item, to: unknown[]) => void): unknown[] {
  const fields: unknown[] = []
  for (const item of items) add(item, fields)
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
    busyKeys: frame.hasField() ? frame.tuples(FRAME_BUSY_KEYS_MAX, decodeBusyKey) : undefined,
    rumours: frame.hasField() ? frame.tuples(FRAME_NEAR_RUMOURS_MAX, decodeRumour) : undefined,
    histories: frame.hasField() ? frame.tuples(FRAME_HISTORIES_MAX, decodeHistory) : undefined,
    usedUpKeys: frame.hasField() ? frame.tuples(FRAME_BUSY_KEYS_MAX, decodeUsedUpKey) : undefined,
    hasSeat: frame.hasField() ? frame.boolean() : undefined,
    hasMadeRoom: frame.hasField() ? frame.boolean() : undefined,
  }
}

function decodeExtent(frame: FrameReader): ListExtent {
  return LIST_EXTENTS[frame.uint(LIST_EXTENTS.length - 1)] as ListExtent
}

function addBusyKey({ id, limitsId, used, freeInMs }: BusyKey, to: unknown[]): void {
  to.push(id, limitsId, used, freeInMs)
}

function decodeBusyKey(item: FrameReader): BusyKey {
  return { id: item.uint(), limitsId: item.uint32(), used: item.uint(), freeInMs: item.uint() }
}

function addUsedUpKey({ id, limitsId, limit, forMs }: UsedUpKey, to: unknown[]): void {
  to.push(id, limitsId, limit, forMs)
}

function decodeUsedUpKey(item: FrameReader): UsedUpKey {
  return { id: item.uint(), limitsId: item.uint32(), limit: item.uint32(), forMs: item.uint() }
}

function addRumour({ id, ageMs }: NearRumour, to: unknown[]): void {
  to.push(id, ageMs)
}

function decodeRumour(item: FrameReader): NearRumour {
  return { id: item.uint(), ageMs: item.uint(TIME_MS_MAX) }
}

function addHistory(history: BucketHistory, to: unknown[]): void {
  const { rule, hashHi, hashLo, index, atMs, uncountedMs, pauses } = history
  to.push(rule, hashHi, hashLo, index, atMs, uncountedMs, pauses)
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

function addReport(report: AdmissionReport, to: unknown[]): void {
  const { id, rule, hashHi, hashLo, cost, ageMs, billingDay } = report
  to.push(id, rule, hashHi, hashLo, cost, ageMs, billingDay ?? 0)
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
