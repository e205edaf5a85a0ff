import { KEY_RULE_BYTES_MAX } from '../../crdt/counts.ts'
import {
  type AdmissionReport,
  OVERSHOOT_STAGES,
  type OvershootStage,
  type OvershootSyncMessage,
} from '../overshoot/overshoot-message.ts'
import { FRAME_NEAR_KEYS_MAX, FRAME_REPORTS_MAX, PEER_REPORTS_MAX } from '../resource-limits.ts'
import { TIME_MS_MAX } from './check-codec.ts'
import type { FrameReader } from './frame-reader.ts'

export function encodeOvershootSync(message: OvershootSyncMessage): unknown[] {
  return [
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
}

export function decodeOvershootSync(frame: FrameReader): OvershootSyncMessage {
  return {
    type: 'overshoot-sync',
    sentMs: frame.uint(),
    incarnation: frame.uint(),
    receiverIncarnation: frame.uint(),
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
