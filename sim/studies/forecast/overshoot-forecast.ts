import {
  overshootAmong,
  overshootLimitsOf,
  smallestBurst,
} from '../../../src/core/limiter/overshoot/overshoot-limits.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import { formatNumber, formatPercent, roundTo } from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import { type Figure, type Finding, type Table, tableOf } from '../../charts/report.ts'
import { mean } from '../statistics.ts'
import {
  GridRunner,
  type Study,
  type StudyOptions,
  type StudyProgress,
  type StudyReport,
} from '../study.ts'
import { allowedPerS, demandPerS, demandText } from './demand.ts'
import { seedsFrom } from './fault-run.ts'
import { CALM, type OvershootRun, playOvershoot, repaymentMs } from './overshoot-run.ts'
import {
  EXAMPLE_RULE,
  formatSeconds,
  networkMethod,
  networkText,
  networkWarnings,
  nodeCount,
  type OwnCluster,
  ruleText,
} from './own-cluster.ts'
import { unreachedLimitsOf } from './unreached-limits.ts'

const DEFAULT_RUN_MS = 30_000
/** A larger overshoot is recommended only if it saves a further such share of calm checks from waiting. */
const GAIN_MIN = 0.15
/** The released name of a column in JSON. */
const BUSY_LABEL = 'of the demand'

/** An overshoot, as far as it is in force. */
interface Value {
  readonly tokens: number
  readonly isPerNode?: true
}

interface Setting {
  readonly value: Value
  readonly nodes: number
}

interface Row extends Setting, OvershootRun {
  /** The most tokens that a key can have above a limit, and the time in which it pays them back. */
  readonly bound: number
  readonly boundDebtMs: number
}

export const overshootStudy: Study = {
  name: 'overshoot',
  summary: 'how many checks an overshoot saves from waiting, and what it costs',
  nodesMin: 2,
  supportedOptions: ['seeds', 'nodesFrom'],
  run(options, progress) {
    const example: OwnCluster = {
      rule: EXAMPLE_RULE,
      demand: { type: 'multiple', factor: 3 },
      sides: [options.nodes ?? 10],
      hasOwnSides: false,
      splitMs: DEFAULT_RUN_MS,
      loss: 0,
    }
    return forecastOvershoot(example, options, progress)
  },
  forecast: {
    splitMs: DEFAULT_RUN_MS,
    isHealthy: true,
    checksPerRun(cluster) {
      const calmPerS = CALM.keys * CALM.ofLimit * allowedPerS(cluster)
      return ((demandPerS(cluster) + calmPerS) * cluster.splitMs) / 1_000
    },
    run: forecastOvershoot,
  },
}

function forecastOvershoot(
  cluster: OwnCluster,
  options: StudyOptions,
  progress: StudyProgress,
): StudyReport {
  const { rule, demand } = cluster
  const largest = nodeCount(cluster)
  const { nodesFrom: smallest = largest } = options
  const isRange = smallest < largest
  const sizes = [...new Set([smallest, Math.round(Math.sqrt(smallest * largest)), largest])]
  const { own, values } = valuesOf(cluster, isRange)
  const settings = values.flatMap((value) => sizes.map((nodes) => ({ value, nodes })))
  const rows = new GridRunner(settings.length, progress).measure(
    settings,
    ({ value, nodes }) => `overshoot ${written(value)} with ${nodes} nodes`,
    (setting) => measure(cluster, rule.counter, setting, options),
  )
  const unreached = unreachedLimitsOf(cluster, rows[0]?.reachedLimits ?? [])
  const present = worstOf(rows, own)
  const upTo = isRange ? 'up to ' : ''
  const busy = demand.type === 'log' ? 'the logged keys' : 'the busy key'
  const totals = rows.filter(({ value }) => !value.isPerNode)
  return {
    title: `Overshoot with ${isRange ? `${smallest} to ` : ''}${formatNumber(largest)} nodes`,
    lead: `The nodes have ${ruleText(rule)}. ${demandText(cluster)} Beside ${busy}, ${CALM.keys} calm keys use ${formatPercent(CALM.ofLimit)} of their limit. The network has ${networkText(cluster)}.`,
    unreachedLimits: unreached.texts,
    findings: [
      ...unreached.findings,
      {
        subject: `at present, overshoot ${written(own)}`,
        text: `${upTo}${formatPercent(present.calmWaiting)} of the checks of calm keys wait for another node, and ${upTo}${formatPercent(present.demandWaiting)} of the checks of ${busy}. The largest excess is ${formatNumber(present.excess)}.`,
      },
      {
        text: 'A key that asks all nodes at the same moment can get the whole overshoot above its limit.',
      },
      ...networkWarnings(cluster).map((text) => ({ text })),
      { subject: 'recommendation', ...recommend(cluster, rows, options), isConclusion: true },
    ],
    facts: [],
    figures: [isRange ? sizesFigure(rows, values) : waitingFigure(totals, busy)],
    tables: [
      tableOfRows('Checks that wait for another node, and excess in tokens', totals, isRange, busy),
      tableOfRows(
        'The same with an overshoot for each node',
        rows.filter(({ value }) => value.isPerNode),
        isRange,
        busy,
      ),
    ],
    method: [
      `${networkMethod(cluster)} Nothing fails. Each request arrives at a random node, and all keys begin with unused limits. The excess is the most that a key has had above one of its limits, in any run, rounded up to whole tokens.`,
      'A bucket keeps the excess as a debt, and refuses the key until it is paid back. "Refusal by debt" is the longest such time in the runs. "At worst" is computed for a key that gets the whole overshoot. A window keeps no debt.',
      ...(demand.type === 'log' ? demand.notes : []),
      ...rule.notes,
    ],
  }
}

