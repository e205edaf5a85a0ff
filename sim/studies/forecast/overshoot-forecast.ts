import {
  ADVISED_OVERSHOOT,
  isAboveQuarter,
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

const HOUR_MS = 3_600_000
const DEFAULT_RUN_MS = 30_000
/** An overshoot is advised or offered only if it saves a further such share of calm checks from waiting. */
const GAIN_MIN = 0.15

/** An overshoot, as far as it is in force. */
interface Value {
  readonly tokens: number
  readonly isPerNode?: true
}

interface Values {
  /** That of the rule. */
  readonly own: Value
  /** A quarter of the smallest burst, or less for a quota. */
  readonly advised: Value
  readonly values: readonly Value[]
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
  const { own, advised, values } = valuesOf(cluster, isRange)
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
      ...conclude(
        cluster,
        rows.filter(({ nodes }) => nodes === largest),
        advised,
        options,
      ),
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
 * Also those with which each node can admit one, two and five checks. As totals, these suit only one size,
 * so a range compares none of them.
 */
function valuesOf(cluster: OwnCluster, isRange: boolean): Values {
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
  // A quarter of a quota is far more than the nodes need.
  const isQuota = counter.limits.every(({ rate }) => rate.periodMs >= HOUR_MS)
  const needed = isQuota ? tokensOf(5 * (nodeCount(cluster) - 1)) : Number.POSITIVE_INFINITY
  const advised = { tokens: Math.min(needed, quarterOf(counter)) }
  const all = [...totals, ...ofNodes, advised, own]
  const distinct = new Map(all.map((value) => [written(value), value]))
  return { own, advised, values: [...distinct.values()].sort((a, b) => a.tokens - b.tokens) }
}

function quarterOf(rule: Rule): number {
  return overshootLimitsOf({ ...rule, overshoot: ADVISED_OVERSHOOT }).total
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
  const advised = { ...exact, overshoot: ADVISED_OVERSHOOT }
  // Under a burst of 10, the owner takes over sooner with 25% than with 2.
  const isQuarter = written(value) === quarterOf(exact)
  const rule = value.tokens === 0 ? exact : isQuarter ? advised : { ...exact, overshoot: value }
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
    .filter((row) => written(row.value) === written(value))
    .reduce((worst, row) => ({
      ...row,
      calmWaiting: Math.max(worst.calmWaiting, row.calmWaiting),
      demandWaiting: Math.max(worst.demandWaiting, row.demandWaiting),
      excess: Math.max(worst.excess, row.excess),
    }))
}

/**
 * Recommends true headers. Offers an overshoot for each node if many more checks would wait without it.
 * `rows` are those of the largest size.
 */
function conclude(
  cluster: OwnCluster,
  rows: readonly Row[],
  advised: Value,
  options: StudyOptions,
): Finding[] {
  const exact = worstOf(rows, { tokens: 0 })
  const { row, finding } = recommend(cluster, exact, worstOf(rows, advised), options)
  const offered = rows.find((one) => one.value.isPerNode && saves(one, row))
  const burst = smallestBurst(cluster.rule.counter.limits)
  const offerOf = (one: Row): Finding => ({
    subject: 'for fewer waits',
    text: `with "overshoot: ${written(one.value)}", ${waitingText(one, row)} ${priceText(one, burst)}${isAboveQuarter(one.bound, burst) ? ' Headers are then only estimates, so clients that obey them can be refused.' : ''}`,
  })
  return [...(offered ? [offerOf(offered)] : []), { subject: 'recommendation', ...finding }].map(
    (one) => ({ ...one, isConclusion: true }),
  )
}

/** The advised total, or an exact rule if that saves few waits. `row` has the effect of the advice. */
function recommend(
  cluster: OwnCluster,
  exact: Row,
  advised: Row,
  options: StudyOptions,
): { readonly row: Row; readonly finding: Finding } {
  const { counter, cost } = cluster.rule
  const burst = smallestBurst(counter.limits)
  const advise = (row: Row, lead: string) => {
    const text = `${lead} ${waitingText(row, exact)} ${priceText(row, burst)}`
    const value = row.bound === quarterOf(counter) ? `${ADVISED_OVERSHOOT.percent}%` : row.bound
    return { row, finding: { text, code: `overshoot: ${value}` } }
  }
  const keepExact = (why: string) => ({
    row: exact,
    finding: { text: `keep the rule exact, because ${why}.` },
  })
  if (advised.bound < cost) return keepExact('a quarter of its burst is less than one check')
  if (saves(advised, exact))
    return advise(advised, 'with this line, clients can follow the headers, and')

  const withoutHeaders = counter.hasNoHeaders
    ? advised
    : measure(cluster, { ...counter, hasNoHeaders: true }, advised, options)
  if (!saves(withoutHeaders, advised) || !saves(withoutHeaders, exact))
    return keepExact('an overshoot with true headers lets almost as many checks wait')
  return advise(
    withoutHeaders,
    'only owners know the numbers for the headers of this rule, so keep it exact if clients read them. With "headers: none" and this line,',
  )
}

function saves(row: Row, other: Row): boolean {
  return row.calmWaiting <= other.calmWaiting - GAIN_MIN
}

function waitingText(row: Row, other: Row): string {
  return `${formatPercent(row.calmWaiting)} of the checks of calm keys wait with ${formatNumber(row.nodes)} nodes, instead of ${formatPercent(other.calmWaiting)}.`
}

function priceText({ bound, boundDebtMs }: Row, burst: number): string {
  const debt = boundDebtMs > 0 ? `, and is then refused for ${debtText(boundDebtMs)}` : ''
  return `At worst, a key exceeds its limit by ${formatNumber(bound)}, which is ${formatPercent(bound / burst)} of its burst${debt}.`
}

function debtText(ms: number): string {
  return formatSeconds(Math.round(ms))
}

function tableOfRows(title: string, rows: readonly Row[], isRange: boolean, busy: string): Table {
  return tableOf({ title }, rows, {
    overshoot: ({ value }) => written(value),
    ...(isRange && { nodes: ({ nodes }: Row) => nodes }),
    'of calm keys': ({ calmWaiting }) => formatPercent(calmWaiting),
    [`of ${busy}`]: ({ demandWaiting }) => formatPercent(demandWaiting),
    'largest excess': ({ excess }) => excess,
    'refusal by debt': ({ debtMs }) => debtText(debtMs),
    'at worst': ({ boundDebtMs }) => debtText(boundDebtMs),
  })
}

function sizesFigure(rows: readonly Row[], values: readonly Value[]): Figure {
  return {
    id: 'overshoot',
    title: 'Checks of calm keys that wait for another node',
    caption: 'An overshoot for each node grows with the cluster. A total does not.',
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
