import type { NodeId } from '../../../crdt/node-id.ts'
import { formatNumber, formatPercent, roundTo } from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import { type Figure, tableOf } from '../../charts/report.ts'
import { type Meter, meterOf } from '../../checkers/model/meter.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { mixedStream } from '../../engine/seeded-values.ts'
import { Simulation } from '../../engine/simulation.ts'
import { startCluster } from '../scale/scale-run.ts'
import { mean } from '../statistics.ts'
import {
  GridRunner,
  type Study,
  type StudyOptions,
  type StudyProgress,
  type StudyReport,
} from '../study.ts'
import { allowedPerS, demandPerS, demandText, drawDemand, drawSteady } from './demand.ts'
import { ExactLimiter } from './exact-limiter.ts'
import { seedsFrom } from './fault-run.ts'
import {
  delayOf,
  EXAMPLE_RULE,
  type KeyRequest,
  networkMethod,
  networkText,
  networkWarnings,
  nodeCount,
  type OwnCluster,
  ruleText,
} from './own-cluster.ts'
import { unreachedLimitsOf } from './unreached-limits.ts'

const DEFAULT_RUN_MS = 30_000
/** Owners decide for some seconds after the start, and longer in a larger cluster. */
const SETTLE_MS = 5_000
const SETTLE_MS_PER_NODE = 500
/** Every check has its answer after this time. */
const ANSWERED_MS = 2_000
/** Besides the demand, so many keys use this share of their limit. */
const CALM = { keys: 5, ofLimit: 0.25 }

interface Row {
  /** In tokens. */
  readonly overshoot: number
  /** The shares of checks that wait for another node. */
  readonly calmWaiting: number
  readonly demandWaiting: number
  /** The most tokens that a key has had above one of its limits. */
  readonly excess: number
  readonly reachedLimits: readonly ReadonlySet<number>[]
}

export const overshootStudy: Study = {
  name: 'overshoot',
  summary: 'how many checks an overshoot saves from waiting, and what it costs',
  nodesMin: 2,
  supportedOptions: ['seeds'],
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
  { seed, seeds = 1 }: StudyOptions,
  progress: StudyProgress,
): StudyReport {
  const { rule, demand } = cluster
  const nodes = nodeCount(cluster)
  const { own, values } = valuesOf(cluster)
  const rows = new GridRunner(values.length, progress).measure(
    values,
    (overshoot) => `overshoot ${overshoot}`,
    (overshoot): Row => {
      const runs = seedsFrom(seed, seeds).map((one) => play(cluster, overshoot, one.seed))
      return {
        overshoot,
        calmWaiting: mean(runs.map((run) => run.calmWaiting)),
        demandWaiting: mean(runs.map((run) => run.demandWaiting)),
        excess: roundTo(Math.max(...runs.map((run) => run.excess)), 1),
        reachedLimits: runs.flatMap((run) => run.reachedLimits),
      }
    },
  )
  const unreached = unreachedLimitsOf(cluster, rows[0]?.reachedLimits ?? [])
  const present = rows.find(({ overshoot }) => overshoot === own) as Row
  const table = tableOf(
    { title: 'Checks that wait for another node, and excess in tokens' },
    rows,
    {
      overshoot: ({ overshoot }) => overshoot,
      'of calm keys': ({ calmWaiting }) => formatPercent(calmWaiting),
      'of the demand': ({ demandWaiting }) => formatPercent(demandWaiting),
      'largest excess': ({ excess }) => excess,
    },
  )
  return {
    title: `Overshoot with ${formatNumber(nodes)} nodes`,
    lead: `The nodes have ${ruleText(rule)}. ${demandText(cluster)} Besides this demand, ${CALM.keys} calm keys use ${formatPercent(CALM.ofLimit)} of their limit. The network has ${networkText(cluster)}.`,
    unreachedLimits: unreached.texts,
    findings: [
      ...unreached.findings,
      {
        subject: `at present, overshoot ${own}`,
        text: `${formatPercent(present.calmWaiting)} of the checks of calm keys wait for another node, and ${formatPercent(present.demandWaiting)} of the demand. The largest excess is ${formatNumber(present.excess)}.`,
      },
      {
        text: 'A key that asks all nodes at the same moment can get the whole overshoot above its limit.',
      },
      ...networkWarnings(cluster).map((text) => ({ text })),
    ],
    facts: [],
    figures: [waitingFigure(rows)],
    tables: [table],
    method: [
      `${networkMethod(cluster)} Nothing fails. Each request arrives at a random node, and all keys begin with unused limits. The excess is the most that a key has had above one of its limits, in any run.`,
      ...(demand.type === 'log' ? demand.notes : []),
      ...rule.notes,
    ],
  }
}

