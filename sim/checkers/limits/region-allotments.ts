import { WHOLE_SHARE } from '../../../cluster/regions/allotment-messages.ts'
import { GOSSIP_INTERVAL_MS } from '../../../cluster/timing.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import { type Experiment, READY_MS } from '../../engine/experiment.ts'
import type { Fault } from '../../engine/faults/fault.ts'
import { isDivided } from '../../engine/regions.ts'
import { START_MS } from '../../engine/simulation.ts'
import { type Flow, keyNames } from '../../engine/workload/workload.ts'
import { countRetentionMs } from '../model/count-retention.ts'
import { isDraining } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { Oracle } from '../oracle.ts'

/** These faults never leave a node that is alive but cannot be heard. */
const CONNECTED_FAULTS: readonly Fault['type'][] = ['kill', 'start', 'leave', 'reload']

/** Invariant 34: the shares that the holders of a key use sum to at most 1. */
export const allotmentShares: Oracle = {
  invariant: 34,
  name: 'allotments sum to at most the limit',
  watch({ world, experiment, judges, report }) {
    const isConnected = experiment.faults.every(({ type }) => CONNECTED_FAULTS.includes(type))
    const keys = leasedKeys(experiment)
    return {
      onInterval() {
        for (const { rule, key } of keys) {
          if (!judges(isConnected)) continue
          const hash = world.keyHash(rule.name, key)
          const shares = world.liveNodes.map((id) => {
            const { node, nowMs } = world.host(id)
            const isActive = node.replica.membership.self.state === 'active'
            return (isActive && node.allotments.regionAllotment(hash)?.share(nowMs)) || 0
          })
          const sum = shares.reduce((total, share) => total + share, 0)
          if (sum > WHOLE_SHARE)
            report(`the shares of ${rule.name}/${key} are ${shares.join(' + ')}`)
        }
      },
    }
  },
}

/** Allotments follow a new demand within this time. */
const FOLLOW_MS = 10_000
/** Allotments recover from a fault within this time. */
const RECOVERY_MS = 20_000
/** The use at the end of `FOLLOW_MS` is measured over this time. */
const FOLLOW_WINDOW_MS = 2_000
const FOLLOWED_USE = 0.9
const STEADY_MS_MIN = 10_000
const STEADY_USE = 0.97
/** Smaller demands and bursts leave tokens unused by chance. */
const DEMAND_PER_RATE_MIN = 1.5
const BURST_MIN = 50

/** Whether regions divide the key, and its demand has changed in this time or `FOLLOW_MS` before. */
export function areSharesMoving(
  experiment: Experiment,
  { rule, policies }: ReferenceKey,
  fromMs: number,
  untilMs: number,
): boolean {
  const flows = experiment.workload.filter((flow) => flow.rule === rule)
  const changesMs = flows.flatMap((flow) => [flow.fromMs, flow.untilMs])
  return (
    isDivided(experiment, rule, policies) &&
    changesMs.some(
      (ms) => START_MS + READY_MS + ms > fromMs - FOLLOW_MS && START_MS + READY_MS + ms < untilMs,
    )
  )
}

/** Invariant 35: regions use the rate of a key whose demand is above it. */
export const allotmentUse: Oracle = {
  invariant: 35,
  name: 'regions use the limit',
  watch({ world, experiment, judges, report }) {
    for (const { rule, key } of leasedKeys(experiment)) {
      const [limit] = rule.limits
      if (limit === undefined) continue
      const isLargeBucket =
        rule.limits.length === 1 && isDraining(limit) && limit.burst >= BURST_MIN
      const isMeasurable = isLargeBucket && !isOperated(experiment, rule.name)
      const periods = isMeasurable ? overloads(experiment, rule.name, key, limit) : []
      if (!judges(periods.length > 0)) continue
      const perMs = limit.rate.count / limit.rate.periodMs
      const hashHex = world.keyHashHex(rule.name, key)
      const expectUse = (fromMs: number, untilMs: number, least: number) => {
        const [startMs, endMs] = [START_MS + READY_MS + fromMs, START_MS + READY_MS + untilMs]
        world.scheduleAt(endMs, () => {
          const admitted = world.ledger.admittedChecks.filter((check) => {
            return check.key === hashHex && check.atMs >= startMs
          })
          const refilled = perMs * (untilMs - fromMs)
          // A check needs a whole token: 0.2 tokens that refill in this time admit none.
          if (admitted.length >= Math.floor(least * refilled)) return
          const used = admitted.length / refilled
          report(`${rule.name}/${key} has used ${used.toFixed(3)} of its rate`)
        })
      }
      for (const { fromMs, untilMs } of periods) {
        expectUse(fromMs - FOLLOW_WINDOW_MS, fromMs, FOLLOWED_USE)
        if (untilMs - fromMs >= STEADY_MS_MIN) expectUse(fromMs, untilMs, STEADY_USE)
      }
    }
    return {}
  },
}

