import {
  LOCAL_SYNC_INTERVAL_MS,
  LOCAL_SYNC_VALID_MS,
} from '../../../cluster/local-mode/local-mode-sync.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { localQuota } from '../model/documented-bounds.ts'
import { countsOfActor, type HeldCounts, type HeldKey } from '../model/key-sample.ts'
import { currentActorOf, type ReferenceActor } from '../model/reference-model.ts'
import type { Oracle } from '../oracle.ts'

/** A synced node knows that all others have what it counted this long ago. */
const UNKNOWN_MS = LOCAL_SYNC_INTERVAL_MS + LOCAL_SYNC_VALID_MS

/**
 * Invariant 27, for rules in local mode: a synced node is at most its quota ahead of what any other
 * synced node holds. No node is synced while another one is isolated. Members join and leave one at
 * a time, so q is the quota of one member fewer than a node counts.
 *
 * The quota limits admissions. No node can refuse a penalty, and it admits nothing. So a penalty may be
 * unknown for as long as it takes to send it, and an acknowledgement is valid.
 *
 * The quota is not judged for the same time after a change of the limits, because a node may be ahead by
 * that of any former ones.
 *
 * The oracle does not judge evicted keys, clock changes and byzantine members.
 */
export const localModeSync: Oracle = {
  invariant: 27,
  name: 'local mode nodes are in sync',
  watch({ world, experiment, timeline, sample, judges, report }) {
    const local = new Set(experiment.rules.filter((rule) => rule.local).map(({ name }) => name))
    if (local.size === 0) return {}
    const statusOf = (id: NodeId) => {
      const { node, nowMs } = world.host(id)
      return node.replica.localModeSync.status(nowMs)
    }
    return {
      onInterval() {
        const { key, held } = sample
        if (!judges(!timeline.clocksDiffer && !timeline.rulesDiffer && !timeline.hasInflatedCounts))
          return
        const activeNodes = world.liveNodes.filter((id) => !world.host(id).isPaused)
        const isolated = activeNodes.filter((id) => statusOf(id)?.type === 'isolated')
        const synced = activeNodes.filter((id) => isSyncedWithPeers(statusOf(id)))
        if (isolated.length > 0 && synced.length > 0) {
          report(`${synced.join('+')} are synced while ${isolated.join('+')} is isolated`)
        }
        if (key === undefined || !local.has(key.rule)) return
        if (world.nowMs - key.limitsChangedMs < UNKNOWN_MS) return
        for (const heldKey of held.filter(({ node }) => synced.includes(node))) {
          const members = statusOf(heldKey.node)?.members ?? 1
          const burst = Math.min(...key.policies.map((policy) => policy.burst))
          const quota = localQuota(burst, Math.max(1, members - 1))
          if (localQuota(burst, members) === 0) continue
          const own = countsOfActor(heldKey.counts, currentActorOf(world, heldKey.node))
          for (const other of held) {
            const isDecider = other.limitIndex === heldKey.limitIndex && synced.includes(other.node)
            if (own === undefined || !isDecider || other.mayHaveEvicted) continue
            const ahead =
              tokensAhead(heldKey, own, other) - recentPenalties(key.actor(own), heldKey)
            if (ahead <= quota) continue
            report(
              `${heldKey.node} is ${ahead} of ${key.name} ahead of ${other.node}, more than ${quota}`,
            )
          }
        }
      },
    }
  },
}

function recentPenalties(actor: ReferenceActor | undefined, { nowMs }: HeldKey): number {
  const sinceMs = nowMs - UNKNOWN_MS
  if (actor === undefined) return 0
  return [...actor.penalties]
    .filter((at) => (actor.timesMs[at] as number) >= sinceMs)
    .reduce((tokens, at) => tokens + (actor.costs[at] as number), 0)
}

function isSyncedWithPeers(
  status: { readonly type: string; readonly members: number } | undefined,
) {
  return status?.type === 'synced' && status.members > 1
}

/** Tokens of `own` that `other` does not hold, in slices that both nodes keep. */
function tokensAhead(heldKey: HeldKey, own: HeldCounts, other: HeldKey): number {
  const known = countsOfActor(other.counts, own)
  const oldest = Math.max(heldKey.oldestSlice, other.oldestSlice)
  return own.tokens.reduce((ahead, tokens, index) => {
    const slice = heldKey.oldestSlice + index
    if (slice < oldest) return ahead
    return ahead + Math.max(0, tokens - (known?.tokens[slice - other.oldestSlice] ?? 0))
  }, 0)
}
