import { formatMs, formatNumber, formatPercent, roundTo } from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import { type Figure, type Finding, type Table, tableOf } from '../../charts/report.ts'
import { isHonest, PATIENCE_MS } from '../fleet/customers.ts'
import { Fleet, type Phase } from '../fleet/fleet.ts'
import { AdmissionTracker } from '../propagation/admission-tracker.ts'
import { delayFindings } from '../propagation/delay-findings.ts'
import { deliveryMsMax } from '../propagation/propagation.ts'
import { mean } from '../statistics.ts'
import type { StudyOptions, StudyProgress, StudyReport } from '../study.ts'
import { allowedPerS } from './demand.ts'
import { ExactLimiter } from './exact-limiter.ts'
import { seedsFrom } from './fault-run.ts'
import {
  delayOf,
  formatSeconds,
  networkText,
  networkWarnings,
  nodeCount,
  type OwnCluster,
  type OwnFleet,
  ruleText,
} from './own-cluster.ts'
import { unreachedLimitsOf } from './unreached-limits.ts'

/** Nodes rest after this time, and are no longer busy with their start. */
const SETTLE_MS = 11_000
const STEADY_MS = 10_000
/** A deployment includes this time after its last pod has ended. */
const CALM_MS = 15_000
/** Above this share of failed or inexact checks, customers notice. */
const NOTICED_SHARE = 0.01
const GOSSIP_TEXT =
  'Pods copy their counts to each other in the background. Checks do not wait for that, but a killed pod loses the counts that it has not sent yet. On a steady day, the copying takes this long:'
const LOSS_TEXT =
  'A lost packet makes the answer of an owner late, and another node decides. To see whether the pods also lack processor time, leave out --loss.'
const USED_UP_TEXT =
  'Honest customers use up their limit in this simulation, so their refusals say nothing about the pods. To see wrong refusals, simulate a limit that refills within seconds, such as 10/s.'

/** A phase, as the average of all runs. */
interface Row extends Omit<Phase, 'processorMsBySecond'> {
  readonly name: string
  /** Of each pod, in thousandths of a core. */
  readonly millicores: number
}

/** Forecasts what customers see while all pods of a fleet of sidecars are replaced. */
export function forecastDeployment(
  cluster: OwnCluster,
  fleet: OwnFleet,
  { seed, seeds = 1 }: StudyOptions,
  progress: StudyProgress,
): StudyReport {
  const pods = nodeCount(cluster)
  const step = Math.max(1, Math.ceil(pods * fleet.deployedShare))
  const { rule } = cluster
  let honestUseUpLimit = false
  const runs = seedsFrom(seed, seeds).map((one, index) => {
    const show = (name: string, share: number) =>
      progress(`${name}, seed ${one.seed}`, (index + share) / seeds)
    show('a steady fleet', 0)
    const played = new Fleet({
      ...fleet,
      seed: one.seed,
      pods,
      rule: rule.counter,
      cost: rule.cost,
      allowedPerS: allowedPerS(cluster),
      delay: delayOf(cluster),
    })
    const exact = new ExactLimiter(rule.counter.limits, rule.cost)
    played.world.addObserver({
      onRequest({ request: { key }, requestedMs }) {
        if (!exact.decide(key, requestedMs) && isHonest(key)) honestUseUpLimit = true
      },
    })
    played.world.runFor(SETTLE_MS)
    const tracker = new AdmissionTracker(played.world, rule.counter.name)
    const steady = played.measure(() => undefined, STEADY_MS)
    const deliveries = tracker.finish(deliveryMsMax({ nodes: pods }))
    const deploy = () => played.deploy(step, (share) => show('a deployment', 0.1 + 0.9 * share))
    return {
      steady,
      gossip: { nodes: pods, holders: tracker.holders, deliveries },
      deployment: played.measure(deploy, CALM_MS),
      reachedLimits: exact.reachedLimits,
    }
  })
  const unreached = unreachedLimitsOf(
    cluster,
    runs.map((run) => run.reachedLimits),
  )
  const [steady, deployment] = (['steady', 'deployment'] as const).map((name) =>
    averageOf(
      name,
      runs.map((run) => run[name]),
      pods,
    ),
  ) as [Row, Row]
  const limit =
    fleet.podCores === undefined ? 'a whole core' : `${formatNumber(1_000 * fleet.podCores)}m`
  return {
    title: `A deployment of ${formatNumber(pods)} pods`,
    lead: `Each pod may use ${limit}, and ${formatNumber(step)} ${step === 1 ? 'is' : 'are'} replaced at a time. Customers send ${formatNumber(fleet.checksPerS)} checks per second in all. The nodes have ${ruleText(rule)}. The network has ${networkText(cluster)}.`,
    unreachedLimits: unreached.texts,
    findings: [
      ...unreached.findings,
      { subject: 'on a steady day', text: customersText(steady) },
      {
        subject: 'in the deployment',
        text: `It takes ${formatSeconds(deployment.ms - CALM_MS)}. ${customersText(deployment)}`,
      },
      // Late pods delay counts, too, and the parts of the delay would blame the protocol for that.
      ...(steady.failed > NOTICED_SHARE
        ? []
        : [{ text: GOSSIP_TEXT }, ...delayFindings(runs.map(({ gossip }) => gossip))]),
      ...(honestUseUpLimit ? [{ text: USED_UP_TEXT }] : []),
      ...advice(cluster, steady, deployment, honestUseUpLimit),
    ],
    facts: [],
    figures: [workFigure(runs, pods)],
    tables: [phasesTable([steady, deployment], pods)],
    method: [
      `The nodes run Weir's own code with default settings, in virtual time. Starts, checks, ticks, frames and handshakes take processor time, with costs that are fitted to real sidecars with few checks. A pod with hundreds of checks per second needs far less for each, so the forecast is too pessimistic for it. The figures are ${seeds === 1 ? 'those of one run' : `averages of ${formatNumber(seeds)} runs`}; --seeds sets the number.`,
      `Honest customers send 40% of the checks and use up to 80% of their limit. Greedy ones send 48% and ask for up to 240%. The others come once. Each check goes to a random pod that is ready, and fails if its answer takes more than ${formatSeconds(PATIENCE_MS)}.`,
      `Old pods get SIGTERM when as many new ones are ready. The figures of the deployment include the ${formatSeconds(CALM_MS)} after it. Old and new pods run side by side, so their time divided by the size of the fleet can exceed the limit. A false death is counted each time that a node declares a living one dead.`,
      ...(rule.counter.overshoot
        ? ['Answers within the overshoot of the rule count as exact.']
        : []),
      ...rule.notes,
    ],
  }
}

