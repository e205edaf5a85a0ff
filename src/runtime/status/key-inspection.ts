import { limitFraction, partitionLimit } from '../../../cluster/partition/partition-policy.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { SUMMARY_NAME, scopeOf } from '../../../crdt/summary.ts'
import { inspectKey } from '../../core/limiter/inspect-key.ts'
import { hashHex } from '../../core/limiter/key-hash.ts'
import { DEFAULT_ON_PARTITION, type Rule } from '../../core/limiter/policy.ts'
import { ruleOfLimitsName } from '../../core/limiter/tables/limits-name.ts'
import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import type { Node } from '../../core/node/node.ts'
import { ruleNameOf } from '../../rules/book/counter-name.ts'
import type { Matched } from '../../rules/book/find-limits.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { KeyGroup } from '../../rules/book/run-time-limits.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import { renderLimit } from '../../rules/render-limit.ts'
import type { KeyInspection, RolloutOfKey } from '../node-api.ts'

/** The fields of a match that identify its counts. */
type InspectedKey = Omit<Matched, 'rule'> & {
  readonly rule: Pick<Matched['rule'], 'name'> & Partial<Pick<Matched['rule'], 'mode'>>
}

/** The counts of one key of a rule at this node, for operators. Undefined without such a rule. */
export function inspectKeyOfRule(
  node: Node,
  book: RuleBook,
  { rule, key, descriptor, tier, limits }: DescribedKey,
  nowMs: number,
): KeyInspection | undefined {
  const read = book.readLimits(rule, limits)
  const valid = typeof read === 'object' && 'code' in read ? undefined : read
  const matched = book.named(rule, key, descriptor, nowMs, valid, { tier })
  if (matched !== undefined) return createKeyInspection(node, book, matched, nowMs)
  if (node.limiter.rule(rule) === undefined) return undefined
  const counted = { rule: { name: ruleNameOf(rule) }, key, counter: rule }
  return createKeyInspection(node, book, counted, nowMs)
}

export interface DescribedKey {
  readonly rule: string
  readonly key: string
  readonly descriptor: (name: string) => string | undefined
  /** Default: the tier that the descriptors select. */
  readonly tier?: string | undefined
  /** As in a check. */
  readonly limits?: LimitsInput | undefined
}

function createKeyInspection(
  node: Node,
  book: RuleBook,
  matched: InspectedKey,
  nowMs: number,
): KeyInspection {
  const { limiter, replica } = node
  const { rule, key, counter, limits: individualLimits, tier, override, group } = matched
  const expiresMs = override?.expiresMs
  const identity = {
    rule: rule.name,
    key,
    ...(tier !== undefined && { tier }),
    ...(override !== undefined && { override: override.key }),
    ...(expiresMs !== undefined && { expires: new Date(expiresMs).toISOString() }),
    ...(matched.isBlocked && { blocked: true as const }),
    ...(rule.mode === 'shadow' && { shadow: true as const }),
    ...(group !== undefined && { rollout: rolloutOfKey(group) }),
  }
  const state =
    counter !== undefined && individualLimits !== undefined
      ? limiter.ruleWithLimits(counter, individualLimits)
      : limiter.rule(counter ?? '')
  if (state === undefined) return { ...identity, hash: '', owners: [], limits: [] }
  const regionCounter = book.regionCounters.get(ruleOfLimitsName(counter ?? ''))
  const ofRegion = regionCounter === undefined ? undefined : limiter.rule(regionCounter)
  const { owners, limits } = inspectCounter(node, state, key, nowMs)
  return {
    ...identity,
    hash: hashHex(state.hash(key)),
    owners,
    partition: partitionInspection(state.rule, replica, nowMs),
    limits,
    ...(state.isPerRegion && { perRegion: true }),
    ...(ofRegion !== undefined && { inRegion: inspectCounter(node, ofRegion, key, nowMs) }),
  }
}

function inspectCounter(
  { limiter, replica }: Node,
  state: RuleState,
  key: string,
  nowMs: number,
): Pick<KeyInspection, 'owners' | 'limits'> {
  const hash = state.hash(key)
  const { placement } = state.isPerRegion ? replica.regions : replica.membership
  const nameOf = (id: NodeId) => replica.membership.record(id)?.name ?? id
  const owners = placement.preferenceList(hash.hi, placement.members.length).map(nameOf)
  const limits = inspectKey(state, limiter.actors, hash, nowMs).map((view) => ({
    limit: renderLimit(view.limit.policy),
    sliceMs: view.sliceMs,
    level: view.level,
    acting: view.acting,
    counts: view.counts.map(({ slice, actor, tokens, isReturned }) => ({
      slice,
      node: scopeOf(actor).isSummary ? SUMMARY_NAME : nameOf(actor.node),
      incarnation: actor.incarnation,
      tokens,
      ...(isReturned && { returned: true }),
    })),
  }))
  return { owners, limits }
}

export function rolloutOfKey({ rollout, isCanary }: KeyGroup): RolloutOfKey {
  return { id: rollout, canary: isCanary }
}

function partitionInspection(
  { onPartition = DEFAULT_ON_PARTITION }: Rule,
  { reachability, membership }: Node['replica'],
  nowMs: number,
): NonNullable<KeyInspection['partition']> {
  const reachable = reachability.reachableFor(membership.self.id, nowMs)
  const weight = limitFraction(partitionLimit(onPartition, reachable), true)
  return { policy: onPartition, weight }
}
