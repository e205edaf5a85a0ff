import { adjust } from './adjustments/adjustment.ts'
import { currentDecision, decide, type PartitionLimit, UNPARTITIONED } from './admission.ts'
import { rememberedMs } from './changes/source-limit.ts'
import type { TableRow } from './changes/use-elsewhere.ts'
import type { Decision } from './decision.ts'
import type { KeyHash } from './key-hash.ts'
import { returnExcessFirst } from './level/refund.ts'
import { decideFromNowOn } from './level/take-over.ts'
import { createLimit, type Limit, limitOf } from './limit.ts'
import type { Rule } from './policy.ts'
import type { KeyStore } from './store/key-store.ts'
import { NO_ROW } from './store/key-table.ts'

/**
 * How a node may decide in local mode, where every one of N nodes decides
 * (`cluster/local-mode/local-mode-sync.ts`).
 *
 * - `synced`: a check is allowed if the limit has room by all counts at this node, and if this
 *   node's unacknowledged admissions of the key stay within the quota q. A node therefore knows all
 *   tokens in use except for (N-1)·q:
 *
 *       X*(t) ≤ level + (N-1)·q ≤ B + (N-1)·q        whatever the network does, however late it is
 *
 * - `isolated`: a token raises the level by N, so a node admits at most 1/N of what it believes to
 *   be available, and then R/N. When the first node became isolated, all levels were at most
 *   (N-1)·q below X*, because no node is synced any more. With min(level, B) summed over the nodes,
 *
 *       X*(t) ≤ Σ min(level, B)/N + (N-1)·q ≤ B + (N-1)·q
 *
 *   because an admission of c raises both sides by c, draining lowers the right side by at most R,
 *   and received counts raise it.
 * - `pending`: nothing is allowed.
 */
export interface LocalModePeers {
  readonly type: 'synced' | 'isolated' | 'pending'
  readonly members: number
}

/**
 * The quota q: tokens that one of this many members may admit before the others know it. With a
 * quota of 0 no node could admit anything, so an owner decides instead.
 */
export function localModeQuota(burst: number, members: number): number {
  return Math.floor(burst / members)
}

/**
 * Only limits that drain have a known bound for the sum of all nodes. With windows, the nodes would
 * have to agree when a window ends.
 */
export function supportsLocalMode({ drainPerMs, isShaping }: Limit): boolean {
  return drainPerMs > 0 && !isShaping
}

/**
 * Up to B + (N-1)·q tokens may be in use, and under constant demand they stay in use. A fold that
 * assumed only B at its horizon would forget the excess, and the same excess would be admitted
 * again.
 */
function withExtendedHorizon(limit: Limit): Limit {
  return limitOf({ ...limit, horizonUnits: 2 * limit.capacityUnits })
}

/**
 * The limits of a rule, for its own key table. `sinceMs`: other limits may have applied before this
 * time.
 */
export function limitsOfRule(
  { limits: policies, local }: Rule,
  gossipIntervalMs: number,
  sinceMs: number,
): readonly Limit[] {
  const limits = policies.map((policy) => {
    return limitOf({ ...createLimit(policy, gossipIntervalMs), sinceMs })
  })
  const isLocalMode = local === true && limits.every(supportsLocalMode)
  return isLocalMode ? limits.map(withExtendedHorizon) : limits
}

/** Retry delay when the quota is used up. */
const QUOTA_RETRY_MS = 50
/** Retry delay while the node is pending. */
const PENDING_RETRY_MS = 250

/** `burst` is the smallest burst of the rule's limits. The caller must sync the admissions. */
export function decideInLocalMode(
  store: KeyStore,
  key: KeyHash,
  cost: number,
  burst: number,
  { type, members }: LocalModePeers,
  nowMs: number,
): Decision {
  const quota = localModeQuota(burst, members)
  if (type === 'isolated') return decide(store, key, cost, isolatedShare(members), nowMs)
  if (members === 1) return decide(store, key, cost, UNPARTITIONED, nowMs)
  const row = store.table.find(key.hi, key.lo)
  const unacknowledged = row === NO_ROW ? 0 : store.acknowledgements.tokens(row)
  const remaining = type === 'pending' ? 0 : Math.max(0, quota - unacknowledged)
  // While pending, keep the extra charge of a partition share. It is removed when all nodes are
  // synced again.
  const partitionLimit = type === 'pending' ? FULL_LIMIT : UNPARTITIONED
  if (cost <= remaining) {
    const decision = decide(store, key, cost, partitionLimit, nowMs)
    return capRemaining(decision.type === 'allowed' ? remaining - cost : remaining, decision)
  }
  const current = decide(store, key, 0, partitionLimit, nowMs)
  if (current.remaining < cost)
    return capRemaining(remaining, decide(store, key, cost, partitionLimit, nowMs))
  return {
    type: 'refused',
    reason: 'partition_share',
    limit: current.limit,
    remaining,
    resetMs: current.resetMs,
    retryAfterMs: type === 'pending' ? PENDING_RETRY_MS : QUOTA_RETRY_MS,
  }
}

/**
 * A bucket has no room for what former limits have admitted above its burst, but the counts keep it.
 * The other nodes learn of a refund from the counts, so there it returns this excess first. The same
 * applies here: after 72 tokens were used and the burst was lowered to 60, a refund of 20 leaves 8.
 */
export function refundInLocalMode(
  store: KeyStore,
  others: readonly TableRow[],
  key: KeyHash,
  cost: number,
  nowMs: number,
): Decision {
  const row = store.table.find(key.hi, key.lo)
  if (row !== NO_ROW) decideFromNowOn(store, row, nowMs)
  const changedMs = row === NO_ROW ? 0 : store.overfilledKeys.changedMs(row)
  if (changedMs === 0) return adjust(store, others, 'refund', key, cost, nowMs)
  const before = [...store.levels(row, nowMs)]
  adjust(store, others, 'refund', key, cost, nowMs)
  for (const [index, limit] of store.limits.entries()) {
    if (nowMs > changedMs + rememberedMs(limit)) continue
    returnExcessFirst({ store, row, index }, before[index] as number, nowMs)
  }
  return currentDecision(store, row, nowMs)
}

function isolatedShare(members: number): PartitionLimit {
  return { type: 'share', share: { reached: 1, members }, isExclusive: true }
}

const FULL_LIMIT = { type: 'full' } as const

/** The answer must not promise more than this node would admit at once. */
function capRemaining(remaining: number, decision: Decision): Decision {
  return decision.remaining <= remaining ? decision : { ...decision, remaining }
}
