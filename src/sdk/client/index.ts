export type { Id } from '../../base/descriptor-values.ts'
export type { LoadReport } from '../../control/adaptive/controller/load-totals.ts'
export type {
  BatchAnswer,
  ClientAnswer,
  Decided,
  DecidedReservation,
  EndedPeriod,
  FailedAdjustment,
  FallbackAnswer,
  FallbackReservation,
  KeyUsage,
  LimitUsage,
  NodeAnswer,
  RejectedCheck,
  ReserveAnswer,
  SettledReservation,
  UsageAnswer,
} from './answer.ts'
export type {
  CallOptions,
  Check,
  Client,
  KeysCheck,
  Refund,
  ReserveCheck,
  ReserveStepsCheck,
  Settlement,
  Step,
  StepsCheck,
  StepsSettlement,
  UsageQuestion,
} from './client.ts'
export { type ClientOptions, createClient } from './create-client.ts'
export type { FailureCode } from './failure.ts'
export type { ClientTls } from './http/connector.ts'
export { addressKey } from './keys.ts'
export type { DecidedKeys, FallbackKeys, KeysAnswer } from './keys-answer.ts'
export { WeirRequestError } from './request-error.ts'
