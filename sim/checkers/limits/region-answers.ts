import { ALLOTMENT_MS, ALLOTMENT_RENEWAL_MS } from '../../../cluster/regions/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { limitsName } from '../../../src/core/limiter/tables/limits-name.ts'
import type { Admission } from '../../engine/admission-ledger.ts'
import { getOrCreate } from '../../engine/maps.ts'
import type { ClientAnswer } from '../../engine/observer.ts'
import { isDraining, type Meter, ROUNDING, ratePerMs } from '../model/meter.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import { SteadyPeriod } from '../model/steady-period.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

// Invariants 2, 20 and 21 for keys that regions divide. No node knows the exact level of such a key:
// a holder knows that of its last update, and the owner lacks the last admissions of holders.

/** The level of the owner may be too high by what refills while the counts of holders are late. */
const LATE_MS = 2 * ALLOTMENT_RENEWAL_MS
/** A holder knows an admission after this time: from gossip, or at the latest from a renewal. */
const KNOWN_MS = ALLOTMENT_MS / 2 + ALLOTMENT_RENEWAL_MS

/**
 * Invariants 2 and 21, in a healthy cluster:
 *
 * - No admission raises the meter above B, unless a penalty has raised it: holders learn of that late.
 * - `remaining` is at most the room of the whole key, plus what was taken in the last `KNOWN_MS`. It is
 *   at least the smallest room of the last L, minus R·`LATE_MS`. A holder may also lack the refunds of the
 *   last `KNOWN_MS`. What others have taken in this time can count twice there: its update has these tokens,
 *   and they hide by how much the level of its counts is too high.
 * - A refusal asks for a longer wait than one renewal only if the whole key needs it.
 */
export const wholeKeyAnswers: Oracle = {
  invariant: 21,
  name: 'answers of regions describe the whole key',
  watch(context) {
    const { world, experiment, timeline, model, judges, report } = context
    if (experiment.regions === undefined) return {}
    const steady = new SteadyPeriod(context, 'divided')
    const delayMs = experiment.regions.delay.maxMs
    const histories = new Map<ReferenceKey, History>()
    const historyOf = (key: ReferenceKey) =>
      getOrCreate(histories, key, () => new History(key, delayMs))
    const check = (key: ReferenceKey, mistake: string | undefined) => {
      if (mistake === undefined || !steady.isApplicable) return
      steady.reportIfUndisturbed(() => report(`${key.name}: ${mistake}`))
    }
    const onUse = (entry: Admission) => {
      const key = model.keyOf(entry)
      historyOf(key).add(entry)
      return key
    }
    return {
      onLeaseIssued: onUse,
      onAdmission(entry) {
        const key = onUse(entry)
        const isExact = steady.isExact(key, entry.cost) && !historyOf(key).hasPenalties
        if (!hasRegionLease(context, key) || !judges(isExact && steady.isApplicable)) return
        const excess = -Math.min(...roomsOf(key, world.nowMs + key.slotMs(entry)))
        if (excess <= ROUNDING + Math.max(...key.policies.map(ratePerMs))) return
        check(key, `${entry.node} admitted ${excess.toFixed(3)} above the burst`)
      },
      onClaim: (entry) => steady.onClaim(model.keyOf(entry)),
      onAdjustment(entry) {
        const key = onUse(entry)
        if (entry.action === 'penalise') steady.onPenalty(key, entry.cost)
      },
      onAnswer(seen) {
        const isJudged = isPlainCheck(seen) || seen.action === 'refund'
        const key = isJudged && model.findByText(seen.request.rule, seen.request.key)
        if (!key || seen.request.limits !== key.limits || !steady.isExact(key, 0)) return
        const changedMs = Math.max(
          key.limitsChangedMs,
          steady.exactSinceMs(key),
          timeline.loweredUntilMs(key.rule),
        )
        if (changedMs > world.nowMs - ALLOTMENT_MS) return
        if (world.individualLimits.ofRule(seen.node, key.rule) !== key.ruleLimits) return
        check(key, findMistake(seen, key, historyOf(key)))
      },
    }
  },
}

