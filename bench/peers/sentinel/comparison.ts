import { missingNetworkTools } from '../../../test/chaos/network-links.ts'
import { cpuSeconds } from '../../harness/cpu-time.ts'
import { versionOf } from '../../harness/program.ts'
import { findRedis } from '../../harness/redis-server.ts'
import type { Comparison } from '../comparison.ts'
import { measureAll, type Plan } from './measure.ts'
import { DOWN_AFTER_MS, REPLICA_LAG_SECONDS_MAX } from './redis-settings.ts'
import { sentinelTable } from './table.ts'
import { DEADLINE_MS, HONEST_SHARE, LIMITS } from './workload.ts'

/** A fault lasts several times as long as a failover of Redis. */
const FULL: Plan = {
  rounds: { rounds: 5, roundMs: 1_000, warmUpMs: 8_000 },
  timeline: { leadInMs: 3_000, faultMs: 15_000, healedMs: 15_000 },
  times: 3,
}
const QUICK: Plan = {
  rounds: { rounds: 1, roundMs: 500, warmUpMs: 500 },
  timeline: { leadInMs: 2_000, faultMs: 6_000, healedMs: 6_000 },
  times: 1,
}

/** Costs and errors of Weir and of Redis with replicas and Sentinel, without a fault and under three. */
export const sentinel: Comparison = {
  name: 'sentinel',
  subject: 'Redis with Sentinel',
  async measure(scale) {
    const missing = missingNetworkTools()
    if (missing !== undefined) return missing
    const redisFound = findRedis()
    if (redisFound !== true) return redisFound
    if (cpuSeconds(process.pid) === undefined) return 'this system does not tell processor times'
    const plan = scale.times > 1 ? FULL : QUICK
    const findings = await measureAll(plan)
    return { findings, about: about(plan), table: sentinelTable(findings) }
  },
}

function about({ rounds, timeline, times }: Plan): string {
  const runs = times === 1 ? 'one run' : `medians of ${times} runs`
  const turns = rounds.rounds === 1 ? 'one round' : `medians of ${rounds.rounds} interleaved rounds`
  return [
    `Redis ${versionOf('redis-server', '--version')}. Three machines (network namespaces) have an application each, and a Sentinel or a node. The deciding process is the primary of Redis, or the node that owns a third of the keys.`,
    `Limits are a rate of ${LIMITS.rate.text} and a quota of ${LIMITS.quota.text}. Honest customers use ${100 * HONEST_SHARE} % of theirs, and the others exceed them. A check fails if it has no decision after ${DEADLINE_MS} ms.`,
    `Redis has \`down-after-milliseconds ${DOWN_AFTER_MS}\`, \`min-replicas-max-lag ${REPLICA_LAG_SECONDS_MAX}\` and ioredis with \`failoverDetector\`. Weir has \`on_partition: fair\`.`,
    `Processor time is that of applications and all servers: ${turns}. A fault lasts ${timeline.faultMs / 1_000} s, and the time after a split ${timeline.healedMs / 1_000} s: ${runs}.`,
  ].join('\n')
}
