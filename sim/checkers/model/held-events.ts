import { sliceAt } from '../../../crdt/sliced-counter.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import type { HeldKey } from './key-sample.ts'
import { isDraining, isSliding, meterOf, opensOnFirstHit, slicedMeterOf } from './meter.ts'
import type { ReferenceActor, ReferenceKey } from './reference-model.ts'

/** The events that a node knows of, and their levels at the node's current time, in tokens. */
export interface HeldEvents {
  /** The level of an ideal meter of exactly these events, at the times that their actors report. */
  readonly trueLevel: number
  /** The maximum level of that meter. */
  readonly peakLevel: number
  /**
   * The maximum that an honest fold can compute from these events:
   *
   * - draining: the true level + R·slice, if a meter was empty meanwhile that starts full and moves every
   *   event to the end of its slice; otherwise the true level + B.
   * - aligned or calendar window: the true level, because each window is a slice
   * - sliding or first-hit window: all tokens in the slices that the last period overlaps
   */
  readonly foldMax: number
}

interface TakenTokens {
  readonly atMs: number
  /** The same by the clock of the actor, which may be ahead. */
  readonly actorMs: number
  readonly cost: number
  /** Those of the tokens that the counts mark as a debt. Default: none. */
  readonly owed?: number
}

/**
 * Finds the admissions that a node holds. A count says how many tokens of a slice the node knows
 * of. These are the actor's first ones, because counts are absolute and only grow. Known refunds of
 * a slice cancel its newest tokens, so the remaining ones have drained the longest. Returns
 * undefined if the node holds counts that no admissions explain.
 */
export function heldEvents(key: ReferenceKey, held: HeldKey): HeldEvents | undefined {
  if (heldEventsCache.has(held)) return heldEventsCache.get(held)
  const events = findEvents(key, { ...held, ...held.folded })
  heldEventsCache.set(held, events)
  return events
}

/** Several oracles use the same sample. */
const heldEventsCache = new WeakMap<HeldKey, HeldEvents | undefined>()

function findEvents(key: ReferenceKey, held: HeldKey): HeldEvents | undefined {
  if (key.mayCountElsewhere) return undefined
  const slices = eventsBySlice(key, held)
  if (slices === undefined) return undefined
  const refunded = refundedBySlice(held)
  const events = slices.flatMap((events, slice) =>
    withDebts(withoutRefunded(events, refunded[slice] ?? 0), held.owed[slice] ?? 0),
  )
  events.sort((a, b) => a.atMs - b.atMs)
  const policy = key.policies[held.limitIndex] as LimitPolicy
  const meter = meterOf(policy)
  let peakLevel = 0
  for (const { atMs, actorMs, cost, owed = 0 } of events) {
    const counted = isDebt(held, policy, actorMs)
      ? cost
      : owed + Math.min(cost - owed, Math.max(0, policy.burst - meter.levelAt(atMs)))
    peakLevel = Math.max(peakLevel, meter.admit(atMs, counted))
  }
  const trueLevel = meter.levelAt(held.nowMs)
  return {
    trueLevel,
    peakLevel,
    foldMax: trueLevel + foldTolerance(held, policy, events, trueLevel, refunded),
  }
}

/**
 * Whether use above the burst is a debt. If other limits may have applied in its slice, the bucket
 * was only full, apart from the tokens that the counts mark.
 */
function isDebt({ limit }: HeldKey, policy: LimitPolicy, actorMs: number): boolean {
  const startMs = Math.floor(actorMs / limit.sliceMs) * limit.sliceMs
  return !isDraining(policy) || startMs > (limit.sinceMs ?? 0)
}

