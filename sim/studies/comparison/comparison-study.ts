import type { OnPartition } from '../../../src/core/limiter/policy.ts'
import type { Point } from '../../charts/axis.ts'
import { barChart } from '../../charts/bar-chart.ts'
import {
  formatMs,
  formatNumber,
  formatPercent,
  formatPercentTenths,
  roundTo,
} from '../../charts/format-number.ts'
import { labelledScatter } from '../../charts/labelled-scatter.ts'
import { type LineChart, lineChart } from '../../charts/line-chart.ts'
import {
  type Cell,
  type Fact,
  type Figure,
  type Finding,
  type Table,
  tableOf,
} from '../../charts/report.ts'
import { COLOURS, stackedCharts } from '../../charts/theme.ts'
import { boundOfSplit, splitInTwo } from '../../scenarios/splits.ts'
import { ADVICE_BY_AIM } from '../partition/policy-advice.ts'
import { silentS } from '../protocol.ts'
import { GridRunner, type Study } from '../study.ts'
import { idealDecisions, metricsOf, type RunMetrics, type RunReport } from './accuracy-metrics.ts'
import type { Architecture, ModelAdmission } from './architecture.ts'
import {
  centralStoreClosed,
  centralStoreOpen,
  localFullLimit,
  localSplitLimit,
  replicatedStoreLocal,
  replicatedStoreOpen,
} from './architectures/central-store.ts'
import { gossipOnly } from './architectures/gossip.ts'
import { hierarchical } from './architectures/hierarchical.ts'
import { centralStoreWithLeases } from './architectures/leases.ts'
import { weirFair, weirShare } from './architectures/weir.ts'
import { END_MS, LIMIT, OUTAGE, PHASE_NAMES, SPLIT } from './conditions.ts'
import { drawArrivals, HONEST_KEY, HONEST_PER_S, HOT_KEY, HOT_PER_S } from './workload.ts'

const ARCHITECTURES: readonly Architecture[] = [
  localFullLimit,
  localSplitLimit,
  centralStoreOpen,
  centralStoreClosed,
  centralStoreWithLeases,
  replicatedStoreOpen,
  replicatedStoreLocal,
  hierarchical,
  gossipOnly,
  weirShare,
  weirFair,
]
/** Architectures in the chart of admissions over time. There are not enough colours for all. */
const PLOTTED: readonly Architecture[] = [
  weirFair,
  weirShare,
  centralStoreOpen,
  centralStoreClosed,
  gossipOnly,
]
/** The formulas of the scenarios are for R = B = 100, as in the comparison. */
const WEIR_POLICIES: ReadonlyMap<Architecture, OnPartition> = new Map([
  [weirShare, 'share'],
  [weirFair, 'fair'],
])

/** The results of one architecture. */
export interface ComparedRun extends RunReport {
  readonly architecture: Architecture
  /** Tokens of the hot key admitted in each second. In a running total, too few and too many would cancel out. */
  readonly perSecond: readonly Point[]
  /** Checks of the customer within the limit that were refused, or failed, in each second. */
  readonly honestRefusedPerSecond: readonly Point[]
}

/**
 * Compares Weir with other architectures for distributed rate limiting, with the same checks,
 * outage and split, in virtual time. Weir is the released code. The others are small models without
 * the faults of real products.
 */
export const comparisonStudy: Study = {
  name: 'compare',
  summary: 'Weir and other architectures with the same workload, outage and split',
  nodesMin: 3,
  supportedOptions: [],
  run({ seed, nodes = 5 }, progress) {
    const arrivals = drawArrivals(seed, nodes)
    const ideal = idealDecisions(arrivals)
    const runs = new GridRunner(ARCHITECTURES.length, progress).measure(
      ARCHITECTURES,
      ({ name }) => name,
      (architecture): ComparedRun => {
        const run = architecture.run({ seed, nodes, arrivals })
        const perSecond = tokensPerSecond(run.admissions, HOT_KEY)
        const refused = arrivals.filter((_, at) => run.answers[at]?.result !== 'allowed')
        const honestRefusedPerSecond = tokensPerSecond(refused, HONEST_KEY)
        return {
          architecture,
          perSecond,
          honestRefusedPerSecond,
          ...metricsOf(arrivals, ideal, run),
        }
      },
    )
    return {
      title: 'Weir compared with other architectures',
      lead: `${formatNumber(arrivals.length)} checks at ${nodes} servers within ${END_MS / 1_000} s. First the most important part fails for a while, and later the servers are split. A greedy customer requests ${HOT_PER_S} tokens per second at all servers. A customer within the limit requests ${HONEST_PER_S} at one server, which is on the smaller side. Without faults Weir is not better than a central store: both need one round trip. Architectures that always decide locally are faster. Figures of Weir that name no policy are those of its default, fair.`,
      findings: findingsOf(runs),
      facts: factsOf(runs),
      figures: [
        limitThroughFaultsFigure(runs),
        accuracyFigure(runs),
        overshootFigure(runs, nodes),
        admittedFigure(runs),
      ],
      tables: [totalsTable(runs), ...phaseTables(runs), descriptionsTable(runs)],
    }
  },
}

