import { limitsName } from '../../core/limiter/tables/limits-name.ts'
import type { Matched } from '../../rules/book/find-limits.ts'
import type { RuleBook, Unmatched } from '../../rules/book/rule-book.ts'
import type { Change } from '../../rules/book/run-time-limits.ts'
import type { Mode, OverrideDefinition } from '../../rules/definition.ts'
import type { AnswerReason, LimitsInput, RuleAnswer } from '../../rules/evaluation/rule-answer.ts'
import type { LimitUsage } from '../../rules/evaluation/usage.ts'
import type { RequestFacts } from '../../rules/matching/request-facts.ts'
import type { KeyInspection, PartitionInspection, RolloutOfKey } from '../../runtime/node-api.ts'
import { rolloutOfKey } from '../../runtime/status/key-inspection.ts'
import type { Status } from '../../runtime/status/status.ts'
import { tokensByNode } from '../../runtime/status/tokens-by-node.ts'
import type { AllotmentOfKey } from '../allotments/allotment-of-key.ts'
import type { NoVerdict } from './no-verdict.ts'
import type { RefusalsOfKey } from './refusals/key-refusals.ts'
import type { RefusingLimit } from './refusing-limit.ts'

/** Explains an answer: the decision of each rule, and the counts behind it. */
export interface Explanation {
  /** All rules that were checked, in the order of the rules file. */
  readonly rules: readonly RuleExplanation[]
  /** The rules that do not match the request. Empty if the check named its rule. */
  readonly unmatched: readonly {
    readonly rule: string
    readonly why: string
    readonly detail: string
  }[]
}

export interface RuleExplanation {
  readonly rule: string
  readonly mode: Mode
  readonly allowed: boolean
  readonly reason: AnswerReason
  /** Absent if the request has no key. */
  readonly key?: string
  /** The variable that has no value. */
  readonly missing?: string
  readonly tier?: string
  /** If the check names no tier: what the key has left in each tier in which it has counts. */
  readonly tiers?: readonly TierOfKey[]
  /** If present, the numbers of the answer belong to limits that the key may not have. */
  readonly noVerdict?: NoVerdict
  /** If the check has no limits: those that the last check of the key has brought. */
  readonly lastLimits?: LimitsInput
  readonly override?: {
    readonly key: string
    readonly expires?: string
    readonly reason?: string
  }
  /** Who has set these limits at run time. Absent: they are from the rules file. */
  readonly change?: Change
  /** Present while the limits of the rule or tier change for some keys first. */
  readonly rollout?: RolloutOfKey
  /** Only for a rule with `adapt`. */
  readonly adapt?: RuleAnswer['adapt']
  /** Node names in preference order, the owner first. Empty if nothing is counted. */
  readonly owners: readonly string[]
  /** Absent if nothing is counted. */
  readonly partition?: PartitionInspection
  readonly limits: readonly LimitExplanation[]
  /** Whether each region counts by itself. Then `owners` and `limits` are those of this region. */
  readonly perRegion?: true
  /** The limits per region that apply besides `limits`, and who decides them in this region. */
  readonly inRegion?: Pick<RuleExplanation, 'owners' | 'limits'>
  /** The rest of the key's `block`. Only in the answer to a check without cost. */
  readonly blockedForMs?: number
  /** How long the key owes tokens, unless a block lasts longer. Only there, too. */
  readonly inDebtForMs?: number
  /** The limit that would refuse the next check. Only there, too. */
  readonly refusing?: RefusingLimit
  /** Only in the answer to a check without cost. */
  readonly refusals?: RefusalsOfKey
  /**
   * The allotments of the key. Only in the answer to a check without cost, and if there are any.
   */
  readonly parts?: readonly AllotmentOfKey[]
  /** See `KeyInspection`. Not part of the JSON. */
  readonly hash?: string
}

/** What a key has left in a tier in which it has counts. */
export interface TierOfKey {
  readonly tier: string
  readonly limit: number
  readonly remaining: number
  /** The key's use has no tier of its own, and will count in that of its next check. */
  readonly assumed?: true
}

export interface LimitExplanation {
  readonly limit: string
  /** Tokens in use, after this check. */
  readonly inUse: number
  /** Live counts of each node. They include drained tokens, so the sum may exceed `inUse`. */
  readonly nodes: readonly NodeUsage[]
}

export interface NodeUsage {
  readonly node: string
  readonly tokens: number
  /**
   * Milliseconds since the node's last message: the age of `tokens`. 0 for this node, null if none.
   */
  readonly heardMsAgo: number | null
}

export type ExplainableNode = Pick<Status, 'cluster' | 'inspect'> & { readonly book: RuleBook }

interface NamedKey {
  readonly key: string
}

/** `asked`: the key of a check that named its rule, those of its steps, or the facts of a request. */
export function explain(
  node: ExplainableNode,
  asked: NamedKey | { readonly all: readonly NamedKey[] } | { readonly facts: RequestFacts },
  answer: RuleAnswer,
): Explanation {
  const each = answer.each ?? (answer.reason === 'no_rule' && answer.rule === '' ? [] : [answer])
  const keyAt = (index: number) => {
    if ('all' in asked) return asked.all[index]?.key
    return 'key' in asked ? asked.key : undefined
  }
  return {
    rules: each.map((one, at) => ruleExplanation(node, one, one.matched?.key ?? keyAt(at))),
    unmatched: 'facts' in asked ? unmatchedRules(node, asked.facts) : [],
  }
}