/**
 * That of the rule, and those with which each node can admit one, two and five checks. A total suits only
 * one size, so a range compares none.
 */
function valuesOf(cluster: OwnCluster, isRange: boolean): { own: Value; values: Value[] } {
  const { counter, cost } = cluster.rule
  const { perNode, total } = overshootLimitsOf(counter)
  const own: Value =
    perNode > 0 && Number.isFinite(perNode)
      ? { tokens: perNode, isPerNode: true }
      : { tokens: total }
  const tokensOf = (checks: number) =>
    Math.min(smallestBurst(counter.limits), Math.floor(checks * cost))
  const totals = (isRange ? [0] : [0, 0.5, 1, 2, 5]).map((each) => ({
    tokens: tokensOf(each * (nodeCount(cluster) - 1)),
  }))
  const ofNodes = [1, 2, 5].map((each): Value => ({ tokens: tokensOf(each), isPerNode: true }))
  const distinct = new Map([...totals, ...ofNodes, own].map((value) => [written(value), value]))
  return { own, values: [...distinct.values()].sort((a, b) => a.tokens - b.tokens) }
}

/** As in a rules file. */
function written({ tokens, isPerNode }: Value): number | string {
  return isPerNode ? `${tokens}/node` : tokens
}

function measure(
  cluster: OwnCluster,
  { overshoot: _, ...exact }: Rule,
  { value, nodes }: Setting,
  { seed, seeds = 1 }: StudyOptions,
): Row {
  const rule = value.tokens > 0 ? { ...exact, overshoot: value } : exact
  const runs = seedsFrom(seed, seeds).map((one) => playOvershoot(cluster, rule, nodes, one.seed))
  const bound = overshootAmong(overshootLimitsOf(rule), nodes - 1)
  return {
    value,
    nodes,
    calmWaiting: mean(runs.map((run) => run.calmWaiting)),
    demandWaiting: mean(runs.map((run) => run.demandWaiting)),
    // A bucket refills in fractions. A request that lacks a fraction of a token is one too many.
    excess: Math.ceil(roundTo(Math.max(...runs.map((run) => run.excess)), 6)),
    debtMs: Math.max(...runs.map((run) => run.debtMs)),
    reachedLimits: runs.flatMap((run) => run.reachedLimits),
    bound,
    boundDebtMs: Math.max(...rule.limits.map((limit) => repaymentMs(limit, bound))),
  }
}

/** The row of a value at the largest size, with the highest shares and excess of any size. */
function worstOf(rows: readonly Row[], value: Value): Row {
  return rows
    .filter((row) => row.value === value)
    .reduce((worst, row) => ({
      ...row,
      calmWaiting: Math.max(worst.calmWaiting, row.calmWaiting),
      demandWaiting: Math.max(worst.demandWaiting, row.demandWaiting),
      excess: Math.max(worst.excess, row.excess),
    }))
}

