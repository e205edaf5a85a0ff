import { setTimeout as after } from 'node:timers/promises'
import type { CheckRecord } from '../../chaos/check-record.ts'
import { oddOf, tokensByFallbacks } from '../../chaos/judge.ts'
import { Load, USUAL } from '../../chaos/load.ts'
import { KEYS, LIMIT_NAMES, LIMITS, type LimitName, rulesText } from './limits.ts'
import { type Life, MixedCluster } from './mixed-cluster.ts'
import type { Scenario } from './scenarios.ts'

/** All keys are used up by then. */
const LEAD_MS = 3_000
/** How long a cluster is observed whose nodes are not replaced. */
const STEADY_MS = 4_000
/** The load goes on for so long after the last change. */
const TAIL_MS = 1_500

/** Twice what the limits admit. */
const LOAD = { ...USUAL, keys: KEYS, clients: 2, paceMs: 100 } as const

/** Lines of one kind in the log of one process. */
export interface Warning {
  readonly node: string
  readonly event: string
  readonly count: number
  /** The first of them. */
  readonly line: string
}

export interface Result {
  readonly scenario: string
  readonly tookMs: number
  readonly checks: number
  /** Admitted tokens, divided by what the limit allows in that time. */
  readonly admitted: Readonly<Record<LimitName, number>>
  /** The same without tokens admitted by fallbacks, whose answers say `degraded`. */
  readonly exact: Readonly<Record<LimitName, number>>
  /** Tokens admitted by fallbacks. */
  readonly byFallbacks: number
  /** Checks that no node answered, although their clients asked all nodes. */
  readonly lost: number
  /** Requests without an answer, after which a client asked another node. */
  readonly unanswered: number
  /** Answers that were no decision, by status. */
  readonly odd: Readonly<Record<number, number>>
  readonly blockedPeers: number
  readonly warnings: readonly Warning[]
}

/** @throws Error if a node does not start, join or stop. */
export async function runScenario(scenario: Scenario, firstPort: number): Promise<Result> {
  const startMs = performance.now()
  const { from, keepsData } = scenario
  const cluster = await MixedCluster.start(from, rulesText(), keepsData, firstPort)
  let logs: Awaited<ReturnType<typeof observe>>
  try {
    logs = await observe(cluster, scenario)
  } finally {
    await cluster.end()
  }
  const seen = Object.values(logs).flat()
  const shares = (isCounted: (check: CheckRecord) => boolean) => {
    const entries = LIMIT_NAMES.map((name) => [name, admittedShare(name, logs[name], isCounted)])
    return Object.fromEntries(entries) as Record<LimitName, number>
  }
  return {
    scenario: scenario.name,
    tookMs: performance.now() - startMs,
    checks: seen.length,
    admitted: shares(({ allowed }) => allowed),
    exact: shares(({ allowed, degraded }) => allowed && !degraded),
    byFallbacks: tokensByFallbacks(seen),
    lost: seen.filter(({ status }) => status === 0).length,
    unanswered: seen.reduce((sum, { unanswered }) => sum + unanswered.length, 0),
    odd: oddOf(seen),
    blockedPeers: cluster.lives.reduce((sum, life) => sum + blockedPeersOf(life), 0),
    warnings: cluster.lives.flatMap(warningsOf),
  }
}

/** Replaces nodes under load. Returns what clients saw of each limit. */
async function observe(
  cluster: MixedCluster,
  { to }: Scenario,
): Promise<Record<LimitName, readonly CheckRecord[]>> {
  const { doors } = cluster
  const loads = await Promise.all(
    LIMIT_NAMES.map((name) => Load.start({ ...LOAD, doors, rule: name, key: name })),
  )
  const stop = () => Promise.all(loads.map((load) => load.stop()))
  try {
    await after(LEAD_MS)
    if (to === undefined) await after(STEADY_MS)
    else for (const name of cluster.names) await cluster.replace(name, to)
    await after(TAIL_MS)
  } catch (error) {
    await stop()
    throw error
  }
  const logs = (await stop()).map(({ log }, at) => [LIMIT_NAMES[at], log] as const)
  return Object.fromEntries(logs) as Record<LimitName, readonly CheckRecord[]>
}

function admittedShare(
  name: LimitName,
  log: readonly CheckRecord[],
  isCounted: (check: CheckRecord) => boolean,
): number {
  const { rate, burst } = LIMITS[name]
  const fromMs = log.reduce((min, { sentMs }) => Math.min(min, sentMs), Number.POSITIVE_INFINITY)
  const toMs = log.reduce((max, { doneMs }) => Math.max(max, doneMs), 0)
  const tokens = log.filter(isCounted).reduce((sum, { cost }) => sum + cost, 0)
  return tokens / (KEYS * (burst + (rate.count * (toMs - fromMs)) / rate.periodMs))
}

/** The metrics are read before a node stops. The log has what came later. */
function blockedPeersOf({ node, blockedPeers }: Life): number {
  const logged = node.log.filter((line) => line.includes('"event":"peer_distrusted"')).length
  return Math.max(logged, blockedPeers)
}

/** Lines of level `warn` and above, and lines that are not JSON. */
function warningsOf({ node, version }: Life): Warning[] {
  const byEvent = new Map<string, Warning>()
  for (const line of node.log) {
    if (/^\{"level":"(trace|debug|info)"/.test(line)) continue
    const event = /"event":"(\w+)"/.exec(line)?.[1] ?? 'other'
    const first = byEvent.get(event) ?? { node: `${node.name} (${version})`, event, count: 0, line }
    byEvent.set(event, { ...first, count: first.count + 1 })
  }
  return [...byEvent.values()]
}
