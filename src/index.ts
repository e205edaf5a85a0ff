export type { DiagnosticCode } from './base/documents/diagnostic-code.ts'
export { KEYS_MAX } from './base/options/node-sizes.ts'
export { createNode } from './compose/create-node.ts'
export type { ClusterOptions, NodeOptions } from './compose/node-options.ts'
export type { RequestCheck, WeirNode } from './compose/weir-node.ts'
export type { Reloaded } from './control/reload/rules-reloader.ts'
export { RulesError } from './rules/loading/rules-error.ts'
export type { Limit, Rule as RuleOptions, Rules } from './rules/rules-input.ts'
export type { Forgotten, Joined, RefusedOrder } from './runtime/cluster/cluster-admin.ts'
export type {
  ClusterStatus,
  KeyInspection,
  MemberReport,
  NodeStatus,
  Readiness,
} from './runtime/node-api.ts'
export type { Clock } from './runtime/timing/clock.ts'
export type {
  BatchAnswer,
  CallOptions,
  Check,
  Client,
  ClientAnswer,
  Decided,
  DecidedKeys,
  DecidedReservation,
  EndedPeriod,
  FailedAdjustment,
  FailureCode,
  FallbackAnswer,
  FallbackKeys,
  FallbackReservation,
  Id,
  KeysAnswer,
  KeysCheck,
  KeyUsage,
  LimitUsage,
  LoadReport,
  NodeAnswer,
  Refund,
  RejectedCheck,
  ReserveAnswer,
  ReserveCheck,
  ReserveStepsCheck,
  SettledReservation,
  Settlement,
  Step,
  StepsCheck,
  StepsSettlement,
  UsageAnswer,
  UsageQuestion,
} from './sdk/client/index.ts'
export { WeirRequestError } from './sdk/client/request-error.ts'