/** By slice: the events of all actors that the node holds. */
function eventsBySlice(key: ReferenceKey, held: HeldKey): TakenTokens[][] | undefined {
  const { limit, oldestSlice, newestSlice, nowMs } = held
  const slices = Array.from({ length: newestSlice - oldestSlice + 1 }, (): TakenTokens[] => [])
  for (const actorCounts of held.counts) {
    if (actorCounts.credit === true) continue
    const tokensLeft = [...actorCounts.tokens]
    const actor = key.actor(actorCounts)
    const end = actor?.timesMs.length ?? 0
    for (let at = firstHeldEvent(actor, held); at < end; at++) {
      const { timesMs, costs, penalties } = actor as ReferenceActor
      const atMs = timesMs[at] as number
      const slice = sliceAt(limit, atMs) - oldestSlice
      const room = tokensLeft[slice] ?? 0
      // Counts may contain only a part of a penalty.
      const cost = penalties.has(at) ? Math.min(room, costs[at] as number) : (costs[at] as number)
      if (room < cost || cost === 0) continue
      tokensLeft[slice] = room - cost
      slices[slice]?.push({ atMs: Math.min(atMs, nowMs), actorMs: atMs, cost })
    }
    if (tokensLeft.some((tokens) => tokens > 0)) return undefined
  }
  return slices
}

/**
 * The index of the actor's first event in a slice that the node holds. An actor's times never
 * decrease.
 */
function firstHeldEvent(
  actor: ReferenceActor | undefined,
  { limit, oldestSlice }: HeldKey,
): number {
  const timesMs = actor?.timesMs ?? []
  let at = timesMs.length
  while (at > 0 && sliceAt(limit, timesMs[at - 1] as number) >= oldestSlice) at -= 1
  return at
}

/** By slice: the tokens that are known to be refunded. */
function refundedBySlice({ counts }: HeldKey): readonly number[] {
  const credits = counts.filter(({ credit }) => credit === true)
  const [first, ...others] = credits.map(({ tokens }) => tokens)
  if (first === undefined) return []
  return first.map((count, slice) => {
    return others.reduce((sum, tokens) => sum + (tokens[slice] as number), count)
  })
}

function withoutRefunded(events: readonly TakenTokens[], tokens: number): readonly TakenTokens[] {
  if (tokens === 0) return events
  const inOrder = [...events].sort((a, b) => a.atMs - b.atMs)
  let tokensLeft = tokens
  while (tokensLeft > 0) {
    const newest = inOrder.pop()
    if (newest === undefined) break
    if (newest.cost > tokensLeft) inOrder.push({ ...newest, cost: newest.cost - tokensLeft })
    tokensLeft -= newest.cost
  }
  return inOrder
}

/** A debt is the end of its slice, because nothing is admitted after it. */
function withDebts(events: readonly TakenTokens[], tokens: number): readonly TakenTokens[] {
  if (tokens === 0) return events
  let tokensLeft = tokens
  const newestFirst = events.toSorted((a, b) => a.atMs - b.atMs).reverse()
  const marked = newestFirst.map((event) => {
    const owed = Math.min(tokensLeft, event.cost)
    tokensLeft -= owed
    return { ...event, owed }
  })
  return marked.reverse()
}

/** How far a fold may be above the true level. */
function foldTolerance(
  held: HeldKey,
  policy: LimitPolicy,
  events: readonly TakenTokens[],
  trueLevel: number,
  refunded: readonly number[],
): number {
  const { limit, nowMs } = held
  if (isDraining(policy)) {
    const { rate } = policy
    return hasDrainedEmpty(held, policy, refunded)
      ? (rate.count / rate.periodMs) * limit.sliceMs
      : policy.burst
  }
  if (!isSliding(policy) && !opensOnFirstHit(policy)) return 0
  const sliced = slicedMeterOf(policy, limit.sliceMs)
  for (const { atMs, cost } of events) sliced.admit(atMs, cost)
  return sliced.levelAt(nowMs) - trueLevel
}

function hasDrainedEmpty(
  { limit, oldestSlice, newestSlice, nowMs, counts }: HeldKey,
  policy: LimitPolicy,
  refunded: readonly number[],
): boolean {
  const perMs = policy.rate.count / policy.rate.periodMs
  let level = policy.burst
  let cursorMs = Math.min(oldestSlice * limit.sliceMs, nowMs)
  for (let slice = oldestSlice; slice <= newestSlice; slice++) {
    const endMs = Math.min((slice + 1) * limit.sliceMs, nowMs)
    level -= perMs * (endMs - cursorMs)
    if (level <= 0) return true
    cursorMs = endMs
    let taken = 0
    for (const { tokens, credit } of counts) {
      if (credit !== true) taken += tokens[slice - oldestSlice] as number
    }
    level += Math.max(0, taken - (refunded[slice - oldestSlice] ?? 0))
  }
  return false
}
