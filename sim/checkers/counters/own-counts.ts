import type { Actor } from '../../../crdt/node-id.ts'
import type { FaultTimeline } from '../model/fault-timeline.ts'
import { countsOfActor, type HeldKey, heldByLiveNodes } from '../model/key-sample.ts'
import {
  currentActorOf,
  penaltiesBySlice,
  type ReferenceKey,
  tokensBySlice,
} from '../model/reference-model.ts'
import { uncountedReports } from '../model/uncounted-reports.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/**
 * Invariant 10: a node's own counts equal its admissions in the ledger, slice by slice. Nothing is
 * lost and nothing is invented.
 *
 * Exceptions:
 *
 * - A node may count more after it lost a link: replies that were lost with the link are not in the
 *   ledger.
 * - A node whose table has been full is not checked, because evicted keys start again from zero.
 * - A slow node is not checked, because it reports its decisions later than it makes them.
 * - A node may count less of a penalty. The part that honest counts cannot contain is a debt that
 *   only the node knows. The same holds for reports, once the counts of their slice are full.
 * - Refunds are compared in all slices together, and must not exceed the requested ones. A node
 *   writes them into the slices where they cancel most reliably, and writes fewer if less was in
 *   use.
 * - Of keys with limits of their own, only too high counts are found: their counts may be in several
 *   tables.
 */
export const ownCounts: Oracle = {
  invariant: 10,
  name: 'own counts are own admissions',
  watch(context) {
    const { world, sample, report } = context
    return {
      onInterval() {
        const { key } = sample
        if (key === undefined || sample.isNew) return
        if (wrongCounts(context, key, sample.held).length === 0) return
        // A decision is made just before the ledger records it, in the same instant.
        world.scheduleAt(world.nowMs, () => {
          for (const what of wrongCounts(context, key, heldByLiveNodes(world, key))) report(what)
        })
      },
    }
  },
}

function wrongCounts(
  { world, timeline, judges }: OracleContext,
  key: ReferenceKey,
  heldKeys: readonly HeldKey[],
): string[] {
  return heldKeys.flatMap((held) => {
    const hasOtherTimes =
      timeline.wasSlow(held.node) || timeline.mayCountEarlier(key.rule, held.limit)
    if (!judges(!held.mayHaveEvicted && !hasOtherTimes)) return []
    const self = currentActorOf(world, held.node)
    return [
      ...wrongAdmissions(timeline, key, self, held),
      ...wrongRefunds(timeline, key, self, held),
    ]
  })
}

function wrongAdmissions(
  timeline: FaultTimeline,
  key: ReferenceKey,
  self: Actor,
  held: HeldKey,
): string[] {
  const { limit, oldestSlice, newestSlice, node, counts, limitIndex } = held
  const actorCounts = countsOfActor(counts, self)
  const actor = key.actor(self)
  const admittedBySlice = tokensBySlice(actor, limit, oldestSlice, newestSlice)
  const penalties = penaltiesBySlice(actor, limit, oldestSlice, newestSlice)
  const uncounted = uncountedReports(key, self, held)
  for (let slice = 0; slice <= newestSlice - oldestSlice; slice++) {
    const counted = actorCounts?.tokens[slice] ?? 0
    const admitted = admittedBySlice[slice] ?? 0
    const isComplete = !key.mayCountElsewhere
    const least = admitted - Math.max(penalties[slice] ?? 0, uncounted[slice] ?? 0)
    if (counted <= admitted && (!isComplete || counted >= least)) continue
    if (counted > admitted && timeline.hasLostLinkIn(node, limit, oldestSlice + slice)) continue
    return [
      `${node} counts ${counted} of ${key.name} in slice ${oldestSlice + slice} (limit ${limitIndex}), but admitted ${admitted}`,
    ]
  }
  return []
}

function wrongRefunds(
  timeline: FaultTimeline,
  key: ReferenceKey,
  self: Actor,
  { node, counts, limitIndex }: HeldKey,
): string[] {
  const { incarnation } = self
  const actorCounts = countsOfActor(counts, { node: self.node, incarnation, credit: true })
  const counted = actorCounts?.tokens.reduce((sum, tokens) => sum + tokens, 0) ?? 0
  const requested = key.actor(self)?.refundedTokens ?? 0
  if (counted <= requested || timeline.hasLostLinks(node)) return []
  return [
    `${node} counts ${counted} of ${key.name} as refunded (limit ${limitIndex}), but ${requested} were requested`,
  ]
}
