import type { Message } from '../../cluster/message.ts'
import type { SnapshotRefusalReason } from '../../cluster/wire/snapshot.ts'
import type { Reason, RejectionCode } from '../../src/core/limiter/check.ts'
import type { FaultAction } from './faults/fault.ts'

// The trace hash must not change when something is only renamed. Therefore every kind of event has
// a number. A new kind gets a new number. Numbers never change and are never reused.

const MESSAGE_NUMBERS: Readonly<Record<Message['type'], number>> = {
  gossip: 0,
  'membership-sync': 1,
  forward: 2,
  reply: 3,
  digest: 4,
  repair: 5,
  'ownership-transfer': 6,
  settings: 7,
  heartbeat: 10,
  'entry-writes': 11,
  'entry-ack': 12,
  'entry-root': 13,
  'entry-request': 14,
  'entry-digests': 15,
  'entry-range': 16,
  question: 17,
  report: 18,
  'allotment-request': 19,
  'allotment-grant': 20,
  'allotment-transfer': 21,
  'overshoot-sync': 22,
  // These have the numbers of the frames in which they travel.
  'hand-over-sent': 4,
  'hand-over-confirmed': 5,
  'key-request': 5,
  'key-sent': 5,
}

const SNAPSHOT_NUMBERS: Readonly<Record<'read' | SnapshotRefusalReason, number>> = {
  read: 200,
  truncated: 201,
  damaged: 202,
  version: 203,
  foreign: 204,
  future: 205,
}

const ANSWER_NUMBERS: Readonly<Record<Reason | RejectionCode, number>> = {
  under_limit: 400,
  over_limit: 401,
  partition_share: 402,
  partition_closed: 403,
  overloaded: 404,
  unknown_rule: 405,
  invalid_cost: 406,
  invalid_key: 407,
  rule_not_loaded: 408,
  too_many_limits: 409,
  limits_not_accepted: 410,
  invalid_limits: 411,
  invalid_wait: 412,
  invalid_steps: 413,
  invalid_billing_day: 414,
}

const FAULT_NUMBERS: Readonly<Record<FaultAction['type'], number>> = {
  kill: 300,
  'power-off': 301,
  start: 302,
  leave: 303,
  pause: 304,
  slow: 305,
  clog: 306,
  split: 307,
  'cut-one-way': 308,
  cut: 309,
  heal: 310,
  'clock-step': 311,
  'disk-hang': 312,
  'disk-loss': 313,
  reload: 314,
  'targeted-crash': 315,
  byzantine: 316,
}

export const NUMBERS = {
  message: MESSAGE_NUMBERS,
  malformedFrame: 100,
  snapshot: SNAPSHOT_NUMBERS,
  fault: FAULT_NUMBERS,
  answer: ANSWER_NUMBERS,
} as const
