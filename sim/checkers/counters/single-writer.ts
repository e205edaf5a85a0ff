import type { FaultTimeline } from '../model/fault-timeline.ts'
import { type HeldCounts, type HeldKey, heldByLiveNodes } from '../model/key-sample.ts'
import { currentActorOf, type ReferenceKey, tokensBySlice } from '../model/reference-model.ts'
import type { Oracle } from '../oracle.ts'

/**
 * Invariant 8: only an actor raises its own counts. No node, including the actor's, holds more than
 * the actor admitted or refunded, by the ledger.
 *
 * After counts were inflated, only a node's own counts are checked, because a byzantine member may
 * also inflate counts that it relays. Slow nodes are not checked, because they report their
 * decisions later than they make them.
 *
 * A decision is made just before the ledger records it, in the same instant. Therefore an excess is
 * checked again at the end of the instant.
 */
export const singleWriter: Oracle = {
  invariant: 8,
  name: 'single writer',
  watch({ world, timeline, sample, judges, report }) {
    const excessCounts = (key: ReferenceKey, held: readonly HeldKey[]) =>
      held.flatMap((heldKey) =>
        heldKey.counts.flatMap((actorCounts) => {
          const isOwn =
            actorCounts.node === heldKey.node &&
            actorCounts.incarnation === currentActorOf(world, heldKey.node).incarnation
          const isHonest = isOwn || !timeline.hasInflatedCounts
          const hasOtherTimes =
            timeline.wasSlow(actorCounts.node) ||
            timeline.mayCountEarlier(key.rule, heldKey.limit, actorCounts.node)
          if (!judges(isHonest && !hasOtherTimes)) return []
          return describeExcess(key, heldKey, actorCounts, timeline) ?? []
        }),
      )
    return {
      onInterval() {
        const { key } = sample
        if (key === undefined || !sample.isNew) return
        if (excessCounts(key, sample.held).length === 0) return
        world.scheduleAt(world.nowMs, () => {
          for (const what of excessCounts(key, heldByLiveNodes(world, key))) report(what)
        })
      },
    }
  },
}

function describeExcess(
  key: ReferenceKey,
  held: HeldKey,
  actorCounts: HeldCounts,
  timeline: FaultTimeline,
): string | undefined {
  const { limit, oldestSlice, newestSlice, node } = held
  const actor = key.actor(actorCounts)
  const author = () => `by ${actorCounts.node}#${actorCounts.incarnation}`
  if (actorCounts.credit === true) {
    const refunded = actorCounts.tokens.reduce((sum, tokens) => sum + tokens, 0)
    const requested = actor?.refundedTokens ?? 0
    if (refunded <= requested || timeline.hasLostLinks(actorCounts.node)) return undefined
    return `${node} holds ${refunded} of ${key.name} refunded ${author()}, but ${requested} were requested`
  }
  const admittedBySlice = tokensBySlice(actor, limit, oldestSlice, newestSlice)
  const at = actorCounts.tokens.findIndex((tokens, slice) => {
    if (tokens <= (admittedBySlice[slice] ?? 0)) return false
    return !timeline.hasLostLinkIn(actorCounts.node, limit, oldestSlice + slice)
  })
  if (at < 0) return undefined
  return `${node} holds ${actorCounts.tokens[at]} of ${key.name} in slice ${oldestSlice + at} ${author()}, but ${admittedBySlice[at] ?? 0} were admitted`
}
