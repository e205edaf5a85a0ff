import { CLOCK_AHEAD_MS_MAX } from '../../../cluster/membership/clock-offsets.ts'
import { startOfIncarnation } from '../../../crdt/node-id.ts'
import { sliceAt } from '../../../crdt/sliced-counter.ts'
import { OWN_ACTORS } from '../../../src/core/limiter/store/actor-table.ts'
import { sliceTokensMax } from '../model/count-retention.ts'
import type { HeldKey } from '../model/key-sample.ts'
import { opensOnFirstHit } from '../model/meter.ts'
import { currentActorOf, type ReferenceKey } from '../model/reference-model.ts'
import type { Oracle } from '../oracle.ts'

/**
 * Invariant 23 for counts that no honest author writes. Whatever peers send, a node never holds
 *
 * - a count above B + R·slice plus the refunds in that slice: no decider can admit more in one
 *   slice. A process that has taken penalties or reports has several actors, each with such a count
 * - a slice that begins further ahead of the node's clock than `aheadMsMax`
 *
 * A slice that began before the node started, or while nodes had different versions of any rule, has no
 * maximum: a higher limit may have applied, and without that count the node would admit the tokens again.
 * A node knows only one hash of all rules of its peer, so it cannot know which rule differs.
 * A node that is cut off from a peer cannot learn that their rules agree again.
 * The clock of the author may be ahead, and that of the node, too.
 *
 * The node's own rules and clock apply. A node whose clock was set back between two processes keeps
 * nothing from before. Therefore the only exceptions are a cluster whose rules differ, and keys with
 * limits of their own: their table accepts every count, because a node may not know the limits. After
 * such limits, refunds may be in the counts of the former table, in slices of earlier admissions. Then
 * all refunds of the key apply, and where windows open with their first use.
 *
 * After a change of its rule, a key may count in such a table, too. The rule's own table then still accepts
 * the counts of former limits, which a lying node can use.
 */
export const plausibleCounts: Oracle = {
  invariant: 23,
  name: 'counts are plausible',
  watch({ world, experiment, timeline, sample, judges, report }) {
    let cutMs = Number.NEGATIVE_INFINITY
    return {
      onInterval() {
        if (timeline.hasClosedPaths) cutMs = world.nowMs
        const { key, held } = sample
        if (key === undefined || !judges(key.limits === undefined && !timeline.rulesDiffer)) return
        const differedMs = experiment.rules.map(({ name }) => timeline.differedUntilMs(name))
        const lastMs = Math.max(...differedMs)
        const changedMs =
          (Number.isFinite(lastMs) ? Math.max(lastMs, cutMs) : lastMs) + 2 * CLOCK_AHEAD_MS_MAX
        for (const heldKey of held) {
          const startMs = startOfIncarnation(currentActorOf(world, heldKey.node).incarnation)
          const acceptsAnyCount =
            heldKey.table !== key.rule ||
            (timeline.hasInflatedCounts && key.ruleLimits !== undefined)
          const what = implausibleCount(heldKey, key, Math.max(startMs, changedMs), acceptsAnyCount)
          if (what !== undefined) report(`${heldKey.node} holds of ${key.name} ${what}`)
        }
      },
    }
  },
}

/** Other limits may have applied until `sinceMs`. */
function implausibleCount(
  held: HeldKey,
  key: ReferenceKey,
  sinceMs: number,
  acceptsAnyCount: boolean,
): string | undefined {
  const { limit, nowMs, oldestSlice, newestSlice, counts } = held
  const latest = sliceAt(limit, nowMs + aheadMsMax(limit))
  if (newestSlice > latest)
    return `slice ${newestSlice}, ${newestSlice - latest} later than the newest valid one`
  if (acceptsAnyCount) return undefined
  const credits = counts.filter(({ credit }) => credit === true)
  const refundedIn = (slice: number) =>
    key.mayCountElsewhere || opensOnFirstHit(limit.policy)
      ? key.refundedSince(Number.NEGATIVE_INFINITY)
      : credits.reduce((sum, { tokens }) => sum + (tokens[slice] as number), 0)
  const maxIn = (slice: number) => sliceTokensMax(limit.policy) + refundedIn(slice)
  for (const actorCounts of counts) {
    const { node, tokens, credit } = actorCounts
    if (credit === true) continue
    const mayExceed = key.hasBookings || key.actor(actorCounts)?.penalties.size
    const actors = mayExceed ? OWN_ACTORS.length : 1
    const at = tokens.findIndex(
      (count, slice) =>
        count > sliceTokensMax(limit.policy) &&
        count > actors * maxIn(slice) &&
        oldestSlice + slice > sliceAt(limit, sinceMs),
    )
    if (at < 0) continue
    return `${tokens[at]} by ${node} in slice ${oldestSlice + at}, more than ${actors * maxIn(at)}`
  }
  return undefined
}

/** As long as a limit keeps its counts, but at most a day, and five minutes for a fast bucket. */
function aheadMsMax({ slices, sliceMs, drainPerMs }: HeldKey['limit']): number {
  return Math.max(Math.min(slices * sliceMs, 86_400_000), drainPerMs > 0 ? 300_000 : 0)
}
