export type {
  BatchAnswer,
  ClientAnswer,
  EndedPeriod,
  FallbackAnswer,
  KeyUsage,
  LimitUsage,
  NodeAnswer,
  ReserveAnswer,
  UsageAnswer,
} from '../client/answer.ts'
export type {
  CallOptions,
  Check,
  Client,
  UsageQuestion,
} from '../client/client.ts'
export type { FailureCode } from '../client/failure.ts'
export { addressKey } from '../client/keys.ts'
export { WeirRequestError } from '../client/request-error.ts'
export { type ClientOptions, createClient } from './create-client.ts'
export type { Count, RateLimitOptions, RequestContext } from './limit-options.ts'
export { createGuard as rateLimit, type Guard, type Handler } from './rate-limit.ts'