/** The smallest overshoot for each node that is about as good as any, if it at least halves the waiting. */
function recommend(cluster: OwnCluster, rows: readonly Row[], options: StudyOptions): Finding {
  const exact = worstOf(rows, (rows[0] as Row).value)
  const helps = ({ calmWaiting }: Row) => calmWaiting < exact.calmWaiting / 2
  const effect = ({ calmWaiting, nodes, bound, boundDebtMs }: Row) =>
    `${formatPercent(calmWaiting)} of the checks of calm keys wait, instead of ${formatPercent(exact.calmWaiting)}. With ${formatNumber(nodes)} nodes, a key exceeds its limit by at most ${formatNumber(bound)}${boundDebtMs > 0 ? `, and is then refused for up to ${debtText(boundDebtMs)}` : ''}.`
  const candidates = rows.flatMap(({ value }) => (value.isPerNode ? [worstOf(rows, value)] : []))
  const least = Math.min(...candidates.map(({ calmWaiting }) => calmWaiting))
  const chosen = candidates.find((row) => helps(row) && row.calmWaiting <= least + GAIN_MIN)
  if (chosen)
    return {
      text: `with this line, up to ${effect(chosen)}`,
      code: `overshoot: ${written(chosen.value)}`,
    }

  const { counter, cost } = cluster.rule
  const setting = { value: { tokens: cost, isPerNode: true }, nodes: exact.nodes } as const
  const withoutHeaders = measure(cluster, { ...counter, hasNoHeaders: true }, setting, options)
  if (counter.hasNoHeaders || !helps(withoutHeaders))
    return { text: 'keep the rule exact, because no overshoot halves the checks that wait.' }
  return {
    text: `only owners know the numbers for the headers of this rule, so keep it exact if clients read them. With "headers: none" and this line, ${effect(withoutHeaders)}`,
    code: `overshoot: ${written(setting.value)}`,
  }
}

function debtText(ms: number): string {
  return formatSeconds(Math.round(ms))
}

function tableOfRows(title: string, rows: readonly Row[], isRange: boolean, busy: string): Table {
  const table = tableOf({ title }, rows, {
    overshoot: ({ value }) => written(value),
    ...(isRange && { nodes: ({ nodes }: Row) => nodes }),
    'of calm keys': ({ calmWaiting }) => formatPercent(calmWaiting),
    [BUSY_LABEL]: ({ demandWaiting }) => formatPercent(demandWaiting),
    'largest excess': ({ excess }) => excess,
    'refusal by debt': ({ debtMs }) => debtText(debtMs),
    'at worst': ({ boundDebtMs }) => debtText(boundDebtMs),
  })
  const columns = table.columns.map(({ label }) =>
    label === BUSY_LABEL ? { label, heading: `of ${busy}` } : { label },
  )
  return { ...table, columns }
}

function sizesFigure(rows: readonly Row[], values: readonly Value[]): Figure {
  return {
    id: 'overshoot',
    title: 'Checks of calm keys that wait for another node',
    caption: 'An overshoot for each node grows with the cluster.',
    spec: lineChart({
      x: { title: 'nodes' },
      y: { title: '% of the checks' },
      series: values.map((value) => ({
        name: `overshoot ${written(value)}`,
        points: rows
          .filter((row) => row.value === value)
          .map(({ nodes, calmWaiting }) => ({ x: nodes, y: 100 * calmWaiting })),
      })),
    }),
  }
}

function waitingFigure(rows: readonly Row[], busy: string): Figure {
  const points = (field: 'calmWaiting' | 'demandWaiting') =>
    rows.map((row) => ({ x: row.value.tokens, y: 100 * row[field] }))
  return {
    id: 'overshoot',
    title: 'Checks that wait for another node',
    caption: 'Near a limit, the owner decides with any overshoot.',
    spec: lineChart({
      x: { title: 'overshoot in tokens' },
      y: { title: '% of the checks' },
      series: [
        { name: 'calm keys', points: points('calmWaiting') },
        { name: busy, points: points('demandWaiting') },
      ],
    }),
  }
}
