import { FORGET_AFTER_MS } from '../../../cluster/timing.ts'
import type { OnPartition } from '../../../src/core/limiter/policy.ts'
import { barChart } from '../../charts/bar-chart.ts'
import { formatNumber, formatPercent, roundTo } from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import { type Figure, type Finding, type Table, tableOf } from '../../charts/report.ts'
import { isSliding } from '../../checkers/model/meter.ts'
import { HONEST_SHARE } from '../honest-customer.ts'
import { COMPARED_POLICIES, policyAdvice } from '../partition/policy-advice.ts'
import { curveOf, mean, rangeText } from '../statistics.ts'
import { GridRunner, type StudyOptions, type StudyProgress, type StudyReport } from '../study.ts'
import {
  allowedPerS,
  checksPerRun,
  demandMethod,
  demandText,
  otherChecksPerRun,
  requestsPerProbeCheck,
} from './demand.ts'
import { type Probe, runFault, seedsFrom } from './fault-run.ts'
import {
  EXAMPLE_RULE,
  formatSeconds,
  heartbeatsPerRun,
  networkMethod,
  networkText,
  networkWarnings,
  nodeCount,
  type OwnCluster,
  ruleText,
  sidesText,
} from './own-cluster.ts'
import { type UnreachedLimits, unreachedLimitsOf } from './unreached-limits.ts'
import { type WrongDecisions, wrongDecisionsText } from './wrong-decisions.ts'

const NO_SPLIT = 'no split'
/** The points of a curve after the first one. */
const STEPS = 40

/** One seed. Each list has the totals after 0 to `STEPS` steps of the split. */
interface Run {
  readonly reachedLimits: ReadonlySet<number>
  readonly demand: readonly WrongDecisions[]
  readonly evenProbe: readonly WrongDecisions[]
  readonly oneSidedProbe: readonly WrongDecisions[]
}

/** All seeds of one policy. */
interface Outcome {
  readonly name: OnPartition | typeof NO_SPLIT
  readonly runs: readonly Run[]
}

/** Forecasts what a split does to the user's rule under each policy. */
export function forecastSplit(
  cluster: OwnCluster,
  { seed, seeds = defaultSeeds(cluster), onPartition }: StudyOptions,
  progress: StudyProgress,
): StudyReport {
  const policies = onPartition === undefined ? COMPARED_POLICIES : [onPartition]
  const grid = new GridRunner((policies.length + 1) * seeds, progress)
  const measure = (name: Outcome['name']): Outcome => ({
    name,
    runs: grid.measure(
      seedsFrom(seed, seeds),
      (one) => `${name}, seed ${one.seed}`,
      (one) => runOnce(cluster, name, one),
    ),
  })
  const outcomes = policies.map(measure)
  const healthy = measure(NO_SPLIT)
  const { rule, splitMs } = cluster
  const costs = outcomes.map(({ name, runs }) => ({
    policy: name as OnPartition,
    aboveLimit: mean(runs.map((run) => aboveLimit(run))),
    refusedWrongly: mean(runs.map((run) => refusedOfAllKeys(run))),
    honestRefused: mean(
      runs.map((run) => refusedOfAllKeys(run) - after(run.demand).refusedWrongly),
    ),
  }))
  const unreached = unreachedLimitsOf(
    cluster,
    healthy.runs.map((run) => run.reachedLimits),
  )
  const place = rule === EXAMPLE_RULE ? undefined : rule.label
  const advice = policyAdvice(costs, rule.counter.onPartition ?? 'majority', place)
  return {
    title: `A split of ${formatSeconds(splitMs)} in a cluster of ${nodeCount(cluster)}`,
    lead: `The nodes split into sides of ${sidesText(cluster)}, with ${ruleText(rule)}. ${demandText(cluster)} The figures are averages, with the range of all runs in brackets.`,
    unreachedLimits: unreached.texts,
    findings: [
      ...unreached.findings,
      ...outcomes.map(findingOf),
      ...healthyFindings(cluster, healthy),
      ...excessFindings(cluster, outcomes),
      ...warnings(cluster).map((text) => ({ text })),
      // Without any excess, the line for the rules file would favour the policy that limits least.
      ...advice.filter(({ code }) => code === undefined || !unreached.areAll),
    ],
    facts: [],
    figures: figuresOf(outcomes, splitMs, unreached),
    tables: [resultsTable([...outcomes, healthy])],
    method: methodOf(cluster, seeds),
  }
}

/** The checks of one run: those of the demand, and those of the two keys within their limit. */
export function checksPerSplit(cluster: OwnCluster): number {
  const perS = HONEST_SHARE * allowedPerS(cluster)
  const ofProbe = (perS * cluster.splitMs) / 1_000 / requestsPerProbeCheck(cluster, perS)
  return checksPerRun(cluster) + 2 * ofProbe
}

