import { totalCpuSeconds } from '../../harness/cpu-time.ts'
import { isRunning } from '../../harness/weir-process.ts'
import { interleave, type Rounds } from '../../results/interleave.ts'
import { sharedNowMs, sleepUntil } from './clock.ts'
import { type CheckRecord, type Errors, errorsIn } from './errors.ts'
import { type Deployment, FAULTY_MACHINE, Machines } from './machines.ts'
import { deployRedis, REDIS_SETUPS } from './redis.ts'
import type { Cost, Findings, Phase } from './table.ts'
import { deployWeir } from './weir.ts'
import {
  type Customer,
  quotaCustomers,
  rateCustomers,
  stickyCustomers,
  type Timeline,
} from './workload.ts'

export interface Plan {
  readonly rounds: Rounds
  readonly timeline: Timeline
  /** How often each fault is run. */
  readonly times: number
}

type Fault = 'kill' | 'silence' | 'split'

/** The titles of the phases of each fault. */
const PHASES: ReadonlyMap<Fault, readonly string[]> = new Map([
  ['kill', ['the deciding process is killed']],
  ['silence', ['its machine falls silent']],
  ['split', ['a split cuts it off with one application', 'after that split has healed']],
])

/** Multiples of the customers of the rate, for a low and a high load. */
const COST_COPIES = [2, 30]
const WARM_UP_SHARES = [0.05, 0.1, 0.2, 0.4, 0.7, 1]
/** Applications get their job this long before the load starts. */
const NOTICE_MS = 150
/** A turn runs for one gossip interval before it is measured, so that gossip has its full share. */
const TURN_LEAD_IN_MS = 500
/** The load outlasts the measurement, so that the report of an application is not measured. */
const TURN_TAIL_MS = 50

export async function measureAll(plan: Plan): Promise<Findings> {
  const { costs, healthy } = await Machines.with((machines) => measureCosts(machines, plan.rounds))
  const limiters = [...REDIS_SETUPS.map(({ title }) => title), 'Weir, 3 nodes']
  const phases: Phase[] = []
  for (const [fault, titles] of PHASES) {
    const runs: Errors[][][] = []
    while (runs.length < plan.times) {
      console.error(`${titles[0]}, run ${runs.length + 1} of ${plan.times} ...`)
      runs.push(await Machines.with((machines) => runFault(machines, fault, plan.timeline)))
    }
    const errorsOf = (limiter: number, phase: number) =>
      runs.map((run) => run[limiter]?.[phase] as Errors)
    for (const [limiter, own] of healthy.entries()) own.push(...errorsOf(limiter, 0))
    for (const [at, title] of titles.entries()) {
      phases.push({ title, errors: limiters.map((_, limiter) => errorsOf(limiter, at + 1)) })
    }
  }
  return { limiters, costs, healthy, phases }
}

/** All limiters run side by side, and get the same keys. */
async function deployAll(machines: Machines) {
  const [redis, weir] = await Promise.all([
    Promise.all(REDIS_SETUPS.map((setup) => deployRedis(machines, setup))),
    deployWeir(machines),
  ])
  return { deployments: [...redis, weir], keys: weir.keys }
}

async function sendLoad(
  { applications }: Deployment,
  customers: readonly Customer[],
  startMs: number,
  durationMsOf: (machine: number) => number,
): Promise<CheckRecord[]> {
  const records = applications.map((application, machine) =>
    application.ask({ load: { customers, machine, startMs, durationMs: durationMsOf(machine) } }),
  )
  return (await Promise.all(records)).flat() as CheckRecord[]
}

async function measureCosts(machines: Machines, rounds: Rounds) {
  const { deployments, keys } = await deployAll(machines)
  const costs: Cost[] = []
  const healthy = deployments.map((): Errors[] => [])
  // The high load comes first, and warms up the processes for both.
  for (const [at, copies] of COST_COPIES.toReversed().entries()) {
    const customers = rateCustomers(keys.rate, copies)
    const contenders = deployments.map(
      (deployment, limiter) =>
        [limiter, (turnMs: number) => runTurn(deployment, customers, turnMs)] as const,
    )
    const warmUpMs = at === 0 ? rounds.warmUpMs : 0
    if (at === 0) for (const one of deployments) await warmUp([one], customers, 2 * warmUpMs)
    const turns = Object.values(
      await interleave({ ...rounds, warmUpMs }, Object.fromEntries(contenders)),
    )
    costs.unshift({
      perSecond: customers.reduce((sum, { perSecond }) => sum + perSecond, 0),
      coreShares: turns.map((own) => own.map(({ coreShare }) => coreShare)),
    })
    for (const [limiter, own] of turns.entries()) {
      healthy[limiter]?.push(...own.map(({ errors }) => errors))
    }
  }
  return { costs, healthy }
}

