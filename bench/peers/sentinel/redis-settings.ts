import type { RedisOptions } from 'ioredis'
import { DEADLINE_MS } from './workload.ts'

/** Settings for a fast failover. README.md gives the reason for each. */

export const PRIMARY_NAME = 'limits'
export const DOWN_AFTER_MS = 1_000
export const FAILOVER_TIMEOUT_MS = 3_000
export const REPLICA_LAG_SECONDS_MAX = 2

const RETRY_MS = 50

export const CLIENT_OPTIONS = {
  name: PRIMARY_NAME,
  failoverDetector: true,
  commandTimeout: DEADLINE_MS,
  connectTimeout: DEADLINE_MS / 2,
  sentinelCommandTimeout: DEADLINE_MS / 2,
  disconnectTimeout: RETRY_MS,
  retryStrategy: () => RETRY_MS,
  sentinelRetryStrategy: () => RETRY_MS,
  sentinelReconnectStrategy: () => DEADLINE_MS,
  reconnectOnError: (error) => /READONLY|NOREPLICAS/.test(error.message),
  enableOfflineQueue: false,
  autoResendUnfulfilledCommands: false,
} satisfies RedisOptions
