import { RULE_LIMITS_MAX } from '../../../cluster/resource-limits.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { COUNT_MAX } from '../../../crdt/sliced-counter.ts'
import {
  lastUseMs,
  type TableRow,
  usedElsewhere,
} from '../../core/limiter/changes/use-elsewhere.ts'
import type { CheckRequest } from '../../core/limiter/check.ts'
import type { KeyHash } from '../../core/limiter/key-hash.ts'
import type { Limit } from '../../core/limiter/limit.ts'
import type { LimitPolicy } from '../../core/limiter/policy.ts'
import { DIRTY, NO_ROW } from '../../core/limiter/store/key-table.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import type { Node } from '../../core/node/node.ts'
import { canHaveOtherLimits } from '../../rules/counter-name.ts'

/** A key in a counter. */
export interface KeyInCounter {
  readonly counter: RuleState
  readonly hash: KeyHash
}

/** The counter that counts a key from now on, and its limits there if they are its own. */
export type Target = Pick<CheckRequest, 'rule' | 'key' | 'limits'>

/** Whether this node knows of any use. */
export function hasCounts(key: KeyInCounter): boolean {
  return rowsOf(key).length > 0
}

/** Unlike `hasCounts`, it is false after all tokens were returned. */
export function hasUse(key: KeyInCounter, nowMs: number): boolean {
  return rowsOf(key).some((row) => {
    return row.store.limits.some((limit) => usedElsewhere(limit, [row], nowMs).tokens.some(Boolean))
  })
}

/** Whether the `sources` have more use than all `others`, by the limits of `target`. */
export function lacksUse(
  node: Node,
  target: Target,
  others: readonly KeyInCounter[],
  sources: readonly KeyInCounter[],
  nowMs: number,
): boolean {
  return measuredLimits(node, target, sources).some((limit) => {
    const measure = measureOf(limit)
    const used = Math.min(measure.burst, mostUsed(node, sources, measure, nowMs))
    return used > mostUsed(node, others, measure, nowMs)
  })
}

export function rowsOf({ counter, hash: { hi, lo } }: KeyInCounter): TableRow[] {
  return counter.store.ruleTables.flatMap((store) => {
    const row = store.table.find(hi, lo)
    return row === NO_ROW ? [] : [{ store: store.ofKey(row), row }]
  })
}

/** Sends the unsent counts of the key without waiting for the next gossip. */
export function flushCounts(key: KeyInCounter): void {
  for (const { store, row } of rowsOf(key))
    if (store.table.hasFlag(row, DIRTY)) store.markDirty(row)
}

/**
 * Raises the use of a key in `target` to the most that it has used in one of the `sources`.
 * It takes nothing from the sources, so nodes with the former rules stay exact.
 *
 * It drains the key under limits whose bursts are that use. Every limit of a counter reads what the
 * others have counted. So the owner adds only what is missing, however many nodes ask it to, and also
 * if it runs release 0.3.0. `rest`: tokens that penalties add afterwards.
 */
export function raiseUse(
  node: Node,
  target: Target,
  sources: readonly KeyInCounter[],
  nowMs: number,
  rest = 0,
): void {
  const { rule, key } = target
  const present = findKey(node, rule, key)
  if (present === undefined || !canHaveOtherLimits(rule)) return
  const uses = measuredLimits(node, target, sources).map((limit) => {
    const measure = measureOf(limit)
    const counted = mostUsed(node, [present], measure, nowMs)
    const used = useToCarry(node, sources, limit, nowMs, { rest, counted })
    const excess = used > measure.burst ? recentUse(node, [present], limit, nowMs) : 0
    if (used > Math.max(counted, excess)) return { limit, used, isMissing: true }
    // Under a burst with room for its debt, the token that the key holds meanwhile would pay that debt.
    const fitting = Math.min(used, measure.burst)
    const isMissing = used > 0 && mayHaveLowerLevel(node, present, sources, limit, nowMs)
    return { limit, used: counted > measure.burst ? fitting : used, isMissing }
  })
  if (!uses.some(({ isMissing }) => isMissing)) return
  // An unused key is never drained. So it holds one more token meanwhile.
  const limits = uses.map(({ limit, used }) =>
    withBurst(limit, Math.min(largestCount(limit), used + 1)),
  )
  const refusedCost = Math.max(...limits.map(({ burst }) => burst))
  // In local mode, each node that is asked would add the same use.
  const request = { rule, key, limits, needsOwner: true }
  node.adjust('penalise', { ...request, cost: 1 }, nowMs)
  node.adjust('drain', { ...request, cost: refusedCost }, nowMs)
  node.adjust('undo', { ...request, cost: 1, ageMs: 0 }, nowMs)
}