function averageOf(name: string, phases: readonly Phase[], pods: number): Row {
  const average = (field: Exclude<keyof Phase, 'processorMsBySecond'>) =>
    mean(phases.map((phase) => phase[field]))
  return {
    name,
    checks: average('checks'),
    failed: average('failed'),
    inexact: average('inexact'),
    honestRefused: average('honestRefused'),
    p99Ms: average('p99Ms'),
    ms: average('ms'),
    processorMs: average('processorMs'),
    frames: average('frames'),
    falseDeaths: average('falseDeaths'),
    millicores: (1_000 * average('processorMs')) / average('ms') / pods,
  }
}

function customersText({ failed, inexact, honestRefused, p99Ms, millicores }: Row): string {
  const latency = p99Ms < PATIENCE_MS ? ` 99 of 100 checks take at most ${formatMs(p99Ms)}.` : ''
  return `${formatPercent(failed)} of the checks fail, and ${formatPercent(inexact)} are not exact. Honest customers are refused ${formatPercent(honestRefused)} of the time.${latency} A pod uses ${formatNumber(millicores, 2)}m on average.`
}

function advice(
  cluster: OwnCluster,
  steady: Row,
  deployment: Row,
  honestUseUpLimit: boolean,
): Finding[] {
  const isNoticed = ({ failed, inexact, honestRefused }: Row) =>
    Math.max(failed, inexact, honestUseUpLimit ? 0 : honestRefused) > NOTICED_SHARE
  if (isNoticed(steady)) {
    const ofNetwork = [...networkWarnings(cluster), ...(cluster.loss > 0 ? [LOSS_TEXT] : [])]
    if (ofNetwork.length > 0) return ofNetwork.map((text) => ({ text }))
    return [
      {
        text: 'The pods have too little processor time for these checks. Raise --cpu. The owner of a busy key needs more than the average.',
      },
    ]
  }
  if (!isNoticed(deployment)) return [{ text: 'Customers hardly notice such a deployment.' }]
  return [
    {
      text: 'Customers notice such a deployment: each pod has to link with all new ones. Replace fewer pods at a time with --deploy, or raise --cpu.',
    },
  ]
}

function workFigure(runs: readonly Record<'steady' | 'deployment', Phase>[], pods: number): Figure {
  const [first] = runs
  const points = (phase: Phase | undefined) =>
    (phase?.processorMsBySecond ?? []).map((ms, second) => ({ x: second, y: ms / pods }))
  return {
    id: 'deployment',
    title: 'Processor time of a pod',
    caption:
      'The time of all pods in each second of the first run, divided by the size of the fleet.',
    spec: lineChart({
      x: { title: 'seconds' },
      y: { title: 'thousandths of a core' },
      series: [
        { name: 'deployment', points: points(first?.deployment) },
        { name: 'steady', points: points(first?.steady) },
      ],
    }),
  }
}

function phasesTable(rows: readonly Row[], pods: number): Table {
  return tableOf({ title: 'What customers see, and the work of each pod' }, rows, {
    phase: ({ name }) => name,
    seconds: ({ ms }) => roundTo(ms / 1_000),
    failed: ({ failed }) => formatPercent(failed),
    'not exact': ({ inexact }) => formatPercent(inexact),
    'p99 ms': ({ p99Ms }) => roundTo(p99Ms),
    millicores: ({ millicores }) => roundTo(millicores),
    'frames/s': ({ frames, ms }) => roundTo((1_000 * frames) / ms / pods),
    'false deaths': ({ falseDeaths }) => roundTo(falseDeaths),
  })
}
