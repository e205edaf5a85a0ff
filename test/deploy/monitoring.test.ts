import { describe, expect, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { findProgram } from '../../bench/harness/program.ts'
import { example } from '../support/manual/page-examples.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { promtool } from './promtool.ts'
import { readRepositoryFile } from './read-file.ts'

// `promtool` reads the configuration and the queries. The reference of metrics, which has a test of
// its own, says which names, types and labels there are.

interface Panel {
  readonly title: string
  readonly fieldConfig?: { readonly defaults: { readonly noValue?: string } }
  readonly targets?: readonly { readonly expr: string; readonly legendFormat: string }[]
  /** Those of a collapsed row. */
  readonly panels?: readonly Panel[]
}

const dashboard = JSON.parse(readRepositoryFile('deploy/grafana/dashboards/weir.json'))
const panels = (dashboard.panels as Panel[]).flatMap((panel) => [panel, ...(panel.panels ?? [])])
const marks = (dashboard.annotations.list as { name: string; expr: string }[]).map(
  ({ name: title, expr }) => ({ title, expr, legendFormat: '' }),
)
const queries = [
  ...marks,
  ...panels.flatMap(({ title, targets = [] }) => targets.map((target) => ({ title, ...target }))),
]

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

const { write } = temporaryFolder()
const found = findProgram('prometheus', '--version')

describe('Prometheus', () => {
  const text = readRepositoryFile('deploy/prometheus/prometheus.yml')

  test('accepts its configuration', ({ skip }) => {
    if (found !== true) return skip(found)
    const file = write('prometheus.yml', text)
    write('alerts.yml', readRepositoryFile('deploy/prometheus/alerts.yml'))
    const job = example('docs/operation/kubernetes.md', 'yaml', 'scrape_configs')
    const kubernetes = write('kubernetes.yml', job)
    promtool('check', 'config', file, kubernetes)
  })

  test('accepts the queries of the dashboard', ({ skip }) => {
    if (found !== true) return skip(found)
    const rules = queries.map(({ expr }, index) => {
      return { record: `query:${index}`, expr: expr.replaceAll('$__rate_interval', '20s') }
    })
    const file = write('queries.yml', stringify({ groups: [{ name: 'dashboard', rules }] }))
    promtool('check', 'rules', file)
  })

  test('counts the nodes of each release once, whatever it calls their names', ({ skip }) => {
    if (found !== true) return skip(found)
    const query = queries.find(({ title }) => title === 'Nodes by release')
    const expr = query?.expr.replaceAll(/\$\w+/g, '.*')
    const releases = { a: '0.3.0', b: '0.3.0', c: '0.2.0' }
    // Targets have the label `node`, so the one of the metric is renamed.
    const series = Object.keys(releases).flatMap((target) =>
      Object.entries(releases).map(([member, release]) => {
        return `rate_limiter_member_info{instance="${target}",node="${target}",exported_node="${member}",release="${release}"}`
      }),
    )
    const expected = [
      { labels: '{release="0.3.0"}', value: 2 },
      { labels: '{release="0.2.0"}', value: 1 },
    ]
    const example = {
      input_series: series.map((each) => ({ series: each, values: '1' })),
      promql_expr_test: [{ expr, eval_time: '0s', exp_samples: expected }],
    }
    const file = write('releases.yml', stringify({ tests: [example] }))
    promtool('test', 'rules', file)
  })

  test('reads every node, as often as the data source says', () => {
    const { global, scrape_configs: jobs } = parse(text)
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
