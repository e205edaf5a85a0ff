import type { NodeId } from '../../crdt/node-id.ts'
import type { JudgedShare } from '../checkers/judged-shares.ts'
import { idealAdmissions } from '../checkers/model/ideal-admissions.ts'
import { overshootsOf } from '../checkers/model/overshoot.ts'
import type { Oracle, Violation } from '../checkers/oracle.ts'
import { watch } from '../checkers/watch.ts'
import { type Admission, isAdmittedCheck, keyHashHex } from './admission-ledger.ts'
import { Coverage, type CoverageCounts } from './coverage.ts'
import { entryIdOf } from './entry-ids.ts'
import { type Experiment, READY_MS, RECOVERY_MS } from './experiment.ts'
import { type Feature, FeatureMeetings } from './features.ts'
import { groupBy } from './maps.ts'
import { type ClientRequest, OBSERVER_INTERVAL_MS } from './observer.ts'
import { hasConverged } from './replica-convergence.ts'
import { Simulation, START_MS } from './simulation.ts'
import { AdaptiveRunner, RETURN_MS } from './workload/adaptive-service.ts'
import { runRecoveryProbe } from './workload/recovery-probe.ts'
import { restoreExperiment } from './workload/repeating-calendar.ts'
import { generateLoad } from './workload/workload.ts'

/** The result of a run. */
export interface ExperimentResult {
  readonly experiment: Experiment
  /** The key and the limit with the largest overshoot. */
  readonly worst: KeyResult
  readonly keys: readonly KeyResult[]
  readonly violations: readonly Violation[]
  readonly judged: readonly JudgedShare[]
  /**
   * Time from the end of the fault phase until all replicas were equal. Undefined if they did not
   * converge.
   */
  readonly convergedMs: number | undefined
  readonly coverage: CoverageCounts
  /** The sets of features that took effect on one key. */
  readonly meetings: readonly (readonly Feature[])[]
  readonly events: number
  readonly virtualMs: number
  readonly traceHash: string
}

/** The results of one key under one limit of its rule, in tokens. */
export interface KeyResult {
  readonly rule: string
  readonly key: string
  /** The index of the limit in the rule. */
  readonly limitIndex: number
  readonly requested: number
  readonly admitted: number
  /** What a single bucket would have admitted, given the same checks at the same times. */
  readonly ideal: number
  readonly overshoot: number
}

/**
 * Runs an experiment in two phases. In the first one faults happen and clients send checks. In the
 * second one there are no faults and no load, and the cluster has to recover. Oracles observe both
 * phases and a third one, the recovery probe, which does not count in the result.
 */
export function runExperiment(
  savedExperiment: Experiment,
  oracles: readonly Oracle[] = [],
): ExperimentResult {
  const experiment = restoreExperiment(savedExperiment)
  const world = new Simulation(experiment)
  const coverage = new Coverage(world, experiment.rules)
  const requests: CountedRequest[] = []
  world.addObserver({
    onRequest(check) {
      if (check.correctedAnswer === undefined && check.action !== 'reset') requests.push(check)
    },
  })
  const ofEnvoys = recordEnvoyRequests(world, requests)
  world.addObserver(coverage.observer)
  const features = new FeatureMeetings(world, experiment.rules)
  world.addObserver(features.observer)
  world.runUntil(READY_MS)
  const { violations, judged } = collectVerdicts(world, experiment, oracles)
  startFaultsAndLoad(world, experiment)
  world.runUntil(READY_MS + experiment.safetyMs)
  endFaults(world, experiment)
  const convergedMs = waitForConvergence(world)
  const keys = keyResultsOf(experiment, world, requests, ofEnvoys)
  const { traceHash } = world
  if (oracles.length > 0) runRecoveryProbe(world, experiment)
  const returnedMs = READY_MS + experiment.safetyMs + RETURN_MS
  if (oracles.length > 0 && experiment.services?.length) world.runUntil(returnedMs)
  return {
    experiment: savedExperiment,
    worst: keys.reduce((a, b) => (b.overshoot > a.overshoot ? b : a), keys[0] ?? EMPTY_RESULT),
    keys,
    violations,
    judged,
    convergedMs,
    coverage: coverage.counts,
    meetings: features.meetings,
    events: world.events,
    virtualMs: world.nowMs - START_MS,
    traceHash,
  }
}

/** Schedules an experiment's faults and load in a cluster that has just become ready. */
export function startFaultsAndLoad(world: Simulation, experiment: Experiment): void {
  const { faults, limitChanges = [], entryChanges = [], rollouts = [] } = experiment
  const readyMs = START_MS + READY_MS
  world.scheduleFaults(faults, READY_MS)
  for (const change of limitChanges) {
    world.scheduleAt(readyMs + change.atMs, () => world.individualLimits.change(change))
  }
  for (const change of experiment.ruleChanges ?? []) {
    world.scheduleAt(readyMs + change.atMs, () => world.changeRule(change))
  }
  for (const change of experiment.envoyChanges ?? []) {
    world.scheduleAt(readyMs + change.atMs, () => world.envoys.change(change))
  }
  for (const change of experiment.percentChanges ?? []) {
    world.scheduleAt(readyMs + change.atMs, () => world.changePercent(change))
  }
  for (const service of experiment.services ?? []) {
    new AdaptiveRunner(world, service).start(readyMs, readyMs + experiment.safetyMs)
  }
  for (const { atMs, node, rule, key } of experiment.resets ?? []) {
    const reset = () => world.sendRequest(node, { rule, key, cost: 0 }, { action: 'reset' })
    world.scheduleAt(readyMs + atMs, reset)
  }
  for (const { atMs, node, entry, value } of entryChanges) {
    world.scheduleAt(readyMs + atMs, () => {
      const change = { id: entryIdOf(entry), value }
      world.host(node).changeEntry(change, (write) => world.confirmedEntryWrites.push(write))
    })
  }
  for (const [index, start] of rollouts.entries()) {
    const random = world.randomStream(`rollout ${index}`)
    const keySeed = keyHashHex(random.nextInt(2 ** 31), random.nextInt(2 ** 31))
    world.scheduleAt(readyMs + start.atMs, () =>
      world.host(start.node).startRollout(start, keySeed),
    )
  }
  experiment.workload.forEach((flow, index) => {
    generateLoad(world, flow, readyMs, world.randomStream(`workload ${index}`))
  })
}

