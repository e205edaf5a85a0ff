import { FORGET_AFTER_MS } from '../../../cluster/timing.ts'
import { DEFAULT_ON_PARTITION, type OnPartition } from '../../../src/core/limiter/policy.ts'
import { formatNumber, formatPercent, roundTo } from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import {
  type Figure,
  type Finding,
  type SplitVerdict,
  type Table,
  tableOf,
} from '../../charts/report.ts'
import { COLOURS } from '../../charts/theme.ts'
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

type Key = 'demand' | 'evenProbe' | 'oneSidedProbe'

/** All seeds of one policy. */
interface Outcome {
  readonly name: OnPartition | typeof NO_SPLIT
  /** Whether this is the policy of the user's rule. */
  readonly isOwn: boolean
  readonly runs: readonly Run[]
}

const POLICY_TEXTS: Readonly<Record<OnPartition, string>> = {
  share: 'each side admits its share of the limit.',
  closed: 'only a side with more than half of the nodes admits requests.',
  open: 'each side admits the whole limit.',
  fair: 'each side admits the whole limit, burst included, until it refuses a key. Then that key gets the share of the side. A majority that misses only one node keeps the whole limit.',
}

/** Forecasts what a split does to the user's rule under its policy, and under the others. */
export function forecastSplit(
  cluster: OwnCluster,
  { seed, seeds = defaultSeeds(cluster), onPartition }: StudyOptions,
  progress: StudyProgress,
): StudyReport {
  const { rule } = cluster
  const present = rule.counter.onPartition ?? DEFAULT_ON_PARTITION
  const place = rule === EXAMPLE_RULE ? undefined : rule.label
  const policies = onPartition === undefined ? COMPARED_POLICIES : [onPartition]
  const grid = new GridRunner((policies.length + 1) * seeds, progress)
  const measure = (name: Outcome['name']): Outcome => ({
    name,
    isOwn: name === present && place !== undefined,
    runs: grid.measure(
      seedsFrom(seed, seeds),
      (one) => `${name}, seed ${one.seed}`,
      (one) => runOnce(cluster, name, one),
    ),
  })
  const outcomes = policies.map(measure)
  const healthy = measure(NO_SPLIT)
  const judged = onPartition ?? present
  const first = outcomes[policies.indexOf(judged)] as Outcome
  const others = outcomes.filter((outcome) => outcome !== first)
  const unreached = unreachedLimitsOf(
    cluster,
    healthy.runs.map((run) => run.reachedLimits),
  )
  const who = demandName(cluster, unreached)
  return {
    title: `A split of ${formatSeconds(cluster.splitMs)} in a cluster of ${nodeCount(cluster)}`,
    lead: `The nodes split into sides of ${sidesText(cluster)}, with ${ruleText(rule)}. ${demandText(cluster)} The figures are averages, with the range of all runs in brackets.`,
    unreachedLimits: unreached.texts,
    verdict: verdictOf(first),
    findings: [
      ...unreached.findings,
      findingOf(cluster, first, who),
      whyFinding(cluster, judged, first),
      ...healthyFindings(cluster, healthy),
      ...warnings(cluster).map((text) => ({ text })),
      ...(onPartition === undefined ? policyAdvice(present, place) : []),
    ],
    facts: [],
    figures: figuresOf([first, ...others], cluster, who, unreached),
    tables: [policiesTable([first, ...others, healthy], who)],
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

/** The totals of a key in each run, after this many steps. */
function totalsOf({ runs }: Outcome, key: Key, step = STEPS): WrongDecisions[] {
  return runs.map((run) => run[key][step] as WrongDecisions)
}

function countsOf(
  outcome: Outcome,
  key: Key,
  measure: keyof WrongDecisions,
  step = STEPS,
): number[] {
  return totalsOf(outcome, key, step).map((totals) => totals[measure])
}

/** The wrong decisions of all runs, in percent of the requests that one exact limiter admits. */
function percentOf(outcome: Outcome, key: Key, wrong: 'aboveLimit' | 'refusedWrongly'): number {
  const allowed = mean(countsOf(outcome, key, 'allowed')) || 1
  return Number.parseFloat(formatPercent(mean(countsOf(outcome, key, wrong)) / allowed))
}

function verdictOf(outcome: Outcome): SplitVerdict {
  return {
    policy: outcome.name,
    aboveLimitPercent: percentOf(outcome, 'demand', 'aboveLimit'),
    lostAtAllNodesPercent: percentOf(outcome, 'evenProbe', 'refusedWrongly'),
    lostAtOneNodePercent: percentOf(outcome, 'oneSidedProbe', 'refusedWrongly'),
  }
}

/** An average that is exact enough to check a percentage: 0.37, or 119.3. */
function averageOf(outcome: Outcome, measure: keyof WrongDecisions): number {
  const average = mean(countsOf(outcome, 'demand', measure))
  return roundTo(average, average < 1 ? 2 : 1)
}

function demandName({ demand }: OwnCluster, unreached: UnreachedLimits): string {
  if (demand.type === 'log') return 'the logged traffic'
  return unreached.areAll ? 'the key' : 'the greedy key'
}

function labelOf({ name, isOwn }: Outcome): string {
  return isOwn ? `${name} (yours)` : name
}

function findingOf({ demand }: OwnCluster, outcome: Outcome, who: string): Finding {
  const { aboveLimitPercent, lostAtAllNodesPercent, lostAtOneNodePercent } = verdictOf(outcome)
  const isDefault = outcome.name === DEFAULT_ON_PARTITION
  const policy = outcome.isOwn ? 'your' : isDefault ? 'the default' : 'this'
  const loses =
    lostAtAllNodesPercent + lostAtOneNodePercent === 0
      ? 'none of its requests, even'
      : `${lostAtAllNodesPercent}% of its requests, or ${lostAtOneNodePercent}%`
  const count = (measure: keyof WrongDecisions) => formatNumber(averageOf(outcome, measure), 6)
  const range = (measure: keyof WrongDecisions) => {
    const counts = countsOf(outcome, 'demand', measure)
    return new Set(counts).size > 1 ? ` (${rangeText(counts)})` : ''
  }
  const ofRefused =
    averageOf(outcome, 'refusedWrongly') > 1
      ? ` ${count('refusedWrongly')}${range('refusedWrongly')} are refused wrongly.`
      : ''
  return {
    subject: outcome.name,
    text: `With ${policy} policy, ${who} gets ${aboveLimitPercent}% above its limit${demand.type === 'log' ? ', all keys together' : ''}: the limit allows ${count('allowed')} requests during the split, and ${count('aboveLimit')}${range('aboveLimit')} pass above it.${ofRefused} A key within its limit loses ${loses} if it keeps to one node of the smallest side.`,
  }
}

/** What the policy does, and why requests pass above the limit even if it holds the limit. */
function whyFinding(cluster: OwnCluster, policy: OnPartition, outcome: Outcome): Finding {
  const holds = policy === 'share' || policy === 'closed'
  const hasOtherCause = cluster.splitMs > FORGET_AFTER_MS || networkWarnings(cluster).length > 0
  const ofExcess =
    holds && averageOf(outcome, 'aboveLimit') >= 1 && !hasOtherCause
      ? ' The excess comes from the first 2 s, until the nodes notice the split.'
      : ''
  return { subject: 'why', text: `Under ${policy}, ${POLICY_TEXTS[policy]}${ofExcess}` }
}

/** Wrong decisions that no policy causes, if there are any. */
function healthyFindings({ rule, roundTripMs, loss }: OwnCluster, healthy: Outcome): Finding[] {
  const totals = totalsOf(healthy, 'demand')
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

function warnings(cluster: OwnCluster): string[] {
  const hasMajority = 2 * Math.max(...cluster.sides) > nodeCount(cluster)
  const ofEqualSides =
    'No side has more than half of the nodes. So closed refuses everything once the split is noticed.'
  const ofLongSplit = `After ${FORGET_AFTER_MS / 60_000} minutes the sides forget each other, and each admits the whole limit under every policy. Raise --forget-after-ms if splits can last that long.`
  return [
    ...networkWarnings(cluster),
    ...(hasMajority ? [] : [ofEqualSides]),
    ...(cluster.splitMs > FORGET_AFTER_MS ? [ofLongSplit] : []),
  ]
}

/** The first outcome is the subject of the charts. */
function figuresOf(
  outcomes: readonly Outcome[],
  { splitMs }: OwnCluster,
  who: string,
  unreached: UnreachedLimits,
): Figure[] {
  const admissions = (key: Key, ideal: string, resultOf: (verdict: SplitVerdict) => string) => {
    const curve = (outcome: Outcome, measure: keyof WrongDecisions) =>
      curveOf(
        Array.from({ length: STEPS + 1 }, (_, step) => ({
          x: (splitMs * step) / STEPS / 1_000,
          values: countsOf(outcome, key, measure, step),
        })),
      )
    const series = outcomes.map((outcome, index) => {
      const name = `${labelOf(outcome)}: ${resultOf(verdictOf(outcome))}`
      const { points, band } = curve(outcome, 'admitted')
      return index === 0 ? { name, points, band, isInFront: true } : { name, points, isMuted: true }
    })
    const formula = curve(outcomes[0] as Outcome, 'allowed').points
    return lineChart({
      x: { title: 'time since the split began, s' },
      y: { title: 'admitted so far, requests' },
      series: [...series, { name: ideal, formula, colour: COLOURS.ideal }],
    })
  }
  const ofUnreached =
    unreached.texts.length === 0
      ? ''
      : ` No key reaches ${unreached.texts.join(' or ')}, so the chart says nothing about that.`
  return [
    {
      id: 'above-the-limit',
      // The file of a chart has its title, but not its caption.
      title: `What ${who} gets${unreached.areAll ? ' (the demand reaches no limit)' : ''}`,
      caption: `The dashed line is what one exact limiter admits. Each other line is the average of a policy, and the band is the range of all runs.${ofUnreached}`,
      spec: admissions('demand', 'the limit allows', (one) => `${one.aboveLimitPercent}% above`),
    },
    {
      id: 'within-the-limit',
      title: 'What a key within its limit gets at one node',
      caption:
        'The key keeps to one node of the smallest side. The dashed line is all its requests, and a policy that refuses nothing lies on it.',
      spec: admissions(
        'oneSidedProbe',
        'the key sends',
        (one) => `${one.lostAtOneNodePercent}% lost`,
      ),
    },
  ]
}

function policiesTable(outcomes: readonly Outcome[], who: string): Table {
  const title = `By policy: the requests of ${who}, and what a key within its limit loses`
  const caption =
    'The last two columns are those of the key within its limit. The last row shows the same cluster and demand while nothing fails.'
  return tableOf({ title, caption }, outcomes, {
    policy: labelOf,
    admitted: (outcome) => averageOf(outcome, 'admitted'),
    'refused wrongly': (outcome) => averageOf(outcome, 'refusedWrongly'),
    'above the limit': (outcome) => averageOf(outcome, 'aboveLimit'),
    'in percent': (outcome) => `${verdictOf(outcome).aboveLimitPercent}%`,
    'lost at all nodes': (outcome) => `${verdictOf(outcome).lostAtAllNodesPercent}%`,
    'lost at one node': (outcome) => `${verdictOf(outcome).lostAtOneNodePercent}%`,
  })
}

function methodOf(cluster: OwnCluster, seeds: number): string[] {
  const honest = (HONEST_SHARE * allowedPerS(cluster) * cluster.splitMs) / 1_000
  return [
    'Only requests that arrive during the split count. The limit allows what one exact limiter would admit of them: the rest of the burst, and the refill. An admitted request passes above the limit if such a limiter behind the cluster would refuse it. The percentage is the requests above the limit, divided by those that the limit allows.',
    'Wrong refusals are the further requests that such a limiter would have admitted. So a key that gets its whole limit all the time has none, even if one side refuses everything.',
    `A key within its limit sends ${formatNumber(honest)} requests, ${formatPercent(HONEST_SHARE)} of a demand of 1x, and loses those that are refused. One such key asks all nodes, and another keeps to one node of the smallest side.`,
    ...demandMethod(cluster),
    'A policy says what each side admits. share: its share of the limit. closed: nothing without a majority. open: the whole limit. fair: the whole limit, but only its share for a key that has run into the limit. fair can admit a little more than open, because a node that takes a key over assumes the lowest usage that the counts allow.',
    `Each policy runs with ${formatNumber(seeds)} ${seeds === 1 ? 'seed' : 'seeds'}; --seeds sets the number. The runs differ in the times of requests, and in the side that has the owner of the busiest key. The network has ${networkText(cluster)}.`,
    networkMethod(cluster),
  ]
}
