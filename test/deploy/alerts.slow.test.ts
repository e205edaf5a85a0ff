import { describe, expect, test } from 'vitest'
import { parse, stringify } from 'yaml'
import { findProgram } from '../../bench/harness/program.ts'
import { ADVICE } from '../../src/insight/health/doctor-checks.ts'
import type { Priority } from '../../src/rules/priority.ts'
import { mainCases } from '../support/main-cases.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { CHART, helm, manifestsIn, missingHelm } from './chart.ts'
import { promtool } from './promtool.ts'
import { readRepositoryFile } from './read-file.ts'

const text = readRepositoryFile('deploy/prometheus/alerts.yml')

interface Alert {
  readonly alert: string
  readonly annotations: { readonly action: string; readonly runbook: string }
}

const alerts: readonly Alert[] = parse(text).groups.flatMap(
  ({ rules }: { readonly rules: readonly Alert[] }) => rules.filter((rule) => 'alert' in rule),
)

/** Series in the notation of promtool: `first+step x times`. `INTERVAL` is the one of the test. */
type Series = Readonly<Record<string, string>>

interface Case {
  readonly fault: Series
  /** They have to fire the alert, too. */
  readonly otherFaults?: readonly Series[]
  readonly health: Series
  readonly otherHealth?: readonly Series[]
  /** Other alerts that `fault` fires. */
  readonly alsoFiring?: readonly string[]
  /** The time between two samples. Default: each of the usual ones. */
  readonly interval?: string
  readonly afterMinutes?: number
}

/** The usual times between two samples. */
const SECONDS = new Map([
  ['15s', 15],
  ['1m', 60],
])
const NODE = 'job="weir",instance="a"'
const OTHER = 'job="weir",instance="b"'
const FAILURES = `rate_limiter_client_failures_total{${NODE}}`
const UNKNOWN_RULE = `rate_limiter_unknown_rule_checks_total{${NODE},rule="renamed"}`
const UNTRUSTED = `rate_limiter_untrusted_proxy_requests_total{${NODE}}`
const WITHOUT_TOKEN = `rate_limiter_unauthorized_total{${NODE},reason="missing"}`
/** One every five minutes. */
const DAY_OF_SAMPLES = 12 * 24

