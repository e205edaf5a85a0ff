import { median, ratioText } from '../../results/interleave.ts'
import { markdownTable } from '../../results/markdown-table.ts'
import { countText } from '../../results/row.ts'
import type { Comparison } from '../comparison.ts'
import { CONNECTIONS, measureRedisClients, PIPELINES, type RedisClientsFinding } from './measure.ts'

export const redisClients: Comparison = {
  name: 'redis-clients',
  subject: 'servers for Redis clients',
  async measure(scale) {
    const findings = await measureRedisClients(scale)
    if (typeof findings === 'string') return findings
    const about = `medians of ${scale.rounds} interleaved rounds of ${scale.roundMs / 1_000} s; redis-benchmark with ${CONNECTIONS} connections.`
    return { findings, about, table: redisClientsTable(findings) }
  },
}

/** Renders a Markdown table. Ratios are relative to the last server. */
export function redisClientsTable(findings: readonly RedisClientsFinding[]): string[] {
  const titles = [...new Set(findings.map(({ title }) => title))]
  const find = (title: string | undefined, commands: number) =>
    findings.find((finding) => finding.title === title && finding.commands === commands)
  const cellOf = (title: string, commands: number) => {
    const own = find(title, commands)?.cpuUs ?? []
    // Fewer microseconds are more checks.
    const ratio = ratioText(find(titles.at(-1), commands)?.cpuUs ?? [], own)
    return `${countText(1e6 / median(own))} ${ratio}`
  }
  const heads = PIPELINES.map((commands) =>
    commands === 1 ? 'checks/s of a core' : `in pipelines of ${commands}`,
  )
  const rows = titles.map((title) => [
    title,
    ...PIPELINES.map((commands) => cellOf(title, commands)),
  ])
  return markdownTable(['server', ...heads], rows)
}
