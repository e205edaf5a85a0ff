import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import type { Node } from '../../core/node/node.ts'
import {
  isTierCounter,
  overrideCounterName,
  regionCounterName,
  ruleNameOf,
} from '../../rules/counter-name.ts'
import { countsTiersApart, type RuleDefinition } from '../../rules/definition.ts'
import { isPattern } from '../../rules/override-table.ts'
import type { RuleBook } from '../../rules/rule-book.ts'
import { countersOf } from './idle-counters.ts'

/**
 * For each counter in use, the other counters of its rule that may have counted a key before. Most rules
 * have none. `withOtherRegions`: the rules whose limits per region have come or gone while the node runs.
 */
export function findFormerCounters(
  node: Node,
  book: RuleBook,
  withOtherRegions: ReadonlySet<string>,
): Map<string, readonly RuleState[]> {
  const { limiter, replica } = node
  const hasRegions = replica.membership.linkedPeers().some((id) => replica.regions.isRemote(id))
  const byRule = new Map(book.definitions.map(({ name }) => [name, [] as RuleState[]]))
  for (const counter of countersOf(limiter))
    byRule.get(ruleNameOf(counter.rule.name))?.push(counter)
  const formers = new Map<string, readonly RuleState[]>()
  for (const rule of book.definitions) {
    const counters = byRule.get(rule.name) ?? []
    const lasting = lastingOverrides(book, rule)
    const hasChanged = withOtherRegions.has(rule.name)
    // The counter of a rule keeps its name when it begins or ends to count per region.
    const mayHaveChanged =
      hasChanged || replica.regions.own !== undefined || counters.some((one) => one.isPerRegion)
    const otherReach = (mayHaveChanged && limiter.tablesOf(rule.name)?.withOtherReach()) || []
    for (const target of counters.filter((one) => !one.rule.isIdle)) {
      const sources = counters
        .filter((one) => one !== target && !lasting.has(one.rule.name))
        .filter((one) => mayPrecede(one, target, rule, hasChanged))
        .concat(otherReach)
        // The counts for all regions do not say in which region a token was used.
        .filter((one) => one.isPerRegion || !target.isPerRegion || !hasRegions)
      if (sources.length > 0) formers.set(target.rule.name, sources)
    }
  }
  return formers
}

/** False if both counters count a key side by side. */
function mayPrecede(
  source: RuleState,
  target: RuleState,
  rule: RuleDefinition,
  hasOtherRegions: boolean,
): boolean {
  const [from, to] = [source.rule.name, target.rule.name]
  if (isTierCounter(from) && isTierCounter(to)) return false
  if (source.rule.isIdle) return true
  if (from === regionCounterName(rule.name)) return false
  if (to === regionCounterName(rule.name)) return hasOtherRegions
  // Checks that contain their limits count beside those of the tiers.
  return !(isTierCounter(to) && countsTiersApart(rule) && rule.limitsFromRequest !== undefined)
}

/** In local mode, the counters of overrides that have a single key, which cannot leave them. */
function lastingOverrides({ definition }: RuleBook, { name, local }: RuleDefinition): Set<string> {
  const lasting = (local ? definition.overrides : []).filter(({ rule, key, expiresMs }) => {
    return rule === name && expiresMs === undefined && !isPattern(key)
  })
  return new Set(lasting.map(({ key }) => overrideCounterName(name, key)))
}