const CASES: Readonly<Record<string, Case>> = {
  WeirClusterDown: {
    fault: targets('0x99', '0x99', '0x99'),
    alsoFiring: ['WeirNodeDown'],
    otherFaults: [targets('1x3 stale', '1x3 stale', '1x3 stale'), targets('_x99')],
    health: targets('1x99', '1x99', '1x99'),
  },
  WeirNodesMissing: {
    fault: targets('1x99'),
    otherFaults: [targets('1x99', '1x99', '1x3 stale')],
    health: targets('1x99', '1x99', '1x99', '1x99'),
  },
  WeirNodeDown: { fault: targets('0x99', '1x99', '1x99'), health: targets('1x99', '1x99', '1x99') },
  WeirSplit: {
    fault: { [`rate_limiter_partition_weight{${NODE}}`]: '0.5x99' },
    health: { [`rate_limiter_partition_weight{${NODE}}`]: '1x99' },
  },
  WeirNodeIsolated: {
    fault: {
      [`rate_limiter_partition_weight{${NODE}}`]: '1x99',
      [`rate_limiter_partition_weight{${OTHER}}`]: '1x99',
      [`rate_limiter_peers{${NODE},state="active"}`]: '0x99',
    },
    // A single node has no peers.
    health: {
      [`rate_limiter_partition_weight{${NODE}}`]: '1x99',
      [`rate_limiter_peers{${NODE},state="active"}`]: '0x99',
    },
  },
  WeirNodeRefused: {
    // The clock of this node is wrong, not that of its peer, and the network is not split.
    fault: {
      [`rate_limiter_refused{${NODE}}`]: '1x99',
      [`rate_limiter_clock_offset_seconds{${NODE},peer="b"}`]: '-120x99',
      [`rate_limiter_partition_weight{${NODE}}`]: '0x99',
    },
    health: { [`rate_limiter_refused{${NODE}}`]: '0x99' },
  },
  WeirStartProblem: {
    fault: { [`rate_limiter_start_problem{${NODE},cause="dns"}`]: '1x99' },
    health: { [`rate_limiter_start_problem{${NODE},cause="dns"}`]: '1x9 stale' },
  },
  WeirClientsFailing: {
    interval: '1m',
    fault: { [FAILURES]: '0x18 1x9' },
    otherFaults: [
      // The node has crashed and started again.
      { [FAILURES]: '90x17 stale 40x9' },
      // A new node has counted them before its first scrape.
      { [FAILURES]: '_x19 40x9' },
    ],
    // Old failures, and a scrape that is missing.
    health: { [FAILURES]: '40x16 stale 40x9' },
  },
  WeirRuleUnknown: {
    interval: '1m',
    fault: { [UNKNOWN_RULE]: '1+1x99' },
    // The series begins with its only check.
    otherFaults: [{ [UNKNOWN_RULE]: '_x19 1x9' }],
    health: { [UNKNOWN_RULE]: '1x9 stale' },
  },
  WeirProxyUntrusted: {
    interval: '1m',
    fault: { [UNTRUSTED]: '0x18 1x9' },
    otherFaults: [{ [UNTRUSTED]: '_x19 40x9' }],
    health: { [UNTRUSTED]: '40x16 stale 40x9' },
    otherHealth: [{ [UNTRUSTED]: '_x19 0x9' }],
  },
  WeirTokenMissing: {
    interval: '1m',
    fault: { [WITHOUT_TOKEN]: '0+1x99' },
    // Somebody has opened the live page.
    health: { [WITHOUT_TOKEN]: '0x16 1x9' },
    otherHealth: [{ [WITHOUT_TOKEN]: '0x17 1x9' }],
  },
  WeirSidecarUnused: {
    fault: sidecars('0+10x99', '_x99'),
    otherFaults: [
      sidecars('0+10x99', '500x99'),
      // All pods have the wrong port.
      sidecars('_x99', '_x99'),
      sidecars('0x99', '0x99'),
    ],
    health: sidecars('0+10x99', '0+1x99'),
    otherHealth: [
      // A quiet night: without checks, with a new pod, and with a few checks.
      sidecars('500x99', '500x99'),
      sidecars('500x99', '_x99'),
      sidecars('500+0.2x99', '500x99'),
      // A separate node, or a sidecar that is not ready.
      { ...sidecars('0+10x99', '_x99'), [`rate_limiter_sidecar_ready{${OTHER}}`]: '0x99' },
    ],
  },
  WeirCopiesLost: {
    // A node that has started after the loss does not know of it.
    fault: {
      [`rate_limiter_copies_lost{${NODE}}`]: '1x99',
      [`rate_limiter_copies_lost{${OTHER}}`]: '0x99',
    },
    health: { [`rate_limiter_copies_lost{${NODE}}`]: '1x9 0x90' },
  },
  WeirFallbacks: {
    fault: {
      [`rate_limiter_checks_total{${NODE}}`]: '0+1000x99',
      [`rate_limiter_inexact_answers_total{${NODE}}`]: '0+20x99',
    },
    health: {
      [`rate_limiter_checks_total{${NODE}}`]: '0+1000x99',
      [`rate_limiter_inexact_answers_total{${NODE}}`]: '0+5x99',
    },
  },
  WeirRulesRefused: {
    fault: { [`rate_limiter_config_last_reload_successful{${NODE}}`]: '0x99' },
    health: { [`rate_limiter_config_last_reload_successful{${NODE}}`]: '1x99' },
  },
  WeirRulesDiffer: {
    fault: {
      [`rate_limiter_config_info{${NODE},version="1"}`]: '1x99',
      [`rate_limiter_config_info{${OTHER},version="2"}`]: '1x99',
    },
    health: {
      [`rate_limiter_config_info{${NODE},version="1"}`]: '1x99',
      [`rate_limiter_config_info{${OTHER},version="1"}`]: '1x99',
    },
  },
  WeirClocksDiffer: {
    fault: { [`rate_limiter_clock_offset_seconds{${NODE},peer="b"}`]: '-0.4x99' },
    health: { [`rate_limiter_clock_offset_seconds{${NODE},peer="b"}`]: '0.2x99' },
  },
  WeirKeysEvicted: {
    fault: { [`rate_limiter_keys_evicted_total{${NODE}}`]: '0+1x99' },
    health: { [`rate_limiter_keys_evicted_total{${NODE}}`]: '9x99' },
  },
  WeirSnapshotsMissing: {
    fault: { [`rate_limiter_snapshot_timestamp_seconds{${NODE}}`]: '1x99' },
    otherFaults: [{ [`rate_limiter_snapshots_total{${NODE},result="failed"}`]: '0+1x99' }],
    health: {
      // 0 means that the node stores none.
      [`rate_limiter_snapshot_timestamp_seconds{${NODE}}`]: '0x99',
      // Snapshots are 10 s old when they are read, and this is known a minute later.
      [`rate_limiter_snapshot_timestamp_seconds{${OTHER}}`]: '-70+INTERVALx99',
    },
  },
  WeirFilesDamaged: {
    fault: { [`rate_limiter_damaged_files{${NODE}}`]: '1x99' },
    health: { [`rate_limiter_damaged_files{${NODE}}`]: '1x3 0x99' },
  },
  WeirRolloutReverted: {
    fault: { [`rate_limiter_rollout_info{${NODE},of="rule a",state="reverted"}`]: '1x99' },
    health: { [`rate_limiter_rollout_info{${NODE},of="rule a",state="promoted"}`]: '1x99' },
  },
  WeirRefusalsUnusual: {
    interval: '5m',
    afterMinutes: 24 * 60 + 40,
    // Three times as many as a day ago.
    fault: {
      [`rate_limiter_denials_total{${NODE},rule="a"}`]: sinceYesterday(1, 4),
      [`rate_limiter_checks_total{${NODE},rule="a"}`]: sinceYesterday(50, 50),
    },
    otherFaults: [
      // More than 10 %, after 5 % a day ago.
      {
        [`rate_limiter_denials_total{${NODE},rule="a"}`]: sinceYesterday(2.5, 6),
        [`rate_limiter_checks_total{${NODE},rule="a"}`]: sinceYesterday(50, 50),
      },
      // More than 10 % of a new rule.
      {
        [`rate_limiter_denials_total{${NODE},rule="a"}`]: `_x${DAY_OF_SAMPLES} 0+1800x20`,
        [`rate_limiter_checks_total{${NODE},rule="a"}`]: `_x${DAY_OF_SAMPLES} 0+15000x20`,
      },
    ],
    health: {
      // Half of the checks, as a day ago.
      [`rate_limiter_denials_total{${NODE},rule="a"}`]: sinceYesterday(4, 4),
      [`rate_limiter_checks_total{${NODE},rule="a"}`]: sinceYesterday(8, 8),
      // A key was blocked.
      [`rate_limiter_denials_total{${NODE},rule="b",reason="blocked"}`]: sinceYesterday(0, 8),
      [`rate_limiter_checks_total{${NODE},rule="b"}`]: sinceYesterday(8, 8),
    },
  },
  WeirLatencyHigh: {
    fault: latencies({ '0.005': '0+980x99', '0.01': '0+1000x99' }),
    health: latencies({ '0.005': '0+995x99', '0.01': '0+1000x99' }),
  },
  WeirOverloaded: {
    fault: {
      [`rate_limiter_shed_total{${NODE},reason="lag"}`]: '0+2x99',
      ...shedRequests({ low: '0+1x99', normal: '0+1x99', high: '0x99' }),
    },
    otherFaults: [
      {
        [`rate_limiter_shed_total{${NODE},reason="connections"}`]: '0+1x99',
        ...shedRequests({ low: '0x99', normal: '0x99', high: '0x99' }),
      },
    ],
    // Only low priorities are rejected.
    health: {
      [`rate_limiter_shed_total{${NODE},reason="lag"}`]: '9+1x99',
      [`rate_limiter_shed_total{${NODE},reason="connections"}`]: '9x99',
      ...shedRequests({ low: '0+1x99', normal: '9x99', high: '0x99' }),
    },
  },
  WeirStranger: {
    fault: { [`rate_limiter_unauthorized_total{${NODE},reason="wrong"}`]: '0+1x99' },
    health: { [`rate_limiter_unauthorized_total{${NODE},reason="wrong"}`]: '9x99' },
  },
}

