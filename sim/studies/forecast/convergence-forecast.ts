import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import { formatMs, formatNumber, roundTo } from '../../charts/format-number.ts'
import { lineChart } from '../../charts/line-chart.ts'
import { type Figure, type Finding, type Table, tableOf } from '../../charts/report.ts'
import { mixedStream } from '../../engine/seeded-values.ts'
import { BUSY_KEYS_PER_NODE_PER_S } from '../other-keys.ts'
import { areSentEarly, delayFindings } from '../propagation/delay-findings.ts'
import {
  knownShareCurve,
  meanMs,
  measurePropagation,
  type Propagation,
  type PropagationOptions,
  p99Ms,
  pooled,
} from '../propagation/propagation.ts'
import { RECOVERY_WAIT_MS_MAX, waitUntilEqual } from '../propagation/recovery.ts'
import { FANOUT_TEXT, trafficFinding } from '../propagation/traffic-finding.ts'
import { isLarge } from '../protocol.ts'
import { curveOf, mean, rangeText, spreadText } from '../statistics.ts'
import { GridRunner, type StudyOptions, type StudyProgress, type StudyReport } from '../study.ts'
import { demandMethod, demandText, drawDemand } from './demand.ts'
import { forecastDeployment } from './deployment-forecast.ts'
import { runFault, seedsFrom } from './fault-run.ts'
import {
  delayOf,
  formatSeconds,
  networkMethod,
  networkText,
  networkWarnings,
  nodeCount,
  type OwnCluster,
  ruleText,
  sidesText,
} from './own-cluster.ts'
import { unreachedLimitsOf } from './unreached-limits.ts'
import { wrongDecisionsText } from './wrong-decisions.ts'

const [SHORT_MS, LONG_MS] = [250, 1_000]

/** The runs with one gossip interval. */
interface Setting {
  readonly intervalMs: number
  readonly runs: readonly Propagation[]
  readonly all: Propagation
}

/** Forecasts how fast the counts of the user's cluster converge, and what that means for a limit. */
export function forecastConvergence(
  described: OwnCluster,
  options: StudyOptions,
  progress: StudyProgress,
): StudyReport {
  if (described.fleet) return forecastDeployment(described, described.fleet, options, progress)
  const nodes = nodeCount(described)
  const hasLog = described.demand.type === 'log'
  const { keysPerS = hasLog ? 0 : BUSY_KEYS_PER_NODE_PER_S * nodes } = described
  const cluster = { ...described, keysPerS }
  const { seed, seeds = defaultSeeds(nodes, keysPerS) } = options
  const intervalsMs = [SHORT_MS, GOSSIP_INTERVAL_MS, LONG_MS]
  // A split takes as long as all other runs together, so the user has to ask for it.
  const faults = cluster.hasOwnSides ? 2 : 1
  const grid = new GridRunner((intervalsMs.length + faults) * seeds, progress)
  const eachSeed = <Result>(
    name: string,
    run: (one: { seed: number; position: number }) => Result,
  ) => grid.measure(seedsFrom(seed, seeds), (one) => `${name}, seed ${one.seed}`, run)
  const network = { delay: delayOf(cluster) }
  const settings = intervalsMs.map((intervalMs): Setting => {
    const setting = { nodes, network, gossipIntervalMs: intervalMs, keysPerS }
    const runs = eachSeed(`gossip every ${intervalMs} ms`, (one) =>
      measurePropagation({ seed: one.seed, ...setting, ...loadOf(cluster, one.seed) }),
    )
    return { intervalMs, runs, all: pooled(runs) }
  })
  const withoutOwner = eachSeed('the owner fails', (one) => {
    const run = runFault({ cluster, fault: 'power-off', ...one })
    return { ...run.finish().demand(cluster.splitMs), reachedLimits: run.reachedLimits }
  })
  const unreached = unreachedLimitsOf(
    cluster,
    withoutOwner.map((run) => run.reachedLimits),
  )
  const recover = (one: { seed: number; position: number }) =>
    waitUntilEqual(runFault({ cluster, fault: 'split', ...one }).world)
  const recoveriesMs = cluster.hasOwnSides ? eachSeed('after a split', recover) : []
  const [short, usual, long] = settings as [Setting, Setting, Setting]
  const { rule } = cluster
  return {
    title: `How fast a cluster of ${nodes} converges`,
    lead: `The network has ${networkText(cluster)}. The nodes have ${ruleText(rule)}. ${demandText(cluster)} The figures are averages, with the range of all runs in brackets.`,
    unreachedLimits: unreached.texts,
    findings: [
      ...unreached.findings,
      ...delayFindings(usual.runs),
      {
        subject: 'your limit',
        text: `In the ${formatSeconds(cluster.splitMs)} after the host of the key's owner disappears, ${wrongDecisionsText(withoutOwner)}.`,
      },
      ...(cluster.hasOwnSides ? [recoveryFinding(cluster, recoveriesMs)] : []),
      trafficFinding(usual.all),
      ...networkWarnings(cluster).map((text) => ({ text })),
      ...intervalAdvice(short, usual, long),
    ],
    facts: [],
    figures: [knownFigure(settings), intervalFigure(settings)],
    tables: [settingsTable(settings)],
    method: [
      `Each measurement runs with ${formatNumber(seeds)} ${seeds === 1 ? 'seed' : 'seeds'}; --seeds sets the number. The times of gossip are those of ${hasLog ? 'the keys of the log, which repeats with new keys' : 'the new keys, without the key of --demand'}. The load lasts for the whole run. The time of an admission ends when the last node that holds its key has the count, or when the count expires.`,
      ...(isLarge(nodes) ? [] : [FANOUT_TEXT]),
      'A request passes above the limit if one exact limiter behind the cluster would refuse it. The owner of a key decides by its own counts, so slow gossip matters only when another node decides: after a failure, or when the answer of the owner is late.',
      ...(cluster.hasOwnSides
        ? []
        : ['With --split, the study also measures how long counts differ after a split.']),
      ...demandMethod(cluster),
      networkMethod(cluster),
    ],
  }
}