/** Passes 0 as the time, because only overrides depend on it, and matching does not. */
function unmatchedRules({ book }: ExplainableNode, facts: RequestFacts): Explanation['unmatched'] {
  return book.resolve(facts, 0).unmatched.map(({ rule, why, detail }: Unmatched) => {
    return { rule: rule.name, why, detail }
  })
}

function ruleExplanation(
  node: ExplainableNode,
  answer: RuleAnswer,
  key: string | undefined,
): RuleExplanation {
  const { rule, allowed, reason, missing, matched } = answer
  const counter = matched === undefined ? rule : counterName(matched.everywhere ?? matched)
  const isCounted = missing === undefined && counter !== undefined && key !== undefined
  const inspection = isCounted ? node.inspect(counter, key) : undefined
  const counted = inspection === undefined || 'type' in inspection ? undefined : inspection
  const definition = node.book.definitions.find(({ name }) => name === rule)
  const change = node.book.changeOf(matched ?? { rule: { name: rule } })
  return {
    rule,
    mode: definition?.mode ?? 'enforce',
    allowed,
    reason,
    ...(missing === undefined ? key !== undefined && { key } : { missing }),
    ...(matched?.tier !== undefined && { tier: matched.tier }),
    ...(matched?.override !== undefined && { override: overrideExplanation(matched.override) }),
    ...(change !== undefined && { change }),
    ...(matched?.group !== undefined && { rollout: rolloutOfKey(matched.group) }),
    ...(answer.adapt !== undefined && { adapt: answer.adapt }),
    owners: counted?.owners ?? [],
    ...(counted?.partition !== undefined && { partition: counted.partition }),
    ...(counted === undefined ? { limits: [] } : countExplanations(node, counted, answer)),
  }
}

function countExplanations(
  node: ExplainableNode,
  { hash, limits, perRegion, inRegion }: KeyInspection,
  answer: RuleAnswer,
): Pick<RuleExplanation, 'hash' | 'limits' | 'perRegion' | 'inRegion'> {
  const { members } = node.cluster()
  const isOfRegion = answer.matched?.everywhere !== undefined
  const usage = answer.usage ?? []
  return {
    hash,
    limits: limitExplanations(limits, members, isOfRegion ? undefined : answer, usage),
    ...(perRegion && { perRegion }),
    ...(inRegion && {
      inRegion: {
        owners: inRegion.owners,
        limits: limitExplanations(
          inRegion.limits,
          members,
          isOfRegion ? answer : undefined,
          usage.slice(limits.length),
        ),
      },
    }),
  }
}

function counterName({ counter, limits }: Matched): string | undefined {
  return counter === undefined || limits === undefined ? counter : limitsName(counter, limits)
}

function overrideExplanation({ key, expiresMs, reason }: OverrideDefinition) {
  return {
    key,
    ...(expiresMs !== undefined && { expires: new Date(expiresMs).toISOString() }),
    ...(reason !== undefined && { reason }),
  }
}

/** `answer`: undefined if its `remaining` and `limitIndex` refer to other limits than these. */
function limitExplanations(
  limits: KeyInspection['limits'],
  members: ReturnType<Status['cluster']>['members'],
  answer: RuleAnswer | undefined,
  usage: readonly LimitUsage[],
): LimitExplanation[] {
  // A node that has restarted with a new identity is listed twice. The map keeps the one heard
  // last.
  const latestLast = members.toSorted(
    (a, b) => (b.heardMsAgo ?? Number.MAX_VALUE) - (a.heardMsAgo ?? Number.MAX_VALUE),
  )
  const heardMsAgoOf = new Map(latestLast.map(({ name, heardMsAgo }) => [name, heardMsAgo]))
  return limits.map(({ limit, level, counts }, index) => {
    const nodes = tokensByNode(counts).map(([node, tokens]) => {
      return { node, tokens, heardMsAgo: heardMsAgoOf.get(node) ?? null }
    })
    const inUse =
      usage[index]?.used ?? (index === answer?.limitIndex ? tokensInUse(answer, level) : level)
    return { limit, inUse, nodes }
  })
}

/**
 * For a check that has not asked for its usage. `remaining` comes from the decider and is exact.
 * But it does not show debts, is an estimate if the check was admitted at once, and in a split it
 * belongs to a share of the limit. Then `level`, this node's own value, is used.
 */
function tokensInUse(
  { limit, remaining, weight, adapt, decidedBy, consistency }: RuleAnswer,
  level: number,
): number {
  if (decidedBy === 'at_once') return level
  const burst = Math.max(1, Math.floor((limit * (adapt?.percent ?? 100)) / 100))
  // Under `on_partition: fair`, a key with a share has the weight 1 while it is admitted.
  const isWhole = weight === 1 && consistency !== 'partitioned'
  return remaining > 0 && isWhole ? Math.max(0, burst - remaining) : level
}