/** Whether each target answers. */
function targets(...values: readonly string[]): Series {
  return Object.fromEntries(values.map((each, n) => [`up{job="weir",instance="${n}"}`, each]))
}

/** The checks of two ready sidecars. */
function sidecars(first: string, second: string): Series {
  return {
    [`rate_limiter_sidecar_ready{${NODE}}`]: '1x99',
    [`rate_limiter_sidecar_ready{${OTHER}}`]: '1x99',
    [`rate_limiter_checks_total{${NODE}}`]: first,
    [`rate_limiter_checks_total{${OTHER}}`]: second,
  }
}

/** A counter that grows by so much per second: a day ago, and now. */
function sinceYesterday(then: number, now: number): string {
  const [before, after] = [then * 300, now * 300]
  return `0+${before}x${DAY_OF_SAMPLES} ${before * DAY_OF_SAMPLES}+${after}x20`
}

/** A histogram by the upper bounds of its buckets. */
function latencies(byBound: Readonly<Record<string, string>>): Series {
  const series = Object.entries(byBound).map(([bound, values]) => [
    `rate_limiter_latency_seconds_bucket{${NODE},le="${bound}"}`,
    values,
  ])
  return Object.fromEntries([
    ...series,
    [`rate_limiter_latency_seconds_bucket{${NODE},le="+Inf"}`, '0+1000x99'],
  ])
}