/** Begins the recovery. All nodes get the last version of each rule, and apply its full limits. */
export function endFaults(world: Simulation, experiment: Experiment): void {
  const { ruleChanges = [], percentChanges = [] } = experiment
  world.envoys.stop()
  world.recoverAll()
  const lastChanges = new Map(ruleChanges.map((change) => [change.rule.name, change]))
  for (const { atMs, rule } of lastChanges.values()) world.changeRule({ atMs, rule })
  for (const rule of new Set(percentChanges.map((change) => change.rule))) {
    world.changePercent({ rule, percent: 100 })
  }
}

const EMPTY_RESULT: KeyResult = {
  rule: '',
  key: '',
  limitIndex: 0,
  requested: 0,
  admitted: 0,
  ideal: 0,
  overshoot: 0,
}

/**
 * Maximum violations reported per oracle and run, because a broken invariant is usually violated
 * many times.
 */
const VIOLATIONS_PER_ORACLE_MAX = 10

/** Returns lists that grow during the run. */
function collectVerdicts(
  world: Simulation,
  experiment: Experiment,
  oracles: readonly Oracle[],
): Pick<ExperimentResult, 'violations' | 'judged'> {
  const judged: JudgedShare[] = []
  const violations: Violation[] = []
  const onViolation = ({ invariant, name }: Oracle, what: string) => {
    const atMs = Math.round(world.nowMs - START_MS - READY_MS)
    const reported = violations.filter(({ oracle }) => oracle === name).length
    if (reported < VIOLATIONS_PER_ORACLE_MAX)
      violations.push({ invariant, oracle: name, atMs, what })
  }
  watch(world, experiment, oracles, onViolation, judged)
  return { violations, judged }
}

/** Runs the whole recovery phase. Returns when the replicas became equal for good. */
function waitForConvergence(world: Simulation): number | undefined {
  let convergedMs: number | undefined
  for (let waitedMs = 0; waitedMs < RECOVERY_MS; waitedMs += OBSERVER_INTERVAL_MS) {
    world.runFor(OBSERVER_INTERVAL_MS)
    if (hasConverged(world)) convergedMs ??= waitedMs + OBSERVER_INTERVAL_MS
    else convergedMs = undefined
  }
  return convergedMs
}

type CountedRequest = Pick<ClientRequest, 'request' | 'requestedMs'>

/** Adds the requests of Envoys to `requests`. Returns their admissions, which no node has decided. */
function recordEnvoyRequests(world: Simulation, requests: CountedRequest[]): Admission[] {
  const admissions: Admission[] = []
  world.envoys.addObserver({
    onRequest({ name, rule, key }, isAdmitted) {
      const atMs = world.nowMs
      const request = world.individualLimits.addTo({ rule, key, cost: 1 }, undefined)
      if (request === undefined) return
      requests.push({ request, requestedMs: atMs })
      const admission = { ...request, atMs, node: name as NodeId, key: world.keyHashHex(rule, key) }
      if (isAdmitted) admissions.push({ ...admission, cost: 0, action: 'claim' }, admission)
    },
  })
  return admissions
}

/** The results of every requested key under every limit of its rule. */
function keyResultsOf(
  experiment: Experiment,
  world: Simulation,
  requests: readonly CountedRequest[],
  ofEnvoys: readonly Admission[],
): KeyResult[] {
  const entries = [...world.ledger.entries, ...ofEnvoys]
  const entriesByKey = groupBy(entries, ({ rule, key }) => `${rule}/${key}`)
  const keys = groupBy(requests, ({ request }) => `${request.rule}/${request.key}`)
  const results: KeyResult[] = []
  for (const checks of keys.values()) {
    const { rule, key } = (checks[0] as CountedRequest).request
    const all = entriesByKey.get(`${rule}/${world.keyHashHex(rule, key)}`) ?? []
    const clientAdmissions = all.filter(({ lease }) => lease?.type !== 'issued')
    const admittedChecks = clientAdmissions.filter(isAdmittedCheck)
    const requestedChecks = checks.map(({ requestedMs, request }) => ({
      atMs: requestedMs,
      cost: request.cost,
      limits: request.limits,
    }))
    const { limits } = experiment.rules.find(({ name }) => name === rule) ?? { limits: [] }
    const overshoots = overshootsOf(clientAdmissions, { name: rule, limits })
    for (const [limitIndex, policy] of limits.entries()) {
      results.push({
        rule,
        key,
        limitIndex,
        requested: requestedChecks.reduce((sum, { cost }) => sum + cost, 0),
        admitted: admittedChecks.reduce((sum, { cost }) => sum + cost, 0),
        ideal: idealAdmissions(requestedChecks, policy, limitIndex),
        overshoot: overshoots[limitIndex] as number,
      })
    }
  }
  return results
}
