import {
  ACTING,
  ESTIMATED,
  NO_ROW,
  PARTITION_MULTIPLIED,
} from '../../../src/core/limiter/store/key-table.ts'
import {
  type Experiment,
  hasQuotas,
  isFair,
  leasedRulesOf,
  waitMsMaxOf,
} from '../../engine/experiment.ts'
import { drainedInLease } from '../limits/lease-limits.ts'
import { countRetentionMs, refillMs } from '../model/count-retention.ts'
import { type FaultTimeline, STEADY_AFTER_MS } from '../model/fault-timeline.ts'
import { heldEvents } from '../model/held-events.ts'
import { countsOfActor, type HeldKey, storeOf, type TableCounts } from '../model/key-sample.ts'
import { isDraining, opensOnFirstHit, ROUNDING, ratePerMs } from '../model/meter.ts'
import { currentActorOf, type ReferenceKey } from '../model/reference-model.ts'
import { uncountedReports } from '../model/uncounted-reports.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/**
 * Invariant 5 for the bucket of an acting owner: its level is never below the true level of the
 * events that the node holds. Late events raise it, too. Not checked after a debt that was larger
 * than the maximum, which is what drains during the retention time. A node that has restarted does not
 * know whether earlier use above the burst was a debt. If it decides the key, the debt is forgotten.
 *
 * Counts contain refunds in whole tokens, and less if the bucket also had penalties or leased tokens
 * that they do not contain. Then the bucket may be lower by one token, even if the refund is in no
 * count. These are not checked: limits whose windows open at the first hit, because only the deciding
 * node knows when, and counts of slow nodes, which report their decisions later than they make them.
 *
 * Nor are keys with limits of their own: their bucket also contains what other tables have counted.
 */
export const bucketSafety: Oracle = {
  invariant: 5,
  name: 'bucket is safe',
  watch(context) {
    const { sample, judges, report } = context
    return {
      onInterval() {
        const { key, held } = sample
        if (key === undefined || sample.isNew) return
        const heldKey = held[(sample.intervals >> 1) % Math.max(1, held.length)]
        const bucket = heldKey === undefined ? undefined : bucketOf(context, key, heldKey)
        if (heldKey === undefined || bucket === undefined) return
        const retainedSinceMs = heldKey.nowMs - heldKey.limit.slices * heldKey.limit.sliceMs
        const trueLevel =
          key.limitsChangedMs > retainedSinceMs ? undefined : trueLevelOf(context, key, heldKey)
        judges(trueLevel !== undefined)
        if (trueLevel === undefined) return
        const isRounded =
          key.inexactRefundMs > retainedSinceMs ||
          heldKey.counts.some(({ credit }) => credit === true)
        const refundRounding = isRounded ? 1 : 0
        if (bucket.level >= trueLevel - refundRounding - ROUNDING) return
        report(
          `${heldKey.node} decides ${key.name} (limit ${heldKey.limitIndex}) from ${bucket.level.toFixed(3)}, below the true ${trueLevel.toFixed(3)}`,
        )
      },
    }
  },
}

/** Undefined if the bucket may differ from the events that the node holds. */
function trueLevelOf(
  { world, experiment, timeline, gossipIntervalMs }: OracleContext,
  key: ReferenceKey,
  held: HeldKey,
): number | undefined {
  if (timeline.clocksDiffer || timeline.rulesDiffer || timeline.hasInflatedCounts) return undefined
  if (timeline.mayCountEarlier(key.rule, held.limit)) return undefined
  if (mayBeEstimated(experiment, timeline, key, held)) return undefined
  if (held.mayHaveEvicted || opensOnFirstHit(held.limit.policy)) return undefined
  if (held.counts.some(({ node }) => timeline.wasSlow(node))) return undefined
  const events = heldEvents(key, held)
  const hasRestarts = world.nodeIds.some((id) => world.startCount(id) > 1)
  const levelMax = hasRestarts ? held.limit.policy.burst : debtTokensMax(held, gossipIntervalMs)
  return events === undefined || events.peakLevel > levelMax ? undefined : events.trueLevel
}

/** Under `on_partition: fair`, a node that has not decided all checks of a bucket assumes its lowest level. */
function mayBeEstimated(
  experiment: Experiment,
  timeline: FaultTimeline,
  key: ReferenceKey,
  held: HeldKey,
): boolean {
  const wasDisturbed = timeline.lastDisturbanceMs > Number.NEGATIVE_INFINITY
  return wasDisturbed && isFair(experiment, key.rule) && isDraining(held.limit.policy)
}