function shedRequests(byPriority: Readonly<Record<Priority, string>>): Series {
  const series = Object.entries(byPriority).map(([priority, values]) => [
    `rate_limiter_shed_requests_total{${NODE},priority="${priority}"}`,
    values,
  ])
  return Object.fromEntries(series)
}

function withTargets(series: Series): Series {
  const hasTargets = Object.keys(series).some((name) => name.startsWith('up{'))
  return hasTargets ? series : { ...targets('1x400', '1x400', '1x400'), ...series }
}

function withLabels(series: Series, labels: string): Series {
  return Object.fromEntries(
    Object.entries(series).map(([name, values]) => [name.replace('job="weir"', labels), values]),
  )
}

/** `firing`: the name and the namespace of each alert. */
function toPromtoolTest(
  series: Series,
  firing: readonly string[],
  interval: string,
  afterMinutes = 20,
) {
  return {
    interval,
    input_series: Object.entries(series).map(([name, values]) => {
      return { series: name, values: values.replace('INTERVAL', `${SECONDS.get(interval)}`) }
    }),
    promql_expr_test: [
      {
        expr: 'group by (alertname, namespace) (ALERTS{alertstate="firing"})',
        eval_time: `${afterMinutes}m`,
        exp_samples: firing.map((labels) => ({ labels, value: 1 })),
      },
    ],
  }
}

interface SetUp {
  readonly name: string
  /** The files of Prometheus, or why they cannot be made. */
  rules(): readonly string[] | string
  /** For each cluster, the labels of its series, and the further ones of its alerts. Only the first has faults. */
  readonly labelsOf: readonly (readonly [series: string, alerts?: string])[]
}

const rendered = new Map<string, string>()

/** The rules that the chart installs for each `namespace/release`. */
function rulesOfChart(...releases: readonly string[]): SetUp['rules'] {
  const render = (release: string) => {
    const [namespace = '', name = ''] = release.split('/')
    const flags = ['--namespace', namespace, '--set=monitoring.alerts=true']
    const manifests = manifestsIn(helm('template', name, CHART, ...flags).stdout)
    return stringify(manifests.find((one) => one?.kind === 'PrometheusRule')?.spec)
  }
  return () =>
    (rendered.size === 0 ? missingHelm() : undefined) ??
    releases.map((one) => rendered.get(one) ?? rendered.set(one, render(one)).get(one) ?? '')
}

const IN_PRODUCTION = ',namespace="production"'
const PRODUCTION = [`job="weir"${IN_PRODUCTION}`, IN_PRODUCTION] as const
const STAGING = ['job="weir",namespace="staging"'] as const
const EXPECTED_RULE = /^ +- record:.*?\}\n/ms

const SET_UPS: readonly SetUp[] = mainCases(1, [
  {
    name: 'with the file and two namespaces',
    rules: () => [
      text.replace(EXPECTED_RULE, (rule) =>
        ['production', 'staging'].map((one) => rule.replace('}', `, namespace: ${one} }`)).join(''),
      ),
    ],
    labelsOf: [PRODUCTION, STAGING],
  },
  { name: 'with the file', rules: () => [text], labelsOf: [['job="weir"', '']] },
  {
    name: 'with one name in two namespaces, and a further release',
    rules: rulesOfChart('production/weir', 'staging/weir', 'production/shop'),
    labelsOf: [PRODUCTION, STAGING, [`job="shop-weir"${IN_PRODUCTION}`]],
  },
  {
    name: 'with the chart and a scrape job without namespaces',
    rules: rulesOfChart('production/weir'),
    labelsOf: [['job="weir"', IN_PRODUCTION]],
  },
])

