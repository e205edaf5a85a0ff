import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { panels, queries } from './dashboard.ts'
import { readRepositoryFile } from './read-file.ts'

// The reference of metrics, which has a test of its own, says which names, types and labels there are.

const metrics = new Map(
  Array.from(
    readRepositoryFile('docs/reference/metrics.md').matchAll(/^\| `(\w+)` \| (\w+) \| ([^|]*)\|/gm),
    ([, name = '', type = '', labels = '']) => [name, { type, labels: labels.match(/\w+/g) ?? [] }],
  ),
)

/** The documented metric of a series: a histogram has three series. */
function metricOf(series: string): string {
  return metrics.has(series) ? series : series.replace(/_(bucket|sum|count)$/, '')
}

describe('Prometheus', () => {
  test('reads every node, as often as the data source says', () => {
    const { global, scrape_configs: jobs } = parse(
      readRepositoryFile('deploy/prometheus/prometheus.yml'),
    )
    const { services } = parse(readRepositoryFile('docker-compose.yml'), { merge: true })
    const nodes = Object.keys(services).filter((name) => services[name].image === 'weir:local')
    expect(jobs[0].static_configs[0].targets).toEqual(nodes.map((name) => `${name}:8080`))
    const file = readRepositoryFile('deploy/grafana/provisioning/datasources/prometheus.yaml')
    expect(parse(file).datasources[0].jsonData.timeInterval).toBe(global.scrape_interval)
  })
})

describe('the dashboard', () => {
  test.each(queries)('asks for metrics and labels that exist: $title, $expr', (query) => {
    const { expr, legendFormat } = query
    const series = expr.match(/\brate_limiter_\w+/g) ?? []
    const known = [
      'node',
      'instance',
      'namespace',
      'job',
      'le',
      ...series.flatMap((it) => metrics.get(metricOf(it))?.labels ?? []),
    ]
    expect(series.filter((it) => !metrics.has(metricOf(it)))).toEqual([])
    const groups = Array.from(expr.matchAll(/\bby \(([^)]*)\)/g), ([, labels = '']) =>
      labels.split(', '),
    )
    const matched = Array.from(expr.matchAll(/(\w+)=~?"/g), ([, label]) => label)
    expect(known).toEqual(expect.arrayContaining([...groups.flat(), ...matched]))
    const shown = Array.from(legendFormat.matchAll(/\{\{(\w+)\}\}/g), ([, label]) => label)
    expect(groups.flat()).toEqual(expect.arrayContaining(shown))
    const rated = Array.from(expr.matchAll(/\b(?:rate|increase)\((\w+)/g), ([, name]) => name)
    expect(rated).toEqual(series.filter((it) => metrics.get(metricOf(it))?.type !== 'gauge'))
  })

  test('says why a panel has no data', () => {
    const silent = panels.filter(
      ({ targets, fieldConfig }) => targets && !fieldConfig?.defaults.noValue,
    )
    expect(silent.map(({ title }) => title)).toEqual([])
  })

  test('shows every metric, but for frames beside their bytes', () => {
    const shown = new Set(
      queries.flatMap(({ expr }) => expr.match(/\brate_limiter_\w+/g) ?? []).map(metricOf),
    )
    const missing = [...metrics.keys()].filter((name) => !shown.has(name))
    expect(missing).toEqual(['rate_limiter_gossip_messages_total'])
  })
})
