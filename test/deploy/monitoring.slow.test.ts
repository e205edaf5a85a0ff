import { describe, test } from 'vitest'
import { stringify } from 'yaml'
import { findProgram } from '../../bench/harness/program.ts'
import { example } from '../support/manual/page-examples.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { queries } from './dashboard.ts'
import { promtool } from './promtool.ts'
import { readRepositoryFile } from './read-file.ts'

// `promtool` reads the configuration and the queries.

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
})