/**
 * Invariant 6 for the same bucket: between two samples its level rises at most by what the node has
 * admitted and learnt meanwhile, under these limits or others, however often it received the same
 * counts, plus penalties, whether or not they are in counts, and reports for which the counts have no room.
 *
 * A node that joins can get the bucket of the former owner after it has begun to decide the key. So the
 * rise counts from the highest level that any node had for the key.
 *
 * Leased tokens do not drain before the lease has expired. Therefore the bucket of a rule with
 * leases may rise by what drains meanwhile.
 *
 * Samples are skipped if the cluster was disturbed or the key got other limits between them, and
 * during a partition, when checks weigh more than their cost. Clocks must agree, because a count in
 * a slice ahead of the node's clock changes the result of a fold. The grant of a quota can give a key
 * other limits, too, and the ledger does not see when. A byzantine member can inflate the record of slots,
 * which raises the bucket but is no count of the key.
 */
export const bucketTightness: Oracle = {
  invariant: 6,
  name: 'bucket is tight',
  watch(context) {
    const { experiment, sample, judges, report } = context
    const leaseRules = leasedRulesOf(experiment)
    let before: readonly BucketSample[] = []
    return {
      onInterval() {
        const { key, held } = sample
        if (key === undefined) return
        const samples = held.flatMap((heldKey) => bucketOf(context, key, heldKey) ?? [])
        for (const now of samples) {
          const then = before.find((heldKey) => isSameBucket(heldKey, now))
          if (then === undefined || !judges(areComparable(context, then, now))) continue
          const drained = leaseRules.has(key.rule) ? drainedInLease(now.heldKey.limit.policy) : 0
          const rise =
            unexplainedRise(highest(then, before), now) -
            drained -
            slotTokens(context, key, then.heldKey)
          if (rise <= ROUNDING) continue
          report(
            `${now.heldKey.node} raised its bucket of ${key.name} (limit ${now.heldKey.limitIndex}) by ${rise.toFixed(3)} more than it admitted and received`,
          )
        }
        before = samples
      },
    }
  },
}

function areComparable(
  { experiment, timeline }: OracleContext,
  then: BucketSample,
  now: BucketSample,
): boolean {
  const { key } = now
  if (timeline.clocksDiffer || timeline.rulesDiffer || now.heldKey.mayHaveEvicted) return false
  if (then.hasPartitionMultiplier || now.hasPartitionMultiplier) return false
  // Under `fair`, an estimate rises to its highest level when the node hears that the key was refused.
  if (then.isLowEstimate && !now.isLowEstimate) return false
  if (key.mayCountElsewhere && hasQuotas(experiment, key.rule)) return false
  if (Math.max(timeline.lastDisturbanceMs, key.limitsChangedMs) >= then.heldKey.nowMs) return false
  if (!timeline.hasInflatedCounts) return true
  // The ledger does not know what a lying node has claimed for slices that have expired since.
  return waitMsMaxOf(experiment, key.rule) === 0 && takenInExpiredSlices(then, now) === 0
}

/**
 * A written bucket drains the tokens of slots that wait for a lowered one. It gets them again when the
 * percent rises, because their work has not started. A new owner may take over only a full bucket. It adds
 * the slots beyond that at the key's next check. So the tolerance ends when the last slot from the
 * time of a disturbance has started and its tokens have drained.
 */
function slotTokens(
  { experiment, timeline }: OracleContext,
  { rule }: ReferenceKey,
  { limit: { policy }, nowMs }: HeldKey,
): number {
  const waitMs = waitMsMaxOf(experiment, rule)
  const steadyMs = timeline.isFaultFree ? timeline.lastDisturbanceMs + STEADY_AFTER_MS : nowMs
  const lastSlotMs = Math.max(steadyMs, timeline.loweredUntilMs(rule)) + waitMs
  return nowMs <= lastSlotMs + refillMs(policy) ? ratePerMs(policy) * waitMs : 0
}

interface BucketSample {
  readonly key: ReferenceKey
  readonly heldKey: HeldKey
  readonly incarnation: number
  /** In tokens. */
  readonly level: number
  /**
   * The node enforces a share of the limit, or may have done so just after its last answer. Then
   * the bucket holds more than was admitted.
   */
  readonly hasPartitionMultiplier: boolean
  /** Under `fair`: the level is an estimate, and the node knows of no refusal of the key. */
  readonly isLowEstimate: boolean
  /** See `uncountedReports`. */
  readonly uncounted: readonly number[]
}

