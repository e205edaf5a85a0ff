import type { RuleState } from '../../core/limiter/tables/rule-state.ts'
import type { Node } from '../../core/node/node.ts'
import { isTierCounter, regionCounterName, ruleNameOf } from '../../rules/book/counter-name.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { countsTiersApart, type RuleDefinition } from '../../rules/definition.ts'
import { countersOf, type IdleCounters } from './idle-counters.ts'

/** A counter in which a key may have been counted before. */
export interface FormerCounter {
  readonly counter: RuleState
  /** Whether other nodes may have keys there if this node has none. */
  readonly isAtPeers: boolean
  /** It also counts checks that contain their limits, beside the tiers. Their use must stay there. */
  readonly isBesideTiers: boolean
  /**
   * The rule was rearranged, and this counter goes on counting beside the new one. Its use is carried only
   * while the key has no counts in the new one, because later use may be that of other checks or periods.
   */
  readonly isCarriedOnce: boolean
}

/**
 * For each counter in use, the other counters of its rule that may have counted a key before. Most rules
 * have none. `rearranged`: see `rearrangedRules`.
 */
export function findFormerCounters(
  { limiter, replica }: Node,
  book: RuleBook,
  { ofPeers }: IdleCounters,
  rearranged: ReadonlySet<string>,
): Map<string, readonly FormerCounter[]> {
  const hasRegions = replica.peerMetadata
    .descriptions()
    .some(({ region }) => region !== replica.regions.own)
  const byRule = new Map(book.definitions.map(({ name }) => [name, [] as RuleState[]]))
  for (const counter of countersOf(limiter))
    byRule.get(ruleNameOf(counter.rule.name))?.push(counter)
  const formers = new Map<string, readonly FormerCounter[]>()
  for (const rule of book.definitions) {
    const counters = byRule.get(rule.name) ?? []
    const isRearranged = rearranged.has(rule.name)
    // The counter of a rule keeps its name when it begins or ends to count per region.
    const usesRegions = replica.regions.own !== undefined || counters.some((one) => one.isPerRegion)
    const rehashed =
      isRearranged || usesRegions ? limiter.tablesOf(rule.name)?.withOtherHashes() : undefined
    for (const target of counters.filter((one) => !one.rule.isIdle)) {
      const isBesideTiers = countsRequestsApart(rule) && isTierCounter(target.rule.name)
      const isBesideOthers = isBesideTiers || target.rule.name === regionCounterName(rule.name)
      const sources = counters
        .filter((one) => one !== target)
        .filter((one) => mayPrecede(one, target, rule, isRearranged))
        .concat(rehashed ?? [])
        // The counts for all regions do not say in which region a token was used.
        .filter((one) => one.isPerRegion || !target.isPerRegion || !hasRegions)
        .map((counter) => {
          const isListed = !counter.rule.isIdle || ofPeers.has(counter.rule.name)
          return {
            counter,
            isAtPeers: counter === rehashed ? isRearranged : isListed,
            isBesideTiers: isBesideTiers && !isRearranged,
            isCarriedOnce:
              isRearranged && isBesideOthers && counter !== rehashed && !counter.rule.isIdle,
          }
        })
      if (sources.length > 0) formers.set(target.rule.name, sources)
    }
  }
  return formers
}

/**
 * The rules with a change that stored counts cannot show, because the former counter stays in use: a rule
 * gains or loses limits per region, or gains tiers beside limits in requests.
 */
export function rearrangedRules(previous: RuleBook, { definitions }: RuleBook): string[] {
  const regionsOf = (rule: RuleDefinition) => `${rule.regions === 'each'} ${!rule.regionLimits}`
  return definitions.flatMap((rule) => {
    const former = previous.definitions.find(({ name }) => name === rule.name) ?? rule
    const gainsTiers = countsRequestsApart(rule) && !countsTiersApart(former)
    return gainsTiers || regionsOf(former) !== regionsOf(rule) ? rule.name : []
  })
}

export function countsRequestsApart(rule: RuleDefinition): boolean {
  return countsTiersApart(rule) && rule.limitsFromRequest !== undefined
}

/** False if both counters count a key side by side. */
function mayPrecede(
  source: RuleState,
  target: RuleState,
  rule: RuleDefinition,
  isRearranged: boolean,
): boolean {
  const [from, to, ofRegion] = [source.rule.name, target.rule.name, regionCounterName(rule.name)]
  if (isTierCounter(from) && isTierCounter(to)) return false
  return source.rule.isIdle || (from !== ofRegion && (to !== ofRegion || isRearranged))
}
