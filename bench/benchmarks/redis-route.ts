import { findRedis, startRedis } from '../harness/redis-server.ts'
import { latencyText } from '../load/latency-histogram.ts'
import {
  isCpuKnown,
  LoadGenerator,
  type LoadMeasurement,
  speedRatio,
} from '../load/load-generator.ts'
import { NEVER_REFUSED } from '../load/workload.ts'
import type { RedisRouteJob } from '../processes/redis-route.ts'
import { interleave, ratios } from '../results/interleave.ts'
import { type Benchmark, createFigure, type Row, type RowResult, skipped } from '../results/row.ts'
import { assertSameBytes } from './http.ts'

/** Checks per second at which costs and latencies are compared. */
const EQUAL_RATE = 8_000

const FULL_SPEED: Row = {
  name: 'redis-full-speed',
  measures:
    'POST /v1/check, own key / the same route with ioredis and a token bucket in Lua, checks/s of a server core',
  unit: '×',
  target: { atLeast: 1.6 },
}
const CPU: Row = {
  name: 'redis-cpu',
  measures: `the same at ${EQUAL_RATE} checks/s: checks per second of processor time, that of Redis counted`,
  unit: '×',
  target: { atLeast: 2.2 },
}
const P50: Row = {
  name: 'redis-p50',
  measures: `the same at ${EQUAL_RATE} checks/s: median latency`,
  unit: '×',
  target: { atMost: 0.65 },
}

/** What it saves not to ask a Redis. */
export const redisRoute: Benchmark = {
  name: 'redis',
  rows: [FULL_SPEED, CPU, P50],
  async measure(stand, scale) {
    const found = findRedis()
    if (found !== true) return found
    const redis = await startRedis(stand)
    const route = stand.worker<RedisRouteJob, string>('redis-route', 'server')
    const routeUrl = await route.ask({
      port: redis.port,
      limit: NEVER_REFUSED,
      // With it a core does more and each check waits longer: `npm run bench:peers` has both.
      autoPipelining: false,
    })
    const node = await stand.singleNode()
    const generator = new LoadGenerator(stand)
    const equalRate = { perSecond: EQUAL_RATE }
    const full = await interleave(scale, {
      Weir: generator.turn(node.url, 'check', [node.pid]),
      Redis: generator.turn(routeUrl, 'check', [route.pid]),
    })
    const equal = await interleave(scale, {
      Weir: generator.turn(node.url, 'check', [node.pid], equalRate),
      Redis: generator.turn(routeUrl, 'check', [route.pid, redis.pid], equalRate),
    })
    assertSameBytes(full.Weir, full.Redis)
    return {
      [FULL_SPEED.name]: speedRatio(full, 'Weir', 'Redis'),
      [CPU.name]: isCpuKnown(equal.Redis)
        ? speedRatio(equal, 'Weir', 'Redis')
        : skipped('this system does not tell the processor time of other processes'),
      [P50.name]: latencies(equal.Weir, equal.Redis),
    }
  },
}

function latencies(weir: readonly LoadMeasurement[], redis: readonly LoadMeasurement[]): RowResult {
  const p50s = (turns: readonly LoadMeasurement[]) => turns.map((turn) => turn.p50Us)
  const p99s = (turns: readonly LoadMeasurement[]) => turns.map((turn) => turn.p99Us)
  const words = (turns: readonly LoadMeasurement[]) =>
    `p50 ${latencyText(p50s(turns))}, p99 ${latencyText(p99s(turns))}`
  return createFigure(ratios(p50s(weir), p50s(redis)), `Weir ${words(weir)}; Redis ${words(redis)}`)
}
