import type { CheckRequest } from '../../core/limiter/check.ts'
import { RESET_RULE } from '../../core/limiter/settlement.ts'
import type { Node } from '../../core/node/node.ts'
import {
  canHaveOtherLimits,
  isTierCounter,
  overrideCounterName,
  regionCounterName,
  ruleNameOf,
} from '../../rules/counter-name.ts'
import { isTiered, type RuleDefinition } from '../../rules/definition.ts'
import type { RuleBook } from '../../rules/rule-book.ts'
import type { FormerCounters } from './former-counters.ts'
import { countsTokens, findKey } from './raise-use.ts'

interface Counters {
  readonly node: Node
  readonly book: RuleBook
  readonly formers: FormerCounters
}

/**
 * Gives tokens back in the other counters that may have a copy of the key's use. Otherwise that use
 * would count again when the key gets or loses limits of its own, or when the next node carries it.
 */
export function returnCopies(
  { node, book, formers }: Counters,
  action: 'reset' | 'refund' | 'undo',
  request: CheckRequest,
  nowMs: number,
): void {
  const { rule: counter, key, cost, limits, ageMs } = request
  const name = ruleNameOf(counter)
  const rule = book.definitions.find((one) => one.name === name)
  if (rule === undefined || typeof key !== 'string') return
  const present = limits ?? node.limiter.rule(counter)?.rule.limits ?? []
  // Permits have no copies, and checks with limits count beside those of tiers.
  const isApart = rule.limitsFromRequest !== undefined && isTiered(rule.limits)
  if (action !== 'reset' && (isApart || !present.every(countsTokens))) return
  const copies = siblings(book, rule, request).flatMap((other) => findKey(node, other, key) ?? [])
  for (const copy of copies) {
    const other = copy.counter.rule.name
    // A reservation from before the reset must return nothing: see `KeyResets`.
    if (action === 'reset')
      node.execute('check', { rule: RESET_RULE.name, key: copy.hash, cost: 1 }, nowMs)
    // The limits of the other counter may have room for fewer tokens than these.
    const same = action !== 'reset' && canHaveOtherLimits(other) ? present : undefined
    node.adjust(action, { rule: other, key, cost, limits: same, ageMs }, nowMs)
  }
  for (const { counter: former, hash } of formers.sourcesOf(request)) {
    // The counter for all regions still counts the key, and gets the adjustment itself.
    if (book.regionCounters.get(former.rule.name) === counter) continue
    if (copies.some((copy) => copy.hash.hi === hash.hi && copy.hash.lo === hash.lo)) continue
    node.execute(action, { rule: former.rule.name, key: hash, cost, ageMs }, nowMs)
  }
}

/** The counters that would count the key if it got or lost limits of its own. */
function siblings(
  book: RuleBook,
  { name, local }: RuleDefinition,
  { rule: counter, key }: CheckRequest,
): readonly string[] {
  if (counter === regionCounterName(name)) return []
  const ofTiers = isTierCounter(counter) ? [] : book.countersOfTiers(name)
  const ofOverride = local ? [overrideCounterName(name, key)] : []
  return [...new Set([...ofTiers, name, ...ofOverride])].filter((other) => other !== counter)
}
