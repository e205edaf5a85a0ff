import { type Command, InvalidArgumentError, Option } from 'commander'
import { CommandError } from '../../src/base/terminal/exit-code.ts'
import { formatNumber } from '../charts/format-number.ts'
import { otherChecksPerRun } from '../studies/forecast/demand.ts'
import {
  type Demand,
  EXAMPLE_RULE,
  FLEET_CHECKS_PER_S_MAX,
  FLEET_EXAMPLE_RULE,
  formatSeconds,
  heartbeatsPerRun,
  type LoggedDemand,
  nodeCount,
  type OwnCluster,
  type OwnFleet,
  type OwnRule,
} from '../studies/forecast/own-cluster.ts'
import { BUSY_KEYS_PER_NODE_PER_S } from '../studies/other-keys.ts'
import type { Forecast } from '../studies/study.ts'

/** The options that describe the user's cluster. */
export interface OwnClusterFlags {
  readonly nodes?: number
  readonly seeds?: number
  readonly rules?: string
  readonly rule?: string
  readonly tier?: string
  readonly split?: readonly number[]
  readonly for?: number
  readonly latency?: number
  readonly loss?: number
  readonly demand?: Demand
  readonly log?: string
  readonly keys?: number
  readonly cpu?: number
  readonly deploy?: number
  readonly checks?: number
}

/** What a forecast needs from the user's files. */
export interface FileRequest {
  readonly rules: string
  readonly rule: string | undefined
  readonly tier: string | undefined
  readonly log: string | undefined
  /** The length of the period that is taken from the log. */
  readonly periodMs: number
}

/**
 * Reads a rules file and an access log. The command `weir` provides it, because the simulator does not
 * import the code that reads them. It throws a `CommandError` if they cannot be used.
 */
export type ReadFiles = (
  request: FileRequest,
) => Promise<{ readonly rule: OwnRule; readonly demand?: LoggedDemand }>

const DEFAULT_NODES = 10
const DEFAULT_DEMAND: Demand = { type: 'multiple', factor: 3 }
const NODES_MAX = 1_000
const LOSS_PERCENT_MAX = 50
/** A run keeps each of its checks in memory. */
const CHECKS_MAX = 1_000_000
/** This many take several minutes for each run. */
const HEARTBEATS_MAX = 20_000_000
/** A forecast keeps the results of all its runs. */
const SEEDS_MAX = 1_000
const DEFAULT_FLEET = { deployedShare: 0.25, checksPerS: 100 }
const MILLICORES_MIN = 20
const BUSY_KEYS_TEXT = `${BUSY_KEYS_PER_NODE_PER_S}/s for each node`

export function addOwnClusterOptions(
  command: Command,
  { splitMs, playsFleets, isHealthy }: Forecast,
): void {
  const options = [
    new Option(
      '--rules <file>',
      `your rules file (default: a limit of 100/s${playsFleets ? ', or 10/s in a deployment' : ''})`,
    ),
    new Option('--rule <name>', 'the rule to simulate, if the file has several'),
    new Option('--tier <name>', 'the tier, if the rule has tiers (default: its default tier)'),
    new Option(
      '--split <sizes>',
      'nodes on each side, such as 4,2 (default: just over half)',
    ).argParser(parseSides),
    new Option(
      '--for <duration>',
      `how long the ${isHealthy ? 'demand' : 'fault'} lasts (default: ${splitMs / 1_000}s)`,
    ).argParser(durationBetween(1_000, 3_600_000, 'from 1s to 1h, such as 60s')),
    new Option(
      '--latency <duration>',
      'round trip between nodes, as ping shows it (default: 2ms)',
    ).argParser(durationBetween(0.1, 1_000, 'from 0.1ms to 1s, such as 80ms')),
    new Option('--loss <percent>', 'packets that are lost, such as 5% (default: 0%)').argParser(
      parseLoss,
    ),
    new Option('--demand <amount>', 'requests of one key: 3x its limit, or 500/s (default: 3x)')
      .argParser(parseDemand)
      .conflicts('log'),
    new Option('--log <file>', 'take the demand from the busiest period of this access log'),
    keysOption(playsFleets ? `${BUSY_KEYS_TEXT}, or none with --log` : 'none'),
  ]
  for (const option of [...options, ...(playsFleets ? fleetOptions() : [])])
    if (!isHealthy || option.name() !== 'split') command.addOption(option)
}

