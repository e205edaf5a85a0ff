import type { RequestedBuckets } from '../../../crdt/counts.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { PartitionLimit } from '../../../src/core/limiter/admission.ts'
import type { Adjustment } from '../../../src/core/limiter/check.ts'
import type { Decision } from '../../../src/core/limiter/decision.ts'
import { inspectKey } from '../../../src/core/limiter/inspect-key.ts'
import type { Limit } from '../../../src/core/limiter/limit.ts'
import type { LimiterOptions } from '../../../src/core/limiter/limiter.ts'
import { Limiter } from '../../../src/core/limiter/limiter.ts'
import type { Rule } from '../../../src/core/limiter/policy.ts'
import type { RuleState } from '../../../src/core/limiter/tables/rule-state.ts'

/** A moment in the present, at the start of a slice of every width that tests use. */
export const NOW_MS = 1_700_000_000_000

/** The production limiter of one node, with roomy maxima unless told otherwise. */
export function limiterOf(
  rules: readonly Rule[],
  node = 'n1',
  options: Partial<LimiterOptions> & { readonly incarnation?: number } = {},
): Limiter {
  const { incarnation = 1, ...others } = options
  const self = { node: node as NodeId, incarnation }
  return new Limiter(rules, self, {
    hashKey: { hi: 1, lo: 2 },
    keysMax: 256,
    gossipIntervalMs: 500,
    earlyFlushBurstShare: 0.1,
    aheadMsMax: 1_000,
    numbersMax: 1_000,
    actorsMax: 16,
    rulesMax: 16,
    levelNumbersMax: 4_000,
    ...others,
  })
}

/** The limiters of `n1` and `n2`, with the same rule. */
export function twoLimiters(rule: Rule): [Limiter, Limiter] {
  return [limiterOf([rule], 'n1'), limiterOf([rule], 'n2')]
}

export function stateOf(limiter: Limiter, rule = 'rule'): RuleState {
  const state = limiter.rule(rule)
  if (state === undefined) throw new Error(`no rule ${rule}`)
  return state
}

/** The first limit of the rule `rule`. */
export function limitOf(limiter: Limiter): Limit {
  return stateOf(limiter).store.limits[0] as Limit
}

/** The row of a key in the table of the rule `rule`. */
export function rowOf(limiter: Limiter, key = 'key'): number {
  const state = stateOf(limiter)
  const { hi, lo } = state.hash(key)
  return state.store.table.find(hi, lo)
}

/** Checks a key under the rule `rule`. */
export function check(limiter: Limiter, cost = 1, atMs = NOW_MS, key = 'key'): Decision {
  const state = stateOf(limiter)
  return state.decide(state.hash(key), cost, atMs)
}

/** Adjusts the key that `check` uses. */
export function adjust(limiter: Limiter, action: Adjustment, cost: number, atMs = NOW_MS) {
  const state = stateOf(limiter)
  return state.adjust(action, state.hash('key'), cost, atMs)
}

/** Takes single tokens of the key that `check` uses until one is refused. Returns their number. */
export function takeAll(limiter: Limiter, share?: PartitionLimit): number {
  const state = stateOf(limiter)
  let taken = 0
  while (state.decide(state.hash('key'), 1, NOW_MS, share).type === 'allowed') taken += 1
  return taken
}

/** Sends all counts of a limiter that are not older than its last delta. */
export function sendCounts(from: Limiter, to: Limiter, atMs = NOW_MS): void {
  for (const counts of from.deltas.take(0, atMs)) {
    const result = to.merge(counts, from.actors.self.node, atMs)
    if (result.violations + result.foreign > 0) throw new Error(JSON.stringify(result))
  }
}

/** Sends the counts of the buckets that `to` lacks. */
export function sendRepair(
  from: Limiter,
  to: Limiter,
  missing: readonly RequestedBuckets[],
  atMs = NOW_MS,
): void {
  const { counts } = from.nextRepairBatch(missing, from.startRepair(missing), 1_000, atMs)
  for (const message of counts) to.merge(message, undefined, atMs)
}

/** Everything live that a limiter holds of these keys, as comparable text. */
export function liveCounts(
  limiter: Limiter,
  keys: readonly string[],
  nowMs: number,
  rule = 'rule',
): string[] {
  const state = stateOf(limiter, rule)
  return keys.flatMap((key) =>
    inspectKey(state, limiter.actors, state.hash(key), nowMs).flatMap((view, limit) =>
      view.counts.map(
        ({ slice, actor, tokens }) =>
          `${key} ${limit} ${slice} ${actor.node}#${actor.incarnation} ${tokens}`,
      ),
    ),
  )
}