function findMistake(
  { node, decider, action, answer, request, answeredMs: nowMs }: ClientAnswer,
  key: ReferenceKey,
  history: History,
): string | undefined {
  if (answer.type !== 'answer' || answer.decidedBy === 'lease') return undefined
  const { remaining, retryAfterMs } = answer
  const said = `${node} (${answer.decidedBy}) returned`
  const most = Math.min(...history.mostRooms(nowMs))
  if (remaining > Math.max(0, most + ROUNDING))
    return `${said} remaining ${remaining}, but at most ${most.toFixed(3)} were left`
  const unknown =
    answer.decidedBy === 'region'
      ? key.refundedSince(nowMs - KNOWN_MS) + history.takenByOthers(decider, nowMs - KNOWN_MS)
      : 0
  const rooms = history.leastRooms(nowMs).map((room) => room - unknown)
  const least = Math.min(...rooms)
  if (remaining < Math.floor(least - ROUNDING))
    return `${said} remaining ${remaining}, but at least ${least.toFixed(3)} were left`
  if (action === 'refund') return undefined
  const waitsMs = key.policies.map((policy, at) => {
    const missing = request.cost - (rooms[at] as number) + ROUNDING
    if (missing <= 0) return 0
    return isDraining(policy) ? Math.ceil(missing / ratePerMs(policy)) : policy.rate.periodMs
  })
  const waitMs = Math.max(ALLOTMENT_RENEWAL_MS, ...waitsMs)
  return retryAfterMs > waitMs ? `${said} a wait of ${retryAfterMs} ms for ${waitMs} ms` : undefined
}

/** The room of a key under each limit after its changes of the last L. */
class History {
  readonly #key: ReferenceKey
  /** One way between regions. */
  readonly #delayMs: number
  #changes: (Pick<Admission, 'atMs' | 'cost' | 'node'> & { readonly rooms: number[] })[] = []
  /**
   * The owner gives back only tokens that it knows. A simulated client can be faster than the counts of
   * a holder, because it reaches every node at once. These tokens of its refunds and resets may be lost.
   */
  #overtaken = 0
  /** Leased tokens are in use at the owner, but only in the meter when they are spent. */
  #leased = 0
  hasPenalties = false

  constructor(key: ReferenceKey, delayMs: number) {
    this.#key = key
    this.#delayMs = delayMs
  }

  add({ atMs, node, cost, action, lease }: Admission): void {
    if (action === 'refund' || action === 'reset') {
      const unknown = this.takenByOthers(node, atMs - this.#delayMs - 1)
      const levels = this.#key.meters.map((meter) => meter.levelAt(Math.floor(atMs)))
      this.#overtaken += Math.max(0, unknown - Math.min(...levels))
    }
    this.hasPenalties ||= action === 'penalise'
    if (lease !== undefined) this.#leased += lease.type === 'issued' ? cost : -cost
    const first = this.#changes.findIndex((change) => change.atMs > atMs - ALLOTMENT_MS)
    // One earlier change stays, because its level lasts into this time.
    if (first > CHANGES_DROPPED_MIN) this.#changes = this.#changes.slice(first - 1)
    const taken = action === 'refund' ? 0 : cost
    this.#changes.push({ atMs, node, cost: taken, rooms: roomsOf(this.#key, atMs) })
  }

  takenByOthers(node: string | undefined, fromMs: number): number {
    return this.#since(fromMs).reduce((sum, one) => (one.node === node ? sum : sum + one.cost), 0)
  }

  mostRooms(nowMs: number): number[] {
    const taken = this.takenByOthers(undefined, nowMs - KNOWN_MS)
    return roomsOf(this.#key, nowMs).map((room) => room + taken)
  }

  leastRooms(nowMs: number): number[] {
    const changes = this.#since(nowMs - ALLOTMENT_MS)
    const before = this.#changes[this.#changes.length - changes.length - 1]
    return this.#key.policies.map((policy, at) => {
      const drained = isDraining(policy) ? nowMs - ALLOTMENT_MS - (before?.atMs ?? 0) : 0
      const first = (before?.rooms[at] ?? policy.burst) + drained * ratePerMs(policy)
      const least = changes.reduce(
        (room, { rooms }) => Math.min(room, rooms[at] ?? room),
        Math.min(first, policy.burst),
      )
      return least - this.#leased - this.#overtaken - ratePerMs(policy) * LATE_MS
    })
  }

