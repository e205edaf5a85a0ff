export type { DiagnosticCode } from './base/documents/diagnostic-code.ts'
export { KEYS_MAX } from './base/options/node-sizes.ts'
export { createNode } from './compose/create-node.ts'
export type { ClusterOptions, NodeOptions } from './compose/node-options.ts'
export type { WeirNode } from './compose/weir-node.ts'
export type { Reloaded } from './control/reload/rules-reloader.ts'
export type { Adjustment, Rejection } from './core/limiter/check.ts'
export type {
  CheckStep,
  JointCheck,
  RuleAnswer,
  RuleCheck,
} from './rules/evaluation/rule-answer.ts'
export type { EndedPeriod, KeyUsage, LimitUsage, UsageRequest } from './rules/evaluation/usage.ts'
export { RulesError } from './rules/loading/rules-error.ts'
export type { RequestFacts } from './rules/matching/request-facts.ts'
export type { Forgotten, Joined, RefusedOrder } from './runtime/cluster/cluster-admin.ts'
export type {
  ClusterStatus,
  KeyInspection,
  MemberReport,
  NodeStatus,
  Readiness,
} from './runtime/node-api.ts'
export type { Clock } from './runtime/timing/clock.ts'