/** As many seeds as about a quarter of a minute allows. Its cost is in simulated checks. */
function defaultSeeds(cluster: OwnCluster): number {
  const affordable =
    110_000 / (checksPerSplit(cluster) + otherChecksPerRun(cluster) + heartbeatsPerRun(cluster))
  return Math.max(6, Math.min(30, Math.floor(affordable)))
}

function runOnce(
  cluster: OwnCluster,
  name: Outcome['name'],
  seed: { readonly seed: number; readonly position: number },
): Run {
  const perS = HONEST_SHARE * allowedPerS(cluster)
  const probes: Probe[] = [
    { key: 'even', perS, arrivesAt: 'all nodes' },
    { key: 'one-sided', perS, arrivesAt: 'one node of the smallest side' },
  ]
  const fault =
    name === NO_SPLIT
      ? ({ fault: 'none' } as const)
      : ({ fault: 'split', onPartition: name } as const)
  const run = runFault({ cluster, probes, ...seed, ...fault })
  const counts = run.finish()
  const [demand = [], evenProbe = [], oneSidedProbe = []] = [counts.demand, ...counts.probes].map(
    (count) => Array.from({ length: STEPS + 1 }, (_, at) => count((cluster.splitMs * at) / STEPS)),
  )
  return { reachedLimits: run.reachedLimits, demand, evenProbe, oneSidedProbe }
}

function after(totals: readonly WrongDecisions[], step = STEPS): WrongDecisions {
  return totals[step] as WrongDecisions
}

function aboveLimit({ demand }: Run, step = STEPS): number {
  return after(demand, step).aboveLimit
}

function refusedOfAllKeys({ demand, evenProbe, oneSidedProbe }: Run, step = STEPS): number {
  const keys = [demand, evenProbe, oneSidedProbe]
  return keys.reduce((sum, totals) => sum + after(totals, step).refusedWrongly, 0)
}

function demandTotals({ runs }: Outcome): WrongDecisions[] {
  return runs.map(({ demand }) => after(demand))
}

function ofDemand(outcome: Outcome, measure: keyof WrongDecisions): number[] {
  return demandTotals(outcome).map((totals) => totals[measure])
}

/** The share of a probe's requests that are refused wrongly, in all runs together. */
function lostShare({ runs }: Outcome, probe: 'evenProbe' | 'oneSidedProbe'): number {
  const average = (measure: keyof WrongDecisions) =>
    mean(runs.map((run) => after(run[probe])[measure]))
  return average('refusedWrongly') / (average('requested') || 1)
}

function findingOf(outcome: Outcome): Finding {
  const [even, oneSided] = [lostShare(outcome, 'evenProbe'), lostShare(outcome, 'oneSidedProbe')]
  const loses =
    even + oneSided === 0
      ? 'none of its requests, even if it keeps to one node of the smallest side'
      : `${formatPercent(even)} of its requests, or ${formatPercent(oneSided)} if it keeps to one node of the smallest side`
  return {
    subject: outcome.name,
    text: `${wrongDecisionsText(demandTotals(outcome))}. A key within its limit loses ${loses}.`,
  }
}

/** Wrong decisions that no policy causes, if there are any. */
function healthyFindings({ rule, roundTripMs, loss }: OwnCluster, healthy: Outcome): Finding[] {
  const totals = demandTotals(healthy)
  if (mean(totals.map((run) => run.aboveLimit + run.refusedWrongly)) < 1) return []
  const sentences = [
    `Even while nothing fails, ${wrongDecisionsText(totals)}.`,
    rule.counter.limits.some(isSliding) &&
      'Nodes count in slices of time, so tokens become free a little later than in an exact limiter.',
    (roundTripMs !== undefined || loss > 0) &&
      'The network delays requests on their way to the owner. If its answer is late, another node decides.',
    rule.counter.overshoot !== undefined && 'Nodes admit at once within the overshoot of the rule.',
    rule.counter.leases === true && 'Nodes with a lease decide without asking the owner.',
  ]
  return [{ subject: NO_SPLIT, text: sentences.filter(Boolean).join(' ') }]
}

/** Why requests pass above the limit even under a policy that holds it. */
function excessFindings(cluster: OwnCluster, outcomes: readonly Outcome[]): Finding[] {
  const share = outcomes.find(({ name }) => name === 'share')
  const hasExcess = share !== undefined && mean(ofDemand(share, 'aboveLimit')) >= 1
  const hasOtherCause = cluster.splitMs > FORGET_AFTER_MS || networkWarnings(cluster).length > 0
  const text =
    'Under share and closed, the excess comes from the first 2 s, until the nodes notice the split. It does not grow afterwards.'
  return hasExcess && !hasOtherCause ? [{ text }] : []
}