  #since(fromMs: number) {
    return this.#changes.slice(this.#changes.findLastIndex(({ atMs }) => atMs <= fromMs) + 1)
  }
}

const CHANGES_DROPPED_MIN = 64

function roomsOf({ policies, meters }: ReferenceKey, atMs: number): number[] {
  return policies.map(({ burst }, at) => burst - (meters[at] as Meter).levelAt(Math.floor(atMs)))
}

/** Even `maxWaitMs: 0` makes another check: a leaky bucket refuses it if it would be delayed. */
function isPlainCheck({ action = 'check', keyHash, request }: ClientAnswer): boolean {
  const { maxWaitMs, priority, timeoutMs, cost } = request
  const hasOptions = (keyHash ?? maxWaitMs ?? priority ?? timeoutMs) !== undefined
  return action === 'check' && cost > 0 && !hasOptions
}

/**
 * Invariant 20: a check that is repeated at its node after `retryAfterMs` passes, if no other check has
 * taken tokens. That includes the last `KNOWN_MS` before the refusal, for admissions of other nodes than
 * the one that has refused: it could not know them. The refill of a fast limit belongs to the shares,
 * which can move meanwhile, so its check may need one more renewal. A check in another region takes a
 * share of it even if it is refused; invariant 35 says how soon shares follow then.
 */
export const retryAfterInRegions: Oracle = {
  invariant: 20,
  name: 'a retry passes in each region',
  watch(context) {
    const { world, experiment, timeline, model, judges, report } = context
    if (experiment.regions === undefined || timeline.clocksDiffer) return {}
    /** By key and node: when tokens were taken last. */
    const takenMs = new Map<ReferenceKey, Map<string, number>>()
    /** By key, node and cost: the first refusal that is still valid. */
    const refusals = new Map<string, ClientAnswer>()
    const onUse = (entry: Admission) => {
      getOrCreate(takenMs, model.keyOf(entry), () => new Map()).set(entry.node, world.nowMs)
    }
    /** By key and region: when a check was answered last. */
    const checkedMs = new Map<ReferenceKey, Map<string | undefined, number>>()
    const regionOf = (node: NodeId) => world.host(node).node.replica.regions.own
    const isValid = (key: ReferenceKey, { node, requestedMs, decider }: ClientAnswer) => {
      const isContested = [...(checkedMs.get(key) ?? [])].some(([region, atMs]) => {
        return region !== regionOf(node) && atMs > requestedMs - KNOWN_MS
      })
      if (isContested && !key.policies.every(isSlow)) return false
      const changedMs = Math.max(
        timeline.lastDisturbanceMs + ALLOTMENT_MS,
        timeline.loweredUntilMs(key.rule),
        key.limitsChangedMs,
      )
      const taken = [...(takenMs.get(key) ?? [])]
      return (
        changedMs < requestedMs &&
        taken.every(([taker, atMs]) => atMs < requestedMs - (taker === decider ? 0 : KNOWN_MS))
      )
    }
    return {
      onAdmission: onUse,
      onLeaseIssued: onUse,
      onAdjustment: onUse,
      onRuleChange: () => refusals.clear(),
      onAnswer(seen) {
        const { node, request, answer, requestedMs } = seen
        const key = model.findByText(request.rule, request.key)
        if (key === undefined || !hasRegionLease(context, key)) return
        getOrCreate(checkedMs, key, () => new Map()).set(regionOf(node), world.nowMs)
        const isRefusal = answer.type === 'answer' && answer.reason === 'over_limit'
        if (!isRefusal || !judges(isPlainCheck(seen) && timeline.isSteady)) return
        const name = `${key.name} ${node} ${request.cost}`
        const first = refusals.get(name)
        const isSame = first !== undefined && first.request.limits === request.limits
        if (!isSame || !isValid(key, first)) refusals.set(name, seen)
        else if (first.answer.type === 'answer') {
          const { retryAfterMs, decidedBy } = first.answer
          const lateMs = key.policies.every(isSlow) ? 1 : ALLOTMENT_RENEWAL_MS
          if (requestedMs < first.answeredMs + retryAfterMs + lateMs) return
          // The node reports admissions of the same turn only after the refusal.
          world.scheduleAt(world.nowMs, () => {
            if (!isValid(key, first)) return
            const after = `${retryAfterMs} ms that ${first.decider} (${decidedBy}) had returned`
            report(`${node} refused ${request.cost} of ${key.name} after the ${after}`, name)
          })
        }
      },
    }
  },
}

