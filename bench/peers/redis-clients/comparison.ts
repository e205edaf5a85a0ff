import { median, ratios } from '../../results/interleave.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import type { Comparison } from '../comparison.ts'
import { CONNECTIONS, measureRedisClients, PIPELINES, type RedisClientsFinding } from './measure.ts'

export const redisClients: Comparison = {
  name: 'redis-clients',
  subject: 'servers for Redis clients',
  async measure(scale) {
    const findings = await measureRedisClients(scale)
    if (typeof findings === 'string') return findings
    const about = `Medians of ${scale.rounds} interleaved rounds of ${scale.roundMs / 1_000} s; redis-benchmark with ${CONNECTIONS} connections.`
    return { findings, about, table: redisClientsTable(findings) }
  },
}

/** Only ratios, of the first server to the last: the tables for sizing have the checks per second. */
export function redisClientsTable(findings: readonly RedisClientsFinding[]): string[] {
  const rows = PIPELINES.map((commands) => {
    const cpuUs = findings.filter((one) => one.commands === commands).map((one) => one.cpuUs)
    return [`${commands}`, median(ratios(cpuUs[0] ?? [], cpuUs.at(-1) ?? [])).toFixed(2)]
  })
  return markdownTable(['commands in a pipeline', 'processor time, Weir ÷ Redis'], rows, 0)
}
