import type { Benchmark } from '../results/row.ts'
import { backups } from './backups.ts'
import { batch } from './batch.ts'
import { billing } from './billing.ts'
import { decision } from './decision.ts'
import { eviction } from './eviction.ts'
import { fleet } from './fleet.ts'
import { forward } from './forward.ts'
import { goClient } from './go-client.ts'
import { http } from './http.ts'
import { leases } from './leases.ts'
import { limits } from './limits.ts'
import { memory } from './memory.ts'
import { overrides } from './overrides.ts'
import { redisRoute } from './redis-route.ts'
import { sizing } from './sizing/sizing.ts'
import { stall } from './stall.ts'
import { weight } from './weight/weight.ts'
import { workers } from './workers.ts'

/** All there is to measure, in the order of the report. */
export const BENCHMARKS: readonly Benchmark[] = [
  decision,
  memory,
  billing,
  eviction,
  stall,
  http,
  overrides,
  redisRoute,
  goClient,
  forward,
  batch,
  leases,
  fleet,
  limits,
  workers,
  weight,
  sizing,
  backups,
]