/** A limit that refills fewer tokens while counts are on their way is slow. So is every window. */
const FAST_TOKENS_MIN = 5

function isSlow(policy: LimitPolicy): boolean {
  return !isDraining(policy) || ratePerMs(policy) * LATE_MS < FAST_TOKENS_MIN
}

function hasRegionLease({ experiment }: OracleContext, { rule }: ReferenceKey): boolean {
  return experiment.rules.some(({ name, regions }) => name === rule && regions === 'lease')
}

/** A recall reaches its holder within this time. */
const RECALL_MS = 500

/**
 * Invariant 41: in a healthy cluster, a holder admits only under the limits that the owner has. These
 * are the limits of the owner's file, or those of the checks that the owner keeps deciding. It admits
 * nothing while the owner decides by lowered limits.
 */
export const allotmentLimits: Oracle = {
  invariant: 41,
  name: 'allotments end with their limits',
  watch(context) {
    const { world, experiment, timeline, model, judges, report } = context
    if (experiment.regions === undefined) return {}
    /** The limits of the owner's admissions, and the time of the first and the last of them. */
    const atOwner = new Map<ReferenceKey, { name: string; firstMs: number; lastMs: number }>()
    const changedMs = new Map<string, number>()
    const nameOf = (rule: string, limits: readonly LimitPolicy[] | undefined) => {
      return limitsName(
        rule,
        limits ?? experiment.rules.find((one) => one.name === rule)?.limits ?? [],
      )
    }
    /** The ledger cannot tell limits of a key from equal ones in the file of its holder. */
    const hasOwnLimits = (key: ReferenceKey, name: string) =>
      experiment.limitChanges?.some(({ rule, key: text, limits }) => {
        const isSame = typeof limits === 'object' && nameOf(rule, limits) === name
        return isSame && world.keyHashHex(rule, text) === key.hashHex
      })
    const onDecision = (entry: Admission) => {
      const { node, rule, limits, ruleLimits, action = 'check', lease } = entry
      const key = model.keyOf(entry)
      const { nowMs } = world
      const owner = world.host(node).node.replica.membership.placement.owner(key.hash.hi)
      if (owner === undefined || lease !== undefined || !hasRegionLease(context, key)) return
      const name = nameOf(rule, limits ?? ruleLimits)
      const last = atOwner.get(key)
      if (node === owner) {
        const decided = world.host(owner).percentOf(rule) < 100 ? 'lowered limits' : name
        const firstMs = last?.name === decided ? last.firstMs : nowMs
        atOwner.set(key, { name: decided, firstMs, lastMs: nowMs })
      }
      if (node === owner || action !== 'check' || !judges(timeline.isSteady)) return
      const ofFile = nameOf(rule, world.individualLimits.ofRule(owner, rule))
      const isSettled = nowMs - (changedMs.get(owner) ?? 0) > RECALL_MS
      const isCurrent = last && nowMs - last.lastMs < RECALL_MS && nowMs - last.firstMs > RECALL_MS
      const isOfFile = limits === undefined && name !== ofFile && !hasOwnLimits(key, name)
      const expected = isOfFile ? ofFile : isCurrent && last.name
      if (!isSettled || !expected || expected === name) return
      const { lastDisturbanceMs } = timeline
      // A fallback is reported at the end of its turn.
      world.scheduleAt(nowMs + 1, () => {
        if (timeline.lastDisturbanceMs !== lastDisturbanceMs) return
        report(`${node} admitted ${key.name} under ${name}, but ${owner} has ${expected}`, key.name)
      })
    }
    return {
      onAdmission: onDecision,
      onClaim: onDecision,
      onRuleChange: (node) => changedMs.set(node, world.nowMs),
      onPercentChange: (node) => changedMs.set(node, world.nowMs),
    }
  },
}