/** Times with a constant demand above the rate, from when allotments should have followed it. */
function overloads(experiment: Experiment, rule: string, key: string, limit: LimitPolicy) {
  const perMs = limit.rate.count / limit.rate.periodMs
  // A fault can leave a debt, which is paid while its counts are kept.
  const debtMs = countRetentionMs(limit, experiment.gossipIntervalMs ?? GOSSIP_INTERVAL_MS)
  const recoveryMs = Math.max(RECOVERY_MS, debtMs + FOLLOW_MS)
  const flows = experiment.workload.filter((flow) => {
    return flow.rule === rule && keyNames(flow.keys).includes(key)
  })
  if (!flows.every(isSteady)) return []
  const faultsMs = experiment.faults.flatMap((fault) => {
    return 'forMs' in fault ? [fault.atMs, fault.atMs + fault.forMs] : [fault.atMs]
  })
  const changesMs = [...flows.flatMap((flow) => [flow.fromMs, flow.untilMs]), ...faultsMs]
  return [...new Set(changesMs)].flatMap((changeMs) => {
    const untilMs = Math.min(experiment.safetyMs, ...changesMs.filter((atMs) => atMs > changeMs))
    const lastFaultMs = Math.max(...faultsMs.filter((atMs) => atMs <= changeMs))
    const fromMs = Math.max(changeMs + FOLLOW_MS, lastFaultMs + recoveryMs)
    const demand = flows
      .filter((flow) => flow.fromMs <= changeMs && flow.untilMs >= untilMs)
      .reduce((sum, { arrivals }) => sum + ('everyMs' in arrivals ? 1 / arrivals.everyMs : 0), 0)
    const isOverload = demand >= DEMAND_PER_RATE_MIN * perMs && isWhole(experiment.faults, changeMs)
    return isOverload && fromMs <= untilMs ? [{ fromMs, untilMs }] : []
  })
}

function isSteady({ arrivals, keys, cost, timeoutMs, corrections, maxWaitMs }: Flow): boolean {
  const isPlain = (cost ?? timeoutMs ?? corrections ?? maxWaitMs) === undefined
  return arrivals.type === 'steady' && keys.count === 1 && isPlain
}

/** Whether keys of the rule have other limits at times. Invariant 16 measures their rate. */
function isOperated(experiment: Experiment, name: string): boolean {
  const { limitChanges = [], percentChanges = [], rollouts = [], ruleChanges = [] } = experiment
  const changes = [...limitChanges, ...percentChanges, ...rollouts]
  return (
    changes.some(({ rule }) => rule === name) || ruleChanges.some(({ rule }) => rule.name === name)
  )
}

/** Whether no link is cut at this time, and no member is silent. Either lowers the limit. */
function isWhole(faults: readonly Fault[], atMs: number): boolean {
  const before = faults.filter((fault) => fault.atMs <= atMs)
  return before.every((fault) => {
    const later = before.filter((other) => other.atMs > fault.atMs)
    if ('forMs' in fault) return atMs >= fault.atMs + fault.forMs
    if (fault.type === 'power-off') {
      return later.some((other) => other.type === 'start' && other.node === fault.node)
    }
    const isCut = fault.type === 'split' || fault.type.startsWith('cut')
    return !isCut || later.some(({ type }) => type === 'heal')
  })
}

function leasedKeys({ rules, workload }: Experiment): { rule: Rule; key: string }[] {
  return rules.flatMap((rule) => {
    const flows = rule.regions === 'lease' ? workload.filter((flow) => flow.rule === rule.name) : []
    return [...new Set(flows.flatMap(({ keys }) => keyNames(keys)))].map((key) => ({ rule, key }))
  })
}
