import { FORWARD_TIMEOUT_MS_MIN } from '../../../cluster/routing/resource-limits.ts'
import type { LimitPolicy, OnPartition } from '../../../src/core/limiter/policy.ts'
import { type Admission, keyHashHex } from '../../engine/admission-ledger.ts'
import { clockSpreadMs, type Experiment, hasQuotas } from '../../engine/experiment.ts'
import { getOrCreate } from '../../engine/maps.ts'
import { isDraining, isSliding, opensOnFirstHit, ratePerMs } from '../model/meter.ts'
import type { Oracle } from '../oracle.ts'

/**
 * Invariant 49: under `on_partition: fair`, the first refusal of a key is one that an exact limiter makes, too,
 * whatever faults there are. That limiter counts each admission of each node, so a check whose reply was lost
 * counts twice. Its times may be off by the latency and the difference of the clocks.
 *
 * A key is judged until it has reached its limit, or has got other limits, a drain or a reset. It has also reached
 * its limit if a node rightly refuses a forward in time: that node cannot know whether its reply arrives.
 */
export const honestCustomers = honestCustomersUnder('fair')

/** Other policies make no such promise, so they show that the oracle can fail. */
export function honestCustomersUnder(policy: OnPartition): Oracle {
  return {
    invariant: 49,
    name: 'no refusal within the limit',
    watch({ world, experiment, timeline, judges, report }) {
      const rules = experiment.rules.filter(({ name, onPartition }) => {
        return onPartition === policy && !hasQuotas(experiment, name)
      })
      if (rules.length === 0) return {}
      const errorMs = errorMsOf(experiment)
      const uses = new Map<string, Use[]>()
      /** How long a forward has waited, by its node and the time at which it was sent. */
      const timeouts = new Map<string, number>()
      /** Forwards without a reply, by receiver and sender, and then by id. The ledger sees only replies. */
      const unanswered = new Map<string, Map<number, Forward>>()
      const ended = new Set<string>()
      const firstLimits = new Map<string, readonly LimitPolicy[]>()
      const onEntry = ({ key, atMs, cost, action = 'check', lease }: Admission) => {
        if (action === 'refund' || lease?.type === 'spent' || ended.has(key)) return
        if (action !== 'check' && action !== 'penalise') ended.add(key)
        else getOrCreate(uses, key, () => []).push({ atMs: atMs + (lease?.forMs ?? 0), cost })
      }
      const tokensLeft = (key: string, limits: readonly LimitPolicy[], fromMs: number) => {
        const span = { fromMs, errorMs }
        const used = (uses.get(key) ?? []).toSorted((a, b) => a.atMs - b.atMs)
        return Math.min(...limits.map((limit) => limit.burst - mostUsed(limit, used, span)))
      }
      const onRefusedForward = ({ key, cost, sentMs, atMs }: Forward) => {
        const limits = firstLimits.get(key)
        const isLate = world.nowMs - sentMs > FORWARD_TIMEOUT_MS_MIN + errorMs
        if (limits === undefined || isLate || ended.has(key)) return
        // The ledger may get further admissions of the same turn.
        world.scheduleAt(world.nowMs, () => {
          if (tokensLeft(key, limits, atMs) < cost) ended.add(key)
        })
      }
      return {
        onAdmission: onEntry,
        onLeaseIssued: onEntry,
        onAdjustment: onEntry,
        onReceive(node, from, message) {
          if (message.type !== 'forward') return
          const checks = getOrCreate(unanswered, `${node} ${from}`, () => new Map())
          const [{ sentMs }, atMs] = [message, world.nowMs]
          for (const { id, action, cost, hashHi, hashLo } of message.checks)
            if (action === 'check')
              checks.set(id, { key: keyHashHex(hashHi, hashLo), sentMs, atMs, cost })
        },
        onSend(node, outbound) {
          if (outbound.type !== 'send' || outbound.message.type !== 'reply') return
          const checks = unanswered.get(`${node} ${outbound.to}`)
          for (const { id, verdict } of outbound.message.decisions) {
            const forward = checks?.get(id)
            checks?.delete(id)
            if (forward !== undefined && verdict === 'over_limit') onRefusedForward(forward)
          }
        },
        onEvent(node, event) {
          if (event.type === 'link' && !event.up) {
            // The node has decided the forwards of this turn, and their replies end with the link.
            for (const use of unanswered.get(`${node} ${event.peer}`)?.values() ?? [])
              if (world.nowMs - use.atMs < 1) getOrCreate(uses, use.key, () => []).push(use)
            unanswered.delete(`${node} ${event.peer}`)
          }
          if (event.type === 'forward_result' && event.result === 'timeout')
            timeouts.set(`${node} ${Math.floor(world.nowMs) - event.durationMs}`, event.durationMs)
        },
        onRequest({ request }) {
          const limits = request.limits ?? rules.find(({ name }) => name === request.rule)?.limits
          const key = world.keyHashHex(request.rule, request.key)
          if (limits && limits !== getOrCreate(firstLimits, key, () => limits)) ended.add(key)
        },
        onAnswer({ node, request, answer, action = 'check', requestedMs, answeredMs }) {
          const rule = rules.find(({ name }) => name === request.rule)
          if (rule === undefined || answer.type !== 'answer' || action !== 'check') return
          const key = world.keyHashHex(rule.name, request.key)
          const { limits = rule.limits } = request
          const changedMs = Math.max(
            timeline.differedUntilMs(rule.name),
            timeline.loweredUntilMs(rule.name),
          )
          const isOther = changedMs > 0 || request.maxWaitMs !== undefined
          if (isOther || timeline.hasInflatedCounts || timeline.rulesDiffer) ended.add(key)
          if (!judges(!ended.has(key))) return
          if (answer.allowed) {
            const waitedMs = timeouts.get(`${node} ${Math.floor(requestedMs)}`)
            if (waitedMs === undefined || limits.some(beginsWithAnswer)) return
            const used = uses.get(key) ?? []
            moveBack(used, request.cost, requestedMs, waitedMs)
            if (limits.some((limit) => exceedsWindow(limit, used, requestedMs))) ended.add(key)
            return
          }
          // The ledger may get further admissions of the same turn.
          world.scheduleAt(answeredMs, () => {
            if (ended.has(key)) return
            ended.add(key)
            const left = tokensLeft(key, limits, requestedMs)
            if (left < request.cost) return
            report(
              `${node} refused ${request.cost} of ${request.key} (${answer.reason}), which had ${left.toFixed(2)} tokens left`,
            )
          })
        },
      }
    },
  }
}