/** That of the rule, and those with which each node can admit about a half, one, two and five checks. */
function valuesOf(cluster: OwnCluster): { own: number; values: number[] } {
  const { counter, cost } = cluster.rule
  const { overshoot = { tokens: 0 }, limits } = counter
  const burst = Math.min(...limits.map((limit) => limit.burst))
  const inForce = (tokens: number) => Math.min(burst, Math.floor(tokens))
  const own = inForce('tokens' in overshoot ? overshoot.tokens : (overshoot.percent * burst) / 100)
  const others = [0, 0.5, 1, 2, 5].map((each) => inForce(each * cost * (nodeCount(cluster) - 1)))
  return { own, values: [...new Set([own, ...others])].sort((a, b) => a - b) }
}

/** Each check is one request: a check that stands for several would not fit into the cap of a node. */
function drawRequests(cluster: OwnCluster, seed: number): KeyRequest[] {
  const random = mixedStream(seed, 'forecast')
  const period = { fromMs: 0, untilMs: cluster.splitMs }
  const demand =
    cluster.demand.type === 'log'
      ? drawDemand(cluster, random)
      : drawSteady('busy', demandPerS(cluster), period, random)
  // Even under the smallest limit, each calm key sends a request.
  const calmPerS = Math.max(CALM.ofLimit * allowedPerS(cluster), 1_000 / cluster.splitMs)
  const calm = Array.from({ length: CALM.keys }, (_, at) =>
    drawSteady(`calm ${at}`, calmPerS, period, random),
  )
  return [demand, ...calm].flat().sort((a, b) => a.atMs - b.atMs)
}

function play(cluster: OwnCluster, tokens: number, seed: number): Omit<Row, 'overshoot'> {
  const { counter, cost } = cluster.rule
  const { overshoot: _, ...rule } = counter
  const nodes = nodeCount(cluster)
  const requests = drawRequests(cluster, seed)
  const world = new Simulation({
    seed,
    nodes,
    rules: [tokens > 0 ? { ...rule, overshoot: { tokens } } : rule],
    network: { delay: delayOf(cluster) },
    keysMax: 2 * new Set(requests.map(({ key }) => key)).size + 64,
    recordsAnswers: false,
  })
  startCluster(world)
  world.runFor(SETTLE_MS + SETTLE_MS_PER_NODE * nodes)
  const [calm, demand] = [
    { checks: 0, waiting: 0 },
    { checks: 0, waiting: 0 },
  ]
  const metersByKey = new Map<string, Meter[]>()
  let excess = 0
  world.addObserver({
    onAnswer({ request, requestedMs, answeredMs }) {
      const tally = request.key.startsWith('calm') ? calm : demand
      tally.checks += 1
      if (answeredMs > requestedMs) tally.waiting += 1
    },
    onAdmission({ key, atMs }) {
      const meters = getOrCreate(metersByKey, key, () => rule.limits.map(meterOf))
      for (const [at, { burst }] of rule.limits.entries())
        excess = Math.max(excess, (meters[at] as Meter).admit(Math.floor(atMs), cost) - burst)
    },
  })
  const random = mixedStream(seed, 'origins')
  const exact = new ExactLimiter(rule.limits, cost)
  for (const { key, atMs } of requests) {
    const node = world.nodeIds[random.nextInt(nodes)] as NodeId
    exact.decide(key, world.nowMs + atMs)
    world.scheduleAt(world.nowMs + atMs, () =>
      world.sendRequest(node, { rule: rule.name, key, cost }),
    )
  }
  world.runFor(cluster.splitMs + ANSWERED_MS)
  return {
    calmWaiting: calm.waiting / Math.max(1, calm.checks),
    demandWaiting: demand.waiting / Math.max(1, demand.checks),
    excess,
    reachedLimits: [exact.reachedLimits],
  }
}

function waitingFigure(rows: readonly Row[]): Figure {
  const points = (field: 'calmWaiting' | 'demandWaiting') =>
    rows.map((row) => ({ x: row.overshoot, y: 100 * row[field] }))
  return {
    id: 'overshoot',
    title: 'Checks that wait for another node',
    caption: 'Near a limit, the owner decides with any overshoot.',
    spec: lineChart({
      x: { title: 'overshoot in tokens' },
      y: { title: '% of the checks' },
      series: [
        { name: 'calm keys', points: points('calmWaiting') },
        { name: 'the demand', points: points('demandWaiting') },
      ],
    }),
  }
}