/**
 * The tokens in use, without the `rest` that a penalty adds, and without debts beyond the level that
 * the target has `counted`. It includes those for which the limit has no room, because it may be
 * raised later: of 100 used tokens, all move to a burst of 90.
 */
function useToCarry(
  node: Node,
  keys: readonly KeyInCounter[],
  limit: LimitPolicy,
  nowMs: number,
  { rest, counted }: { readonly rest: number; readonly counted: number },
): number {
  const measure = measureOf(limit)
  const level = mostUsed(node, keys, measure, nowMs)
  const fitting = Math.min(measure.burst, Math.max(0, level - rest))
  if (!isBucket(limit) || level < limit.burst) return fitting
  const recent = recentUse(node, keys, limit, nowMs)
  return Math.max(fitting, recent - Math.max(rest, level - Math.max(limit.burst, counted)))
}

/** All tokens in the present slice of a bucket. The largest one refills so fast that it has only these. */
function recentUse(
  node: Node,
  keys: readonly KeyInCounter[],
  limit: LimitPolicy,
  nowMs: number,
): number {
  const largest = withBurst(limit, largestCount(limit))
  return Math.min(largest.burst, mostUsed(node, keys, largest, nowMs))
}

/**
 * Whether the key may lack use in `present` although its counts there have enough. The bucket of its
 * owner can be lower than the counts: it knows exact times, and a refund counts from its burst. The
 * counts are sufficient only if the key was used there after its last use in the `sources`.
 */
function mayHaveLowerLevel(
  node: Node,
  present: KeyInCounter,
  sources: readonly KeyInCounter[],
  limit: LimitPolicy,
  nowMs: number,
): boolean {
  // In local mode, a refund at this node could overtake the request to the owner, and be undone by it.
  if (present.counter.isLocalMode) return false
  const state = isBucket(limit) ? stateWith(node, present, limit) : undefined
  if (state === undefined || knowsLevel(node, present, state)) return false
  return lastUseOf(sources, nowMs) > lastUseOf([present], nowMs)
}

export function lastUseOf(keys: readonly KeyInCounter[], nowMs: number): number {
  return Math.max(0, ...keys.flatMap(rowsOf).map(({ store, row }) => lastUseMs(store, row, nowMs)))
}

/** The limits of the target, and a longer one of the sources: if that returns, it needs all use. */
function measuredLimits(
  node: Node,
  target: Target,
  sources: readonly KeyInCounter[],
): readonly LimitPolicy[] {
  const own = limitsOf(node, target).filter(countsTokens)
  if (own.length === 0) return own
  const [longer] = sources
    .flatMap(({ counter }) => counter.rule.limits.filter(countsTokens))
    .filter((limit) => own.every((one) => spanMs(one) < spanMs(limit)))
    .sort((a, b) => spanMs(b) - spanMs(a))
  return [...own, ...(longer ? [longer] : [])].slice(0, RULE_LIMITS_MAX)
}

export function limitsOf({ limiter }: Node, { rule, limits }: Target): readonly LimitPolicy[] {
  return limits ?? limiter.rule(rule)?.rule.limits ?? []
}

/** A window also keeps the use above its count. */
function measureOf(limit: LimitPolicy): LimitPolicy {
  return isBucket(limit) ? limit : withBurst(limit, largestCount(limit))
}

/**
 * The penalty for what `raiseUse` leaves out: the largest debt of a bucket, or all use if the name of
 * the counter is too long for other limits. Every limit counts the penalty. So it is at most what the
 * slowest limit lacks, and `raiseUse` adds as much less.
 */
export function findRest(
  node: Node,
  target: Target,
  sources: readonly KeyInCounter[],
  nowMs: number,
): number {
  const present = findKey(node, target.rule, target.key)
  const limits = limitsOf(node, target).filter(countsTokens)
  const [slowest] = limits.toSorted((a, b) => tokenMs(b) - tokenMs(a))
  if (present === undefined || slowest === undefined) return 0
  const lacking = (limit: LimitPolicy, counted = 0, usedMax = Number.POSITIVE_INFINITY) => {
    const used = Math.min(usedMax, mostUsed(node, sources, limit, nowMs))
    return Math.max(0, used - Math.max(counted, mostUsed(node, [present], limit, nowMs)))
  }
  if (!canHaveOtherLimits(target.rule))
    return Math.max(...limits.map((limit) => lacking(limit, 0, present.counter.costMax)))
  const debt = Math.max(0, ...limits.filter(isBucket).map((limit) => lacking(limit, limit.burst)))
  if (debt === 0) return 0
  const allUse = (keys: readonly KeyInCounter[]) => {
    const excess = isBucket(slowest) ? recentUse(node, keys, slowest, nowMs) : 0
    return Math.max(excess, mostUsed(node, keys, measureOf(slowest), nowMs))
  }
  return Math.max(0, Math.min(debt, allUse(sources) - allUse([present])))
}

