import { GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'
import { readableBy } from '../core/limiter/adjustments/permits.ts'
import { createLimit, type Limit } from '../core/limiter/limit.ts'
import { forgetTooSoon } from '../core/limiter/tables/key-limits.ts'
import { hasSlowLimit } from '../core/limiter/tables/persisted-rules.ts'
import { countedLimits } from './book/rule-counters.ts'
import {
  BLOCKED,
  isTiered,
  type LimitSet,
  type RuleDefinition,
  type RulesDefinition,
} from './definition.ts'
import { renderLimit } from './render-limit.ts'

/** Describes what a change of the rules does to the counts of slow limits, in one line per effect. */
export function countEffects(before: RulesDefinition, after: RulesDefinition): string[] {
  const names = new Set(before.rules.map(({ name }) => name))
  const added = after.rules.filter(({ name }) => !names.has(name))
  const ofFormer = before.rules.flatMap((rule) => {
    const next = after.rules.find(({ name }) => name === rule.name)
    const former = limitsOf(rule, before)
    if (next === undefined) return hasQuota(former) ? line(rule, KEPT) : []
    if (rule.key?.text !== next.key?.text && hasQuota(former))
      return line(rule, 'a client whose key changes starts unused')
    return changeEffects(former, limitsOf(next, after)).map((effect) => line(rule, effect))
  })
  const ofAdded = added.filter((rule) => hasQuota(limitsOf(rule, after)))
  return [...ofFormer, ...ofAdded.map((rule) => line(rule, UNUSED))]
}

const KEPT = 'kept until their periods end; they apply again if a rule with this name returns'
const UNUSED =
  'all keys start unused, unless a rule had this name before; a renamed rule does not take its counts along'

function line({ name }: RuleDefinition, effect: string): string {
  return `counts of rule ${name}: ${effect}`
}

/** The limits of a rule, by the keys that have them: `ALL_KEYS`, a tier, or an override. */
type LimitsByKeys = ReadonlyMap<string, readonly Limit[]>
const ALL_KEYS = ''

function limitsOf(rule: RuleDefinition, { tiers, overrides }: RulesDefinition): LimitsByKeys {
  const { limits, name } = rule
  const sets = new Map<string, LimitSet>()
  if (isTiered(limits)) {
    for (const tier of tiers) sets.set(`tier ${tier.name}`, tier.limits)
    sets.set(ALL_KEYS, sets.get(`tier ${limits.fallback}`) ?? BLOCKED)
  } else sets.set(ALL_KEYS, limits)
  for (const one of overrides) if (one.rule === name) sets.set(`key ${one.key}`, one.limits)
  const create = (set: LimitSet) =>
    typeof set === 'string' ? [] : set.map((policy) => createLimit(policy, GOSSIP_INTERVAL_MS))
  return new Map([...sets].map(([keys, set]) => [keys, create(countedLimits(rule, set))]))
}

function hasQuota(byKeys: LimitsByKeys): boolean {
  return [...byKeys.values()].some((limits) => hasSlowLimit({ limits }))
}

function changeEffects(before: LimitsByKeys, after: LimitsByKeys): string[] {
  const effects = [...new Set([...before.keys(), ...after.keys()])].flatMap((keys) => {
    const [former = [], next = []] = [before, after].map(
      (one) => one.get(keys) ?? one.get(ALL_KEYS),
    )
    const known = former.map(({ policy }) => renderLimit(policy))
    return next
      .filter(
        (limit) => hasSlowLimit({ limits: [limit] }) && !known.includes(renderLimit(limit.policy)),
      )
      .map((limit) => `${renderLimit(limit.policy)} ${effectOn(limit, former)}`)
  })
  return [...new Set(effects)]
}

function effectOn(limit: Limit, former: readonly Limit[]): string {
  if (readableBy(limit, former).length === 0)
    return 'starts at 0, unless the nodes still have counts of an earlier limit with this period'
  if (forgetTooSoon(former, limit))
    return 'counts only the recent use that the former limits remember'
  return limit.calendar === undefined
    ? 'counts what was used before'
    : 'counts what was used in its running period'
}