const { write } = temporaryFolder()
const found = findProgram('prometheus', '--version')

describe('each alert', () => {
  test('has a test', () => {
    expect(Object.keys(CASES)).toEqual(alerts.map(({ alert }) => alert))
  })

  for (const { name, rules, labelsOf } of SET_UPS) {
    test.for(mainCases(2, alerts))(
      `$alert fires only if something is wrong, ${name}`,
      ({ alert }, { skip }) => {
        if (found !== true) return skip(found)
        const files = rules()
        if (typeof files === 'string') return skip(files)
        const example = CASES[alert] as Case
        const { fault, alsoFiring = [], otherFaults = [], health, interval, afterMinutes } = example
        const intervals = interval === undefined ? [...SECONDS.keys()] : [interval]
        const testOf = (series: Series, firing: readonly string[], each: string) => {
          const clusters = labelsOf.map(([labels], at) => {
            // The healthy neighbour has other rules.
            const version = { [`rate_limiter_config_info{${NODE},version="other"}`]: '1x400' }
            const neighbour = alert === 'WeirRulesDiffer' ? version : health
            return withLabels(withTargets(at === 0 ? series : neighbour), labels)
          })
          const expected = firing.map((one) => `{alertname="${one}"${labelsOf[0]?.[1]}}`)
          return toPromtoolTest(Object.assign({}, ...clusters), expected, each, afterMinutes)
        }
        const tests = intervals.flatMap((each) => [
          testOf(fault, [alert, ...alsoFiring], each),
          ...otherFaults.map((other) => testOf(other, [alert], each)),
          ...[health, ...(example.otherHealth ?? [])].map((well) => testOf(well, [], each)),
        ])
        const rule_files = files.map((content, at) => write(`alerts-${at}.yml`, content))
        const suite = { rule_files, evaluation_interval: interval ?? '15s', tests }
        promtool('test', 'rules', write(`${alert}.yml`, stringify(suite)))
      },
    )
  }

  test('about missing nodes works if only the targets have a namespace', ({ skip }) => {
    if (found !== true) return skip(found)
    const tests = [
      [targets('1x99', '1x99', '1x99'), []] as const,
      [targets('1x99'), ['{alertname="WeirNodesMissing"}']] as const,
      [targets('1x3 stale'), ['{alertname="WeirClusterDown"}']] as const,
    ].map(([series, firing]) => toPromtoolTest(withLabels(series, PRODUCTION[0]), firing, '1m'))
    const suite = { rule_files: [write('alerts.yml', text)], tests }
    promtool('test', 'rules', write('one-namespace.yml', stringify(suite)))
  })

  test('for an unknown rule names the rule', ({ skip }) => {
    if (found !== true) return skip(found)
    const { annotations } = alerts.find(({ alert }) => alert === 'WeirRuleUnknown') as Alert
    const summary =
      'Checks name the rule renamed, which nodes of weir do not have, so onFailure decides them'
    const exp_labels = { job: 'weir', rule: 'renamed', severity: 'critical' }
    const exp_alerts = [{ exp_labels, exp_annotations: { ...annotations, summary } }]
    const example = {
      input_series: [{ series: UNKNOWN_RULE, values: '1x9' }],
      alert_rule_test: [{ eval_time: '1m', alertname: 'WeirRuleUnknown', exp_alerts }],
    }
    const suite = {
      rule_files: [write('alerts.yml', text)],
      tests: [{ interval: '1m', ...example }],
    }
    promtool('test', 'rules', write('unknown-rule.yml', stringify(suite)))
  })

  test.each(alerts)('$alert has a runbook', ({ alert, annotations }) => {
    expect(annotations.runbook).toBe(`docs/operation/alerts.md#${alert.toLowerCase()}`)
    const sections = readRepositoryFile('docs/operation/alerts.md').split(/^## /m)
    const runbook = sections.find((section) => section.startsWith(`${alert}\n`))
    const parts = Array.from(runbook?.matchAll(/^\*\*(.+?):\*\*/gm) ?? [], ([, part]) => part)
    expect(parts).toEqual(['Meaning', 'Check', 'Do'])
  })

  test('gives the same advice as `weir doctor`', () => {
    const actions = alerts.map(({ annotations }) => annotations.action)
    expect(Object.values(ADVICE).filter((advice) => !actions.includes(advice))).toEqual([])
  })
})