/** Like `raiseUse`, with the rest. Only one node may add it, because penalties add up. */
export function carryUse(
  node: Node,
  target: Target,
  sources: readonly KeyInCounter[],
  addsRest: boolean,
  nowMs: number,
): void {
  const cost = findRest(node, target, sources, nowMs)
  raiseUse(node, target, sources, nowMs, cost)
  if (addsRest && cost > 0) node.adjust('penalise', { ...target, cost, needsOwner: true }, nowMs)
}

export function ownerOf({ replica }: Node, { counter, hash }: KeyInCounter): NodeId | undefined {
  const { placement } = counter.isPerRegion ? replica.regions : replica.membership
  return placement.owner(hash.hi)
}

/**
 * Whether the owner of the key may lack the counter. Each node that asks it would then add the use
 * itself, and the owner would add it once more later.
 */
export function hasOwnerWithOtherRules(node: Node, { rule, key }: Target): boolean {
  const present = findKey(node, rule, key)
  const owner = present && ownerOf(node, present)
  const { membership, peerMetadata } = node.replica
  return owner !== undefined && owner !== membership.self.id && peerMetadata.hasOtherRules(owner)
}

export function findKey(node: Node, counter: string, key: string): KeyInCounter | undefined {
  const state = node.limiter.rule(counter)
  return state && { counter: state, hash: state.hash(key) }
}

/** The tokens that would be in use under this limit, in the counter with the most. */
function mostUsed(
  node: Node,
  keys: readonly KeyInCounter[],
  limit: LimitPolicy,
  nowMs: number,
): number {
  const levels = keys.filter(hasCounts).flatMap((key) => {
    const { counter, hash } = key
    const state = stateWith(node, key, limit)
    if (state === undefined) return Math.min(limit.burst, Math.max(...counter.useOf(hash, nowMs)))
    if (knowsLevel(node, key, state)) return state.useOf(hash, nowMs)
    const meter = state.store.limits[0] as Limit
    const used = usedElsewhere(meter, rowsOf(key), nowMs)
    const level = Math.ceil(state.store.replicatedLevel(NO_ROW, 0, nowMs, used) / meter.tokenUnits)
    // The counts of local mode keep up to two bursts, but only a debt is above the burst.
    const owed = used.owed?.reduce((sum, tokens) => sum + tokens, 0) ?? 0
    return state.isLocalMode ? Math.min(level, limit.burst + owed) : level
  })
  return Math.max(0, ...levels)
}

/** The counter of the key with only this limit, if it can have other limits. */
function stateWith(node: Node, key: KeyInCounter, limit: LimitPolicy): RuleState | undefined {
  const { name } = key.counter.rule
  return canHaveOtherLimits(name) ? node.limiter.ruleWithLimits(name, [limit]) : undefined
}

/** Whether this node has the exact level. A former fallback may still have the extra charge of a split. */
function knowsLevel(node: Node, key: KeyInCounter, state: RuleState): boolean {
  const decides = key.counter.isLocalMode || ownerOf(node, key) === node.replica.membership.self.id
  return decides && state.isDeciding(key.hash)
}

/** Levels must stay exact: see "Bounds" in docs/reference/rules.md. */
function largestCount(limit: LimitPolicy): number {
  const exact = Math.floor(Number.MAX_SAFE_INTEGER / Math.ceil(spanMs(limit)))
  return Math.max(limit.burst, Math.min(COUNT_MAX, exact))
}

/** A limit with the same slices, which is full with this many tokens. */
function withBurst(limit: LimitPolicy, burst: number): LimitPolicy {
  return { ...limit, burst, rate: { count: burst, periodMs: Math.ceil(spanMs(limit)) } }
}

/** False if the target has only permits. No use moves there. */
export function takesUse(node: Node, target: Target): boolean {
  return limitsOf(node, target).some(countsTokens)
}

/** Permits are returned to the counter that has given them. */
export function countsTokens({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type !== 'concurrency'
}

function isBucket({ algorithm }: LimitPolicy): boolean {
  return algorithm?.type.endsWith('bucket') ?? true
}

/** How long an admission affects the limit. */
export function spanMs({ rate, burst }: LimitPolicy): number {
  return (burst / rate.count) * rate.periodMs
}

function tokenMs({ rate }: LimitPolicy): number {
  return rate.periodMs / rate.count
}