interface Use {
  atMs: number
  readonly cost: number
  isMoved?: true
}

/** A check that a node has received at `atMs`. `sentMs` is by the clock of its sender. */
interface Forward extends Use {
  readonly key: string
  readonly sentMs: number
}

/** A customer is not to blame for the time in which its check waits for a silent node. */
function moveBack(uses: readonly Use[], cost: number, requestedMs: number, waitedMs: number): void {
  const use = uses.findLast((one) => !one.isMoved && one.cost === cost)
  if (use === undefined || use.atMs - waitedMs < requestedMs - 1) return
  use.atMs -= waitedMs
  use.isMoved = true
}

/** An exact limiter refuses a check without room in its window. A fallback may admit it in the next one. */
function exceedsWindow(policy: LimitPolicy, uses: readonly Use[], atMs: number): boolean {
  if (isDraining(policy)) return false
  const startMs = windowStartMs(policy, atMs)
  const inWindow = uses.filter((use) => windowStartMs(policy, use.atMs) === startMs)
  return inWindow.reduce((sum, { cost }) => sum + cost, 0) > policy.burst
}

function beginsWithAnswer({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type === 'leaky-bucket' || algorithm?.type === 'concurrency'
}

/** A check was decided at `fromMs` or later. */
interface Span {
  readonly fromMs: number
  readonly errorMs: number
}

function errorMsOf(experiment: Experiment): number {
  const delay = experiment.network?.delay
  return clockSpreadMs(experiment) + (delay?.tail?.maxMs ?? delay?.maxMs ?? 2) + 1
}

/** The highest level of one exact limiter in the span. */
function mostUsed(policy: LimitPolicy, uses: readonly Use[], span: Span): number {
  const { fromMs, errorMs } = span
  if (!isDraining(policy)) {
    const startMs = windowStartMs(policy, fromMs - errorMs) - errorMs
    return uses.reduce((sum, { atMs, cost }) => (atMs >= startMs ? sum + cost : sum), 0)
  }
  const perMs = ratePerMs(policy)
  let [level, lastMs, highest] = [0, 0, 0]
  for (const { atMs, cost } of uses) {
    level = Math.max(0, level - perMs * (atMs - lastMs)) + cost
    lastMs = atMs
    highest = Math.max(highest, level - perMs * Math.max(0, fromMs - atMs))
  }
  return highest + perMs * errorMs
}

/**
 * Two deciders open first-hit windows at different times, so such a key must keep its count in any period.
 * Like a single node, they count the oldest slice of a period whole.
 */
function windowStartMs(policy: LimitPolicy, atMs: number): number {
  const { algorithm, rate } = policy
  if (isSliding(policy) || opensOnFirstHit(policy))
    return atMs - rate.periodMs - Math.max(50, Math.ceil(rate.periodMs / 32))
  if (algorithm?.type === 'calendar-window') return algorithm.calendar.at(atMs).startMs
  return Math.floor(atMs / rate.periodMs) * rate.periodMs
}
