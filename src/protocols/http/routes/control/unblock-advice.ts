import { shellWord } from '../../../../base/terminal/shell-word.ts'
import type { Matched } from '../../../../rules/book/find-limits.ts'
import type { RuleBook } from '../../../../rules/book/rule-book.ts'

/** Says how to end a block by a limit of 0, which a reset does not change. */
export function unblockAdvice(book: RuleBook, matched: Matched): string {
  const { rule, key, override, group } = matched
  if (group?.isCanary) return `a rollout blocks this key: end it with "weir rollout abort"`
  const isFromFile = book.changeOf(matched) === undefined
  if (isFromFile) {
    const source = override === undefined ? 'a limit of 0' : 'an override'
    return `${source} in the rules file blocks this key: change it there, or replace it with: weir limits set --rule ${rule.name} --key ${shellWord(key)} --limits <rate>`
  }
  return `an operator has blocked this key: lift the block with: weir limits rm ${blockedTarget(book, matched)}`
}

/** The flags that name what the operator has blocked: a key, a tier or the whole rule. */
function blockedTarget(book: RuleBook, { rule, tier, override }: Matched): string {
  if (override !== undefined) return `--rule ${rule.name} --key ${shellWord(override.key)}`
  return tier !== undefined && book.isTierChanged(tier) ? `--tier ${tier}` : `--rule ${rule.name}`
}