/** Each point stands in the middle of its second. */
function tokensPerSecond(checks: readonly ModelAdmission[], countedKey: string): Point[] {
  const seconds = Array.from({ length: END_MS / 1_000 }, () => 0)
  for (const { atMs, key, cost } of checks) {
    const second = Math.floor(atMs / 1_000)
    if (key === countedKey && seconds[second] !== undefined) seconds[second] += cost
  }
  return seconds.map((tokens, second) => ({ x: second + 0.5, y: tokens }))
}

function findingsOf(runs: readonly ComparedRun[]): Finding[] {
  const shown = runs.filter(
    ({ architecture }) => WEIR_POLICIES.has(architecture) || architecture === replicatedStoreLocal,
  )
  return [
    ...shown.map(({ architecture, outage, split, whole }) => ({
      subject: architecture.name,
      text: `The greedy customer gets ${formatPercent(outage.hotOverIdeal)} of the limit in the outage, and ${formatPercent(split.hotOverIdeal)} in the split. The customer within the limit loses ${formatNumber(whole.honestRefused)} of ${formatNumber((HONEST_PER_S * END_MS) / 1_000)} requests.`,
    })),
    ...ADVICE_BY_AIM,
  ]
}

function factsOf(runs: readonly ComparedRun[]): Fact[] {
  const weir = runs.find(({ architecture }) => architecture === weirFair) as ComparedRun
  const store = runs.find(({ architecture }) => architecture === centralStoreClosed) as ComparedRun
  return [
    {
      label: 'accuracy of Weir over the whole run',
      value: formatPercentTenths(weir.whole.accuracy),
    },
    {
      label: `accuracy of Weir while an owner is down; that of the store, failing closed, is ${formatPercentTenths(store.outage.accuracy)}`,
      value: formatPercentTenths(weir.outage.accuracy),
    },
    { label: '99th percentile of Weir without faults', value: formatMs(weir.healthy.p99Ms) },
    {
      label: 'messages per check without faults; a central store needs 2',
      value: formatNumber(weir.healthy.messagesPerCheck, 2),
    },
  ]
}

function accuracyFigure(runs: readonly ComparedRun[]): Figure {
  const lowest = Math.min(...runs.map(({ whole }) => whole.accuracy))
  return {
    id: 'accuracy',
    title: 'Accuracy and latency over the whole run',
    caption:
      'Up and to the left is better. Latency is the 99th percentile over all phases, in virtual time. 50 ms are timeouts of an unreachable store. Local decisions take no time.',
    spec: labelledScatter({
      points: runs.map(({ architecture, whole }) => ({
        name: architecture.name,
        x: whole.p99Ms,
        y: whole.accuracy,
        highlight: WEIR_POLICIES.has(architecture),
      })),
      x: { title: '99th percentile of latency, ms' },
      y: {
        title: 'accuracy',
        format: 'percent',
        range: [Math.floor(lowest * 20 - 0.5) / 20, 1.015],
      },
    }),
  }
}

function overshootFigure(runs: readonly ComparedRun[], nodes: number): Figure {
  const ownerSide = Math.floor(nodes / 2) + 1
  const bound = boundOfSplit(
    splitInTwo(ownerSide),
    (SPLIT.toMs - SPLIT.fromMs) / 1_000,
    silentS(nodes),
  )
  return {
    id: 'overshoot',
    title: 'Overshoot of the worst key',
    caption:
      "The maximum by which admissions of one key exceeded its limit. The marks are Weir's bounds for this split; the others have none. A low overshoot may mean wrong refusals, which the tables show. The scale is logarithmic.",
    spec: barChart(
      runs.map(({ architecture, whole }) => {
        const onPartition = WEIR_POLICIES.get(architecture)
        const bar = { name: architecture.name, value: whole.overshoot }
        return onPartition === undefined
          ? { ...bar, isMuted: true }
          : { ...bar, bound: bound({ nodes, onPartition }) }
      }),
      { title: 'overshoot, tokens', scale: 'log' },
    ),
  }
}

/** The picture of docs/start/is-weir-for-me.md. To renew it, copy it from a report to docs/images/limit-through-faults.svg. */
function limitThroughFaultsFigure(runs: readonly ComparedRun[]): Figure {
  return {
    ...admittedFigure(runs, [weirFair, replicatedStoreOpen, replicatedStoreLocal]),
    id: 'limit-through-faults',
    title: 'One limit through an outage and a network split',
  }
}