export function keysOption(byDefault = BUSY_KEYS_TEXT): Option {
  const description = `new keys that send one request each, such as 1000/s (default: ${byDefault})`
  return new Option('--keys <rate>', description).argParser(parseChecks)
}

/** Each of them makes the forecast one of a deployment. */
function fleetOptions(): Option[] {
  const options = [
    new Option(
      '--cpu <limit>',
      'forecast a deployment of pods with this limit, such as 50m (default: 1)',
    ).argParser(parseCores),
    new Option('--deploy <percent>', 'pods that are replaced at a time (default: 25%)').argParser(
      parseDeployedShare,
    ),
    new Option(
      '--checks <rate>',
      'checks of all customers in a deployment (default: 100/s)',
    ).argParser(parseChecks),
  ]
  return options.map((option) => option.conflicts(['split', 'for', 'demand', 'log', 'keys']))
}

function fleetOf({ cpu, deploy, checks }: OwnClusterFlags): OwnFleet | undefined {
  if ((cpu ?? deploy ?? checks) === undefined) return undefined
  const { deployedShare, checksPerS } = DEFAULT_FLEET
  return { podCores: cpu, deployedShare: deploy ?? deployedShare, checksPerS: checks ?? checksPerS }
}

/** Whether the user has described a cluster. `--nodes` alone only sets the size of the examples. */
export function describesCluster(flags: OwnClusterFlags): boolean {
  const { rules, rule, tier, split, latency, loss, demand, log, keys } = flags
  const values = [
    rules,
    rule,
    tier,
    split,
    flags.for,
    latency,
    loss,
    demand,
    log,
    keys,
    fleetOf(flags),
  ]
  return values.some((value) => value !== undefined)
}

/** @throws CommandError if the options contradict each other or are too large, or a file cannot be used. */
export async function ownClusterOf(
  flags: OwnClusterFlags,
  forecast: Forecast,
  readFiles: ReadFiles | undefined,
): Promise<OwnCluster> {
  if ((flags.seeds ?? 0) > SEEDS_MAX) {
    throw usageError(
      `your own cluster can have at most ${formatNumber(SEEDS_MAX)} seeds: lower --seeds`,
    )
  }
  const sides = sidesOf(flags)
  const splitMs = Math.round(flags.for ?? forecast.splitMs)
  const { rule, demand = flags.demand ?? DEFAULT_DEMAND } = await ruleOf(flags, splitMs, readFiles)
  const cluster = {
    rule,
    demand,
    keysPerS: flags.keys,
    sides,
    hasOwnSides: flags.split !== undefined,
    splitMs,
    roundTripMs: flags.latency,
    loss: flags.loss ?? 0,
  }
  const fleet = fleetOf(flags)
  if (fleet) return { ...cluster, fleet, rule: flags.rules ? rule : FLEET_EXAMPLE_RULE }
  if (heartbeatsPerRun(cluster) > HEARTBEATS_MAX) {
    throw usageError(
      `a run of ${formatNumber(nodeCount(cluster))} nodes for ${formatSeconds(splitMs)} would take too long: shorten --for, or simulate fewer nodes`,
    )
  }
  const checks = forecast.checksPerRun(cluster) + otherChecksPerRun(cluster)
  if (checks <= CHECKS_MAX) return cluster
  throw usageError(
    `a run would have ${formatNumber(checks)} checks, and at most ${formatNumber(CHECKS_MAX)} are possible: shorten --for, or lower the demand${flags.keys ? ' or --keys' : ''}`,
  )
}

async function ruleOf(
  { rules, rule, tier, log }: OwnClusterFlags,
  periodMs: number,
  readFiles: ReadFiles | undefined,
): ReturnType<ReadFiles> {
  if (rules === undefined) {
    const [name] = Object.entries({ rule, tier, log }).find(([, it]) => it !== undefined) ?? []
    if (name === undefined) return { rule: EXAMPLE_RULE }
    throw usageError(`--${name} needs your rules: add --rules FILE`)
  }
  if (readFiles !== undefined) return readFiles({ rules, rule, tier, log, periodMs })
  throw usageError('only the complete command reads rules: run "npx weir sim" with these options')
}