async function runTurn(deployment: Deployment, customers: readonly Customer[], turnMs: number) {
  const pids = [...deployment.applications, ...deployment.servers].map(({ pid }) => pid as number)
  const startMs = sharedNowMs() + NOTICE_MS
  const durationMs = TURN_LEAD_IN_MS + turnMs + TURN_TAIL_MS
  const readAt = async (atMs: number) => {
    await sleepUntil(startMs + atMs)
    return { seconds: totalCpuSeconds(pids), atMs: sharedNowMs() }
  }
  const [records, first, last] = await Promise.all([
    sendLoad(deployment, customers, startMs, () => durationMs),
    readAt(TURN_LEAD_IN_MS),
    readAt(TURN_LEAD_IN_MS + turnMs),
  ])
  assertRunning(deployment, false)
  return {
    coreShare: (1_000 * (last.seconds - first.seconds)) / (last.atMs - first.atMs),
    errors: errorsIn(customers, records, 0, Number.POSITIVE_INFINITY),
  }
}

/**
 * One fault hits all limiters at the same moment. Returns the errors of each limiter: before the
 * fault, and in each of its phases.
 */
async function runFault(machines: Machines, fault: Fault, timeline: Timeline): Promise<Errors[][]> {
  const { deployments, keys } = await deployAll(machines)
  const routed = [...rateCustomers(keys.rate, 1), ...quotaCustomers(keys.quota, timeline)]
  const customers = [...routed, ...stickyCustomers(keys, routed)]
  const { leadInMs } = timeline
  await warmUp(deployments, customers, 2 * leadInMs)
  const healMs = leadInMs + timeline.faultMs
  const endMs = fault === 'split' ? healMs + timeline.healedMs : healMs
  // The application on a silent machine is gone, too.
  const durationMsOf = (machine: number) =>
    fault === 'silence' && machine === FAULTY_MACHINE ? leadInMs : endMs
  const startMs = sharedNowMs() + NOTICE_MS
  const inject = async () => {
    await sleepUntil(startMs + leadInMs)
    if (fault === 'kill') for (const { decider } of deployments) decider.kill('SIGKILL')
    else machines.cutOff(FAULTY_MACHINE)
    if (fault !== 'split') return
    await sleepUntil(startMs + healMs)
    machines.reconnect(FAULTY_MACHINE)
  }
  const [records] = await Promise.all([
    Promise.all(deployments.map((one) => sendLoad(one, customers, startMs, durationMsOf))),
    inject(),
  ])
  for (const deployment of deployments) assertRunning(deployment, fault === 'kill')
  const startsMs = fault === 'split' ? [0, leadInMs, healMs] : [0, leadInMs]
  return records.map((own) =>
    startsMs.map((fromMs, at) => errorsIn(customers, own, fromMs, startsMs[at + 1] ?? endMs)),
  )
}

/**
 * Raises the load in steps. New processes are several times slower, so the whole load at once overloads a
 * small machine. Their checks then time out, and do not warm up the code that answers checks.
 */
async function warmUp(
  deployments: readonly Deployment[],
  customers: readonly Customer[],
  durationMs: number,
): Promise<void> {
  const others = customers.map((customer) => ({ ...customer, key: `warm-up ${customer.key}` }))
  const stepMs = durationMs / WARM_UP_SHARES.length
  for (const share of WARM_UP_SHARES) {
    const slower = others.map((one) => ({ ...one, perSecond: share * one.perSecond }))
    const startMs = sharedNowMs() + NOTICE_MS
    await Promise.all(deployments.map((one) => sendLoad(one, slower, startMs, () => stepMs)))
  }
}

/** Figures would describe another fault if a further server had ended. */
function assertRunning({ servers, decider }: Deployment, isDeciderKilled: boolean): void {
  const ended = servers.find((one) => !isRunning(one) && !(isDeciderKilled && one === decider))
  if (ended !== undefined) throw new Error(`a server has ended: ${ended.spawnargs.join(' ')}`)
}