function admittedFigure(runs: readonly ComparedRun[], architectures = PLOTTED): Figure {
  const { rate, burst } = LIMIT
  const perMs = rate.count / rate.periodMs
  const seconds = ({ fromMs, toMs }: typeof OUTAGE) => ({ from: fromMs / 1_000, to: toMs / 1_000 })
  const time: Pick<LineChart, 'x' | 'periods'> = {
    x: { title: 'time, s', range: [0, END_MS / 1_000] },
    periods: [
      { name: 'outage', ...seconds(OUTAGE) },
      { name: 'split', ...seconds(SPLIT) },
    ],
  }
  const seriesOf = (curve: 'perSecond' | 'honestRefusedPerSecond') =>
    architectures.map((plotted) => {
      const run = runs.find(({ architecture }) => architecture === plotted)
      return { name: plotted.name, points: run?.[curve] ?? [], isInFront: plotted === weirFair }
    })
  const limit = {
    name: `limit: ${perMs * 1_000}/s, burst ${burst}`,
    formula: [0, END_MS].map((ms) => ({ x: ms / 1_000, y: perMs * 1_000 })),
    colour: COLOURS.ideal,
  }
  return {
    id: 'admitted',
    title: 'A greedy customer, and one within the limit',
    caption:
      "In the outage the store is down, or Weir's owner of both keys, or one server if all are alike. Lines with equal values hide each other.",
    spec: stackedCharts({
      [`Greedy: ${HOT_PER_S}/s, at all servers`]: lineChart({
        ...time,
        y: { title: 'admitted in each second' },
        series: [...seriesOf('perSecond'), limit],
        height: 240,
      }),
      [`Within the limit: ${HONEST_PER_S}/s, at one server`]: lineChart({
        ...time,
        // The axis would hide a line at 0.
        y: { title: 'refused in each second', range: [-8, 1.25 * HONEST_PER_S] },
        series: seriesOf('honestRefusedPerSecond'),
        height: 130,
      }),
    }),
  }
}

const nameOf = ({ architecture }: ComparedRun): Cell => architecture.name

function totalsTable(runs: readonly ComparedRun[]): Table {
  const title = 'The whole run'
  const caption =
    'Admitted / ideal is above 1 if too much was admitted. Failed checks got an error or no answer.'
  return tableOf({ title, caption }, runs, {
    architecture: nameOf,
    accuracy: ({ whole }) => formatPercentTenths(whole.accuracy),
    'admitted / ideal': ({ whole }) => whole.admittedOverIdeal.toFixed(3),
    overshoot: ({ whole }) => roundTo(whole.overshoot, 1),
    'wrongly refused': ({ whole }) => formatPercent(whole.wronglyRefused),
    failed: ({ whole }) => formatPercent(whole.failed),
    'p50, ms': ({ whole }) => whole.p50Ms.toFixed(1),
    'p99, ms': ({ whole }) => whole.p99Ms.toFixed(1),
    'messages per check': ({ whole }) => whole.messagesPerCheck.toFixed(2),
  })
}

/** The metrics that have a table with a column for each phase. */
const PHASE_TABLES: readonly {
  readonly title: string
  readonly caption: string
  readonly cell: (metrics: RunMetrics) => Cell
}[] = [
  {
    title: 'Accuracy in each phase',
    caption:
      'Agreement with the admissions of one ideal limiter, key by key. Too many admissions count like too few. After an outage or a split, debts drain.',
    cell: ({ accuracy }) => formatPercentTenths(accuracy),
  },
  {
    title: 'Overshoot in each phase',
    caption: 'In tokens, of the worst key. An excess at the start of a phase does not count.',
    cell: ({ overshoot }) => roundTo(overshoot, 1),
  },
  {
    title: 'Wrongly refused, or failed, in each phase',
    caption: 'Share of checks that were not allowed although there was room.',
    cell: ({ wronglyRefused }) => formatPercent(wronglyRefused),
  },
  {
    title: 'Latency in each phase',
    caption: 'Milliseconds, 99th percentile.',
    cell: ({ p99Ms }) => roundTo(p99Ms, 1),
  },
  {
    title: 'Messages per check in each phase',
    caption:
      "All messages on the network, including replies and background traffic. In Weir a check at its key's owner needs no message, and one at another node needs two. Heartbeats and counts are added, and their share falls as the load grows.",
    cell: ({ messagesPerCheck }) => roundTo(messagesPerCheck, 2),
  },
  {
    title: 'What the greedy customer gets in each phase',
    caption: 'Admitted / ideal.',
    cell: ({ hotOverIdeal }) => hotOverIdeal.toFixed(2),
  },
  {
    title: 'What the customer within the limit loses in each phase',
    caption: 'Checks that were refused, or failed.',
    cell: ({ honestRefused }) => honestRefused,
  },
]

function phaseTables(runs: readonly ComparedRun[]): Table[] {
  return PHASE_TABLES.map(({ cell, ...text }) => {
    const columns = PHASE_NAMES.map(
      (name) => [name, (run: ComparedRun) => cell(run[name])] as const,
    )
    return tableOf(text, runs, { architecture: nameOf, ...Object.fromEntries(columns) })
  })
}

function descriptionsTable(runs: readonly ComparedRun[]): Table {
  const title = 'How each works'
  const caption =
    'The others are models without the faults of real products. Weir is the released code.'
  return tableOf({ title, caption }, runs, {
    architecture: nameOf,
    'how it works': ({ architecture }) => architecture.description,
    'if servers cannot reach each other': ({ architecture }) => architecture.splitBehaviour,
  })
}