function sidesOf({ nodes, split }: OwnClusterFlags): readonly number[] {
  if (split === undefined) {
    const all = nodes ?? DEFAULT_NODES
    const larger = Math.min(all - 1, Math.floor(all / 2) + 1)
    return [larger, all - larger]
  }
  const sum = nodeCount({ sides: split })
  if (nodes === undefined || nodes === sum) return split
  throw usageError(
    `the sides of --split ${split.join(',')} have ${sum} nodes, but --nodes is ${nodes}: correct one of them, or leave out --nodes`,
  )
}

function usageError(message: string): CommandError {
  return new CommandError(message, { exit: 'usage' })
}

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 }

/** The number before the unit, and the unit. The number is NaN for any other text. */
function splitUnit(text: string): [amount: number, unit: string] {
  const [, amount, unit = ''] = /^(\d{1,9}(?:\.\d{1,9})?)(x|%|\/?(?:ms|s|m|h))$/.exec(text) ?? []
  return [Number(amount), unit]
}

function durationBetween(minMs: number, maxMs: number, hint: string): (text: string) => number {
  return (text) => {
    const [amount, unit] = splitUnit(text)
    const ms = amount * (UNIT_MS[unit] ?? Number.NaN)
    if (ms >= minMs && ms <= maxMs) return ms
    throw new InvalidArgumentError(`It must be a duration ${hint}.`)
  }
}

function parseLoss(text: string): number {
  const [percent, unit] = splitUnit(text)
  if (unit === '%' && percent <= LOSS_PERCENT_MAX) return percent / 100
  throw new InvalidArgumentError(`It must be from 0% to ${LOSS_PERCENT_MAX}%, such as 5%.`)
}

function parseDemand(text: string): Demand {
  const [amount, unit] = splitUnit(text)
  const periodMs = unit.startsWith('/') ? UNIT_MS[unit.slice(1)] : undefined
  if (amount > 0 && unit === 'x') return { type: 'multiple', factor: amount }
  if (amount > 0 && periodMs !== undefined)
    return { type: 'rate', perS: (amount * 1_000) / periodMs }
  throw new InvalidArgumentError(
    'It must be a multiple of the limit, such as 3x, or a rate, such as 500/s or 20/m.',
  )
}

/** As on Kubernetes: `50m`, or `0.05`. */
function parseCores(text: string): number {
  const [, amount, milli] = /^(\d{1,6}(?:\.\d{1,6})?)(m?)$/.exec(text) ?? []
  const cores = Number(amount) / (milli ? 1_000 : 1)
  if (cores >= MILLICORES_MIN / 1_000 && cores <= 8) return cores
  throw new InvalidArgumentError(
    `It must be from ${MILLICORES_MIN}m to 8 cores, such as 50m or 0.5.`,
  )
}

function parseDeployedShare(text: string): number {
  const [percent, unit] = splitUnit(text)
  if (unit === '%' && percent >= 1 && percent <= 100) return percent / 100
  throw new InvalidArgumentError('It must be from 1% to 100%, such as 25%.')
}

function parseChecks(text: string): number {
  const [amount, unit] = splitUnit(text)
  const perS = (amount * 1_000) / (unit.startsWith('/') ? (UNIT_MS[unit.slice(1)] ?? 0) : 0)
  if (perS >= 1 && perS <= FLEET_CHECKS_PER_S_MAX) return perS
  throw new InvalidArgumentError(
    `It must be from 1/s to ${FLEET_CHECKS_PER_S_MAX}/s, such as 500/s.`,
  )
}

function parseSides(text: string): number[] {
  const sides = text.split(',').map(Number)
  if (/^[1-9]\d*(,[1-9]\d*)+$/.test(text) && nodeCount({ sides }) <= NODES_MAX) return sides
  throw new InvalidArgumentError(
    `It must be the sizes of two or more sides, such as 4,2, with at most ${NODES_MAX} nodes in all.`,
  )
}