/** A run with many nodes or keys takes long, and has enough admissions for an average. */
function defaultSeeds(nodes: number, keysPerS: number): number {
  return Math.max(2, Math.min(12, Math.round(Math.min(80 / nodes, 2_000 / keysPerS))))
}

function loadOf(
  cluster: OwnCluster,
  seed: number,
): Pick<PropagationOptions, 'rule' | 'cost' | 'repeated'> {
  const {
    rule: { counter, cost },
    demand,
    splitMs,
  } = cluster
  if (demand.type !== 'log') return { rule: counter, cost }
  const requests = drawDemand(cluster, mixedStream(seed, 'forecast'))
  return { rule: counter, cost, repeated: { requests, periodMs: splitMs } }
}

function meansMs({ runs }: Setting): number[] {
  return runs.map(meanMs)
}

function recoveryFinding(cluster: OwnCluster, timesMs: readonly (number | undefined)[]): Finding {
  const measured = timesMs.filter((ms) => ms !== undefined)
  const split = `a split of ${formatSeconds(cluster.splitMs)} into sides of ${sidesText(cluster)}`
  const late = timesMs.length - measured.length
  const sentences = [
    measured.length > 0 && `Counts are equal again ${spreadText(measured)} ms after ${split} ends.`,
    late > 0 &&
      `In ${late} of ${timesMs.length} runs, counts still differ ${formatSeconds(RECOVERY_WAIT_MS_MAX)} after ${split} ends.`,
  ]
  return { subject: 'after a split', text: sentences.filter(Boolean).join(' ') }
}

function intervalAdvice(short: Setting, usual: Setting, long: Setting): Finding[] {
  const frames = ({ all }: Setting) => formatNumber(roundTo(all.messagesPerS))
  const average = (setting: Setting) => formatMs(mean(meansMs(setting)))
  if (areSentEarly(usual.all)) {
    return [
      { text: 'Keep the default gossip interval: most counts of this load do not wait for it.' },
    ]
  }
  return [
    { text: 'Keep the default gossip interval unless you have one of the next two aims.' },
    {
      text: `To lose fewer counts when a node fails, gossip more often. Nodes then know after ${average(short)}, and each sends ${frames(short)} frames per second. Give every node:`,
      code: `--gossip-interval-ms ${short.intervalMs}`,
    },
    {
      text: `To save traffic, gossip less often. Nodes then know after ${average(long)}, and each sends ${frames(long)} frames per second. They also notice failures later. Give every node:`,
      code: `--gossip-interval-ms ${long.intervalMs}`,
    },
  ]
}

function knownFigure(settings: readonly Setting[]): Figure {
  const untilMs = 1.15 * Math.max(1, ...settings.map(({ all }) => p99Ms(all)))
  return {
    id: 'known',
    title: 'Admissions that all holders of the key know',
    caption:
      'One line for each gossip interval. Each line is the average, and its band is the range of all runs.',
    spec: lineChart({
      x: { title: 'time since the admission, ms' },
      y: { title: 'admissions that are known', format: 'percent', range: [0, 1.02] },
      series: settings.map(({ intervalMs, runs }) => {
        return { name: `every ${formatMs(intervalMs)}`, ...knownShareCurve(runs, untilMs) }
      }),
    }),
  }
}

function intervalFigure(settings: readonly Setting[]): Figure {
  const curve = (msOf: (run: Propagation) => number) =>
    curveOf(settings.map(({ intervalMs, runs }) => ({ x: intervalMs, values: runs.map(msOf) })))
  // As in the table. The average of the runs' percentiles is another number.
  const ofAllRuns = settings.map(({ intervalMs, all }) => ({ x: intervalMs, y: p99Ms(all) }))
  return {
    id: 'by-interval',
    title: 'What the gossip interval changes',
    caption: `At its owner, a count that is not sent early waits ${isLarge(settings[0]?.all.nodes ?? 0) ? 'for the turns of its replicas, which can be many rounds away' : 'half an interval on average'}. With an overshoot, its report to the owner waits, too. The interval does not change the time in the network.`,
    spec: lineChart({
      x: { title: 'gossip interval, ms' },
      y: { title: 'time until all holders know, ms' },
      series: [
        { name: 'average', ...curve(meanMs) },
        { name: '99th percentile', ...curve(p99Ms), points: ofAllRuns },
      ],
    }),
  }
}

function settingsTable(settings: readonly Setting[]): Table {
  const title = 'Time until all holders know'
  const caption =
    'Times are in milliseconds. Frames are those that one node sends, without forwarded checks. Packet loss adds frames: in a small cluster, a node whose heartbeat is late announces to all others that it is alive.'
  return tableOf({ title, caption }, settings, {
    interval: ({ intervalMs }) => intervalMs,
    average: (setting) => roundTo(mean(meansMs(setting))),
    range: (setting) => rangeText(meansMs(setting)),
    '99th percentile': ({ all }) => roundTo(p99Ms(all)),
    'frames per second': ({ all }) => roundTo(all.messagesPerS),
  })
}
