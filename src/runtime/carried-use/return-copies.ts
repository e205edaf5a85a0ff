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
import type { RuleBook } from '../../rules/rule-book.ts'
import { countsTokens } from './raise-use.ts'

/**
 * Gives tokens back in the other counters that may have a copy of the key's use. Otherwise that use
 * would count again when the key gets or loses limits of its own.
 */
export function returnCopies(
  node: Node,
  book: RuleBook,
  action: 'reset' | 'refund' | 'undo',
  { rule: counter, key, cost, limits, ageMs }: CheckRequest,
  nowMs: number,
): void {
  const rule = ruleNameOf(counter)
  const definition = book.definitions.find(({ name }) => name === rule)
  if (definition === undefined || counter === regionCounterName(rule) || typeof key !== 'string')
    return
  const present = limits ?? node.limiter.rule(counter)?.rule.limits ?? []
  // Permits have no copies, and checks with limits count beside those without.
  if (action !== 'reset' && (definition.limitsFromRequest || !present.every(countsTokens))) return
  const ofTiers = isTierCounter(counter) ? [] : book.countersOfTiers(rule)
  const ofOverride = definition.local ? [overrideCounterName(rule, key)] : []
  for (const other of new Set([...ofTiers, rule, ...ofOverride])) {
    const hash = other === counter ? undefined : node.limiter.rule(other)?.hash(key)
    if (hash === undefined) continue
    // A reservation from before the reset must return nothing: see `KeyResets`.
    if (action === 'reset')
      node.execute('check', { rule: RESET_RULE.name, key: hash, cost: 1 }, nowMs)
    // The limits of the other counter may have room for fewer tokens than these.
    const same = action !== 'reset' && canHaveOtherLimits(other) ? present : undefined
    node.adjust(action, { rule: other, key, cost, limits: same, ageMs }, nowMs)
  }
}
