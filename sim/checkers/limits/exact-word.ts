import { START_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import {
  clockStepsMs,
  type Experiment,
  hasQuotas,
  steppedAheadMs,
} from '../../engine/experiment.ts'
import type { Host } from '../../engine/host/host.ts'
import { getOrCreate } from '../../engine/maps.ts'
import {
  isDraining,
  isSliding,
  type Meter,
  meterOf,
  opensOnFirstHit,
  ROUNDING,
  ratePerMs,
  slidingMeterOf,
} from '../model/meter.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

// Invariant 50: the word `exact` is true. No fault has an allowance here.

/** A node notices within this time that a member is silent. */
const NOTICE_MS = 3_500
/** A slower answer does not say well enough when its check was decided. */
const LATENCY_MS_MAX = 50
/** The time of a node may be this wrong. A wall clock that is wrong by more must not move it. */
const CLOCK_ERROR_MS_MAX = 600

/** No node says `exact` while a member decides on another side of a split. */
export const exactInSplits: Oracle = {
  invariant: 50,
  name: 'no exact answer in a split',
  watch({ world, timeline, judges, report }) {
    let sides: NodeId[][] = []
    const isNoticed = () => world.nowMs - timeline.lastFaultMs >= NOTICE_MS
    const isActive = (id: NodeId) => world.host(id).node.replica.membership.self.state === 'active'
    return {
      onInterval() {
        const all = isNoticed() && timeline.hasClosedPaths ? timeline.sides() : []
        sides = all.filter((side) => side.some(isActive))
      },
      onAnswer({ node, answer, request }) {
        if (sides.length < 2 || answer.type !== 'answer') return
        // A limit per region does not depend on other regions.
        if (!judges(isNoticed() && answer.decidedBy !== 'region') || answer.consistency !== 'exact')
          return
        report(`${node} says exact for ${request.key} in the split ${sides.join(' | ')}`, node)
      },
    }
  },
}

/**
 * The admissions that owners call `exact` keep to the limit together. Only a process that ends without a
 * hand-over takes counts with it, so the meters then begin again.
 */
export const exactAdmissions: Oracle = {
  invariant: 50,
  name: 'exact admissions keep to the limit',
  watch(context) {
    const { experiment, timeline, model, judges, report } = context
    const slackMs = slackMsOf(experiment)
    const steadyRules = experiment.rules
      .map(({ name }) => name)
      .filter((name) => keepsLimits(experiment, name))
    const losses = new Losses(context)
    const uses = new Map<string, { sinceMs: number; limits: readonly ExactUse[] }>()
    /** A refund may reach the owner at any later time, so it widens the bound for good. */
    const refunded = new Map<string, number>()
    return {
      onInterval: () => losses.update(),
      onAdjustment(entry) {
        const { name } = model.keyOf(entry)
        if (entry.action === 'reset') refunded.set(name, Number.POSITIVE_INFINITY)
        if (entry.action === 'refund') refunded.set(name, (refunded.get(name) ?? 0) + entry.cost)
      },
      onAnswer({ node, action = 'check', request, answer, requestedMs, answeredMs }) {
        if (action !== 'check' || answer.type !== 'answer' || !answer.allowed) return
        const key = model.findByText(request.rule, request.key)
        if (key === undefined || answer.consistency !== 'exact') return
        losses.update()
        const isTimed = answeredMs - requestedMs <= LATENCY_MS_MAX && requestedMs > losses.lastMs
        const isPlain = answer.decidedBy === 'owner' && request.maxWaitMs === undefined
        const hasOneLimit = !timeline.rulesDiffer && steadyRules.includes(key.rule)
        if (!judges(isTimed && isPlain && hasOneLimit)) return
        if (uses.get(key.name)?.sinceMs !== losses.lastMs) uses.delete(key.name)
        const { limits } = getOrCreate(uses, key.name, () => {
          return {
            sinceMs: losses.lastMs,
            limits: key.policies.map((policy) => new ExactUse(policy, slackMs)),
          }
        })
        for (const [index, use] of limits.entries()) {
          const excess = use.admit(answeredMs, request.cost) - (refunded.get(key.name) ?? 0)
          if (excess <= ROUNDING) continue
          report(
            `the exact answer of ${node} raises ${key.name} ${excess.toFixed(2)} tokens above limit ${index}`,
            key.name,
          )
        }
      },
    }
  },
}

/** How much the time between two answers can differ from that between their decisions, by the nodes' clocks. */
function slackMsOf(experiment: Experiment): number {
  const offsetMs = Math.max(0, ...(experiment.clockOffsetsMs ?? []).map(Math.abs))
  const errorMs = Math.min(CLOCK_ERROR_MS_MAX, offsetMs + clockStepsMs(experiment))
  return LATENCY_MS_MAX + 1 + 2 * errorMs + joinsAheadMs(experiment)
}

/**
 * A node that starts with its clock ahead refills the keys that move to it by the difference. If it is too far
 * ahead, the simulator lacks its restart with a corrected time, so it joins once its start is near enough.
 */
function joinsAheadMs(experiment: Experiment): number {
  const aheadMs = experiment.faults.map((fault) => {
    if (fault.type !== 'start') return 0
    const byMs = steppedAheadMs(experiment, fault.node, fault.atMs)
    return fault.atMs + byMs - START_AHEAD_MS_MAX < experiment.safetyMs ? byMs : 0
  })
  return Math.max(0, ...aheadMs)
}

function keepsLimits(experiment: Experiment, name: string): boolean {
  const { rules, ruleChanges = [], limitChanges = [], rollouts = [] } = experiment
  return (
    rules.some((rule) => rule.name === name && rule.regions === undefined) &&
    !ruleChanges.some(({ rule }) => rule.name === name) &&
    ![...limitChanges, ...rollouts].some(({ rule }) => rule === name) &&
    !hasQuotas(experiment, name)
  )
}

/** When a process has last ended whose counts may be lost. */
class Losses {
  lastMs = Number.NEGATIVE_INFINITY
  readonly #context: OracleContext
  readonly #hosts = new Map<Host, NodeId>()

  constructor(context: OracleContext) {
    this.#context = context
  }

  update(): void {
    const { world, experiment, timeline } = this.#context
    for (const [host, id] of this.#hosts) {
      if (host.isAlive) continue
      this.#hosts.delete(host)
      const hasOnlyLeft = experiment.faults.every((fault) => {
        if (!('node' in fault) || fault.node !== id) return true
        if (fault.type === 'leave') return fault.gracePeriodMs === undefined
        return fault.type === 'start' || fault.type === 'clock-step'
      })
      const wasHeard = world.liveNodes.length > 0 && !timeline.hasClosedPaths
      if (!hasOnlyLeft || !wasHeard) this.lastMs = world.nowMs
    }
    for (const id of world.liveNodes) this.#hosts.set(world.host(id), id)
  }
}

/** The admissions of one limit, of which the times are only known within `slackMs`. */
class ExactUse {
  readonly #policy: LimitPolicy
  readonly #slackMs: number
  readonly #meter: Meter
  readonly #tokensMax: number

  constructor(policy: LimitPolicy, slackMs: number) {
    const { burst, rate } = policy
    this.#policy = policy
    this.#slackMs = slackMs
    // A period can contain the end of one first-hit window, and the start of the next.
    const isPeriod = isSliding(policy) || opensOnFirstHit(policy)
    this.#meter = isPeriod ? slidingMeterOf(Math.max(0, rate.periodMs - slackMs)) : meterOf(policy)
    if (isDraining(policy)) this.#tokensMax = burst + ratePerMs(policy) * slackMs
    else this.#tokensMax = opensOnFirstHit(policy) ? 2 * burst : burst
  }

  /** Returns the tokens above the limit. */
  admit(atMs: number, cost: number): number {
    if (this.#windowAt(atMs - this.#slackMs) !== this.#windowAt(atMs + this.#slackMs)) return 0
    return this.#meter.admit(Math.floor(atMs), cost) - this.#tokensMax
  }

  #windowAt(atMs: number): number {
    const { algorithm, rate } = this.#policy
    if (algorithm?.type === 'calendar-window') return algorithm.calendar.at(atMs).index
    const isAligned = algorithm?.type === 'fixed-window' && algorithm.opens === 'aligned'
    return isAligned ? Math.floor(atMs / rate.periodMs) : 0
  }
}