function warnings(cluster: OwnCluster): string[] {
  const hasMajority = 2 * Math.max(...cluster.sides) > nodeCount(cluster)
  const ofEqualSides =
    'No side has more than half of the nodes. So majority acts like share, and closed refuses everything once the split is noticed.'
  const ofLongSplit = `After ${FORGET_AFTER_MS / 60_000} minutes the sides forget each other, and each admits the whole limit under every policy. Raise --forget-after-ms if splits can last that long.`
  return [
    ...networkWarnings(cluster),
    ...(hasMajority ? [] : [ofEqualSides]),
    ...(cluster.splitMs > FORGET_AFTER_MS ? [ofLongSplit] : []),
  ]
}

function figuresOf(
  outcomes: readonly Outcome[],
  splitMs: number,
  unreached: UnreachedLimits,
): Figure[] {
  const overTime = (title: string, countOf: (run: Run, step: number) => number) => {
    const series = outcomes.map(({ name, runs }) => {
      const samples = Array.from({ length: STEPS + 1 }, (_, step) => ({
        x: (splitMs * step) / STEPS / 1_000,
        values: runs.map((run) => countOf(run, step)),
      }))
      return { name, ...curveOf(samples) }
    })
    return lineChart({ x: { title: 'time since the split began, s' }, y: { title }, series })
  }
  const bars = outcomes.flatMap((outcome) => [
    { name: `${outcome.name}, at all nodes`, value: 100 * lostShare(outcome, 'evenProbe') },
    {
      name: `${outcome.name}, at the smallest side`,
      value: 100 * lostShare(outcome, 'oneSidedProbe'),
      isMuted: true,
    },
  ])
  const flatLines =
    unreached.texts.length === 0
      ? 'Where a line is flat, the limit holds.'
      : `No key reaches ${unreached.texts.join(' or ')}, so a flat line says nothing about that.`
  return [
    {
      id: 'above-the-limit',
      // The file of a chart has its title, but not its caption.
      title: `Requests that pass above the limit${unreached.areAll ? ' (the demand reaches no limit)' : ''}`,
      caption: `${flatLines} Each line is the average, and its band is the range of all runs.`,
      spec: overTime('above the limit so far, requests', aboveLimit),
    },
    {
      id: 'refused-wrongly',
      title: 'Wrong refusals, with two keys within their limit',
      caption:
        'The sentences and the table count only the demand. This chart adds two keys within their limit: one at all nodes, and one at a single node of the smallest side. Lines with equal values hide each other.',
      spec: overTime('refused wrongly so far, requests', refusedOfAllKeys),
    },
    {
      id: 'within-the-limit',
      title: 'What a key within its limit loses',
      caption: `The key uses ${formatPercent(HONEST_SHARE)} of its limit. Behind a load balancer its requests arrive at all nodes (blue). A client that stays with one node may be on the smallest side (grey).`,
      spec: barChart(bars, { title: 'refused wrongly, % of its requests' }),
    },
  ]
}

function resultsTable(outcomes: readonly Outcome[]): Table {
  const title = 'Requests of the demand during the split'
  const caption = 'The last row shows the same cluster and demand while nothing fails.'
  const average = (measure: keyof WrongDecisions) => (outcome: Outcome) =>
    roundTo(mean(ofDemand(outcome, measure)))
  return tableOf({ title, caption }, outcomes, {
    policy: ({ name }) => name,
    admitted: average('admitted'),
    'above the limit': average('aboveLimit'),
    'range above': (outcome) => rangeText(ofDemand(outcome, 'aboveLimit')),
    'refused wrongly': average('refusedWrongly'),
    'range refused': (outcome) => rangeText(ofDemand(outcome, 'refusedWrongly')),
  })
}

function methodOf(cluster: OwnCluster, seeds: number): string[] {
  return [
    'A policy says what each side admits. share: its share of the limit. majority: the same, but after 10 s the side with most nodes admits the whole limit. closed: nothing without a majority. open: the whole limit. fair: the whole limit, but only its share for a key that has run into the limit.',
    `Each policy runs with ${formatNumber(seeds)} ${seeds === 1 ? 'seed' : 'seeds'}; --seeds sets the number. The runs differ in the times of requests, and in the side that has the owner of the busiest key. The network has ${networkText(cluster)}.`,
    'Only requests that arrive during the split count. A request passes above the limit if one exact limiter behind the cluster would refuse it. Wrong refusals are the further requests that an exact limiter would have admitted. So a key that gets its whole limit has no wrong refusals, even if one side refuses everything.',
    `Two more keys use ${formatPercent(HONEST_SHARE)} of their limit. The advice adds their wrong refusals to those of the demand.`,
    ...demandMethod(cluster),
    networkMethod(cluster),
  ]
}