/** Undefined unless the node is the acting owner. */
function bucketOf(
  { world }: OracleContext,
  key: ReferenceKey,
  held: HeldKey,
): BucketSample | undefined {
  const { node } = world.host(held.node)
  const store = storeOf(node.limiter, key)
  const row = store?.table.find(key.hash.hi, key.hash.lo) ?? NO_ROW
  if (store === undefined || row === NO_ROW || !store.table.hasFlag(row, ACTING)) return undefined
  // The node has decided the key last by other limits.
  if (store.ofKey(row) !== store) return undefined
  const level = store.level(row, held.limitIndex, held.nowMs) / held.limit.tokenUnits
  const isWhole = node.replica.membership.unreachable(held.nowMs).size === 0
  const hasPartitionMultiplier = !isWhole || store.table.hasFlag(row, PARTITION_MULTIPLIED)
  const self = currentActorOf(world, held.node)
  const { incarnation } = self
  const uncounted = uncountedReports(key, self, held)
  const isLowEstimate =
    store.table.hasFlag(row, ESTIMATED) && store.refusedKeys?.has(row, held.nowMs) === false
  return {
    key,
    heldKey: held,
    incarnation,
    level,
    hasPartitionMultiplier,
    isLowEstimate,
    uncounted,
  }
}

function isSameBucket(then: BucketSample, now: BucketSample): boolean {
  return (
    then.key === now.key &&
    then.heldKey.node === now.heldKey.node &&
    then.heldKey.limitIndex === now.heldKey.limitIndex &&
    then.heldKey.limit === now.heldKey.limit &&
    then.incarnation === now.incarnation
  )
}

/** `then` with the highest level of its bucket among the samples of all nodes. */
function highest(then: BucketSample, samples: readonly BucketSample[]): BucketSample {
  const { limitIndex } = then.heldKey
  const same = samples.filter(({ heldKey }) => heldKey.limitIndex === limitIndex)
  return { ...then, level: Math.max(...same.map(({ level }) => level)) }
}

/** The part of the level's rise that neither admissions, received counts nor penalties explain. */
function unexplainedRise(then: BucketSample, now: BucketSample): number {
  const { policy } = now.heldKey.limit
  const drained = isDraining(policy)
    ? (now.heldKey.nowMs - then.heldKey.nowMs) * ratePerMs(policy)
    : 0
  const received = receivedTokens(then.heldKey, now.heldKey) + expiredTokens(then, now)
  const explained = received + penaltiesBetween(then, now) + uncountedBetween(then, now)
  return now.level - Math.max(0, then.level - drained) - explained
}

/** Also those under other limits of the key. */
function receivedTokens(then: HeldKey, now: HeldKey): number {
  let tokens = newTokens(then, now)
  for (const counts of now.elsewhere) {
    const former = then.elsewhere.find(({ table }) => table === counts.table)
    tokens += newTokens(former, counts)
  }
  return tokens
}

function newTokens(then: TableCounts | undefined, now: TableCounts): number {
  let tokens = 0
  for (const actorCounts of now.counts) {
    if (actorCounts.credit === true) continue
    const known = then && countsOfActor(then.counts, actorCounts)
    const ageDifference = now.oldestSlice - (then?.oldestSlice ?? 0)
    actorCounts.tokens.forEach((count, index) => {
      tokens += Math.max(0, count - (known?.tokens[index + ageDifference] ?? 0))
    })
  }
  return tokens
}

/** Tokens that the node may have received between the samples in slices that have expired since. */
function expiredTokens(then: BucketSample, now: BucketSample): number {
  const slices = now.heldKey.oldestSlice - then.heldKey.oldestSlice
  const known = then.heldKey.counts.flatMap(({ tokens, credit }) => {
    return credit === true ? [] : tokens.slice(0, slices)
  })
  const taken = takenInExpiredSlices(then, now)
  return Math.max(0, taken - known.reduce((sum, tokens) => sum + tokens, 0))
}

function takenInExpiredSlices(
  { key, heldKey: then }: BucketSample,
  { heldKey: now }: BucketSample,
) {
  return key.takenIn(now.limit, then.oldestSlice, now.oldestSlice - 1)
}

/** Penalties of the node itself. Some of them may be in no count. */
function penaltiesBetween(then: BucketSample, now: BucketSample): number {
  const { incarnation } = now
  const actor = now.key.actor({ node: now.heldKey.node, incarnation })
  if (actor === undefined || actor.penalties.size === 0) return 0
  let tokens = 0
  for (let at = actor.timesMs.length - 1; at >= 0; at--) {
    if ((actor.timesMs[at] as number) < then.heldKey.nowMs) break
    if (actor.penalties.has(at)) tokens += actor.costs[at] as number
  }
  return tokens
}

function uncountedBetween(then: BucketSample, now: BucketSample): number {
  const known = then.uncounted.slice(now.heldKey.oldestSlice - then.heldKey.oldestSlice)
  return now.uncounted.reduce((sum, tokens, slice) => sum + tokens - (known[slice] ?? 0), 0)
}

/** The maximum debt that a bucket keeps, in tokens. */
function debtTokensMax({ limit: { policy } }: HeldKey, gossipIntervalMs: number): number {
  if (!isDraining(policy)) return Number.POSITIVE_INFINITY
  return policy.burst + ratePerMs(policy) * countRetentionMs(policy, gossipIntervalMs)
}
