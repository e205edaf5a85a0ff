import type { CheckRequest, Rejection } from '../../core/limiter/check.ts'
import { type KeyUsage, USAGE_KEYS_MAX, type UsageRequest } from '../../rules/evaluation/usage.ts'
import type { CheckGroup } from '../../rules/evaluation/verdict-maker.ts'
import type { RuleEvaluator } from './rule-evaluator.ts'

/**
 * Asks the owners of keys what these have used. Nothing changes, and nothing counts as a check. If one key
 * is not valid, none is read. `tier`: for operators, see `ConfiguredCheck`.
 */
export async function readUsage(
  evaluator: RuleEvaluator,
  request: UsageRequest & Pick<CheckRequest, 'timeoutMs'> & { readonly tier?: string | undefined },
): Promise<KeyUsage[] | Rejection> {
  const { rule, keys, descriptor, limits, tier, includeBlocked, timeoutMs } = request
  if (!Array.isArray(keys) || keys.length > USAGE_KEYS_MAX) {
    const detail = `keys must be a list of at most ${USAGE_KEYS_MAX} keys: ask several times`
    return { type: 'rejected', code: 'invalid_key', detail }
  }
  const groups: CheckGroup[] = []
  const texts: string[] = []
  const unknownTiers: KeyUsage['unknownTier'][] = []
  for (const [index, item] of (keys as UsageRequest['keys']).entries()) {
    const own = typeof item === 'object' && item !== null ? item : { key: item }
    const check = {
      rule,
      key: own.key,
      cost: 0,
      tier,
      descriptor: (name: string) => own.descriptor?.(name) ?? descriptor?.(name),
      limits: own.limits ?? limits,
    }
    const group = evaluator.prepare(check, { usage: 'only', includeBlocked, timeoutMs })
    const rejection = 'code' in group ? group : evaluator.verdicts.validate(group)
    if (rejection !== undefined) return atKey(rejection, index)
    groups.push(group as CheckGroup)
    texts.push(own.key)
    unknownTiers.push(evaluator.book.unknownTier(rule, check.descriptor))
  }
  const answers = await Promise.all(groups.map((group) => evaluator.verdicts.answer(group)))
  const read: KeyUsage[] = []
  for (const [index, answer] of answers.entries()) {
    if (answer.type === 'rejected') return atKey(answer, index)
    const { matched, usage, consistency } = answer
    const unknownTier = matched?.tier === undefined ? undefined : unknownTiers[index]
    read.push({
      key: texts[index] as string,
      ...(matched?.tier !== undefined && { tier: matched.tier }),
      ...(usage && { usage }),
      consistency,
      ...(unknownTier && { unknownTier }),
    })
  }
  return read
}

function atKey(rejection: Rejection, index: number): Rejection {
  const isOfRule = rejection.code === 'unknown_rule' || rejection.code === 'rule_not_loaded'
  return isOfRule ? rejection : { ...rejection, detail: `keys[${index}]: ${rejection.detail}` }
}
