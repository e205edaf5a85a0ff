import { suggestion } from '../../base/documents/suggestion.ts'
import { countText } from '../../base/terminal/count-text.ts'
import { CommandError } from '../../base/terminal/exit-code.ts'
import { DEFAULT_ON_PARTITION, type Rule } from '../../core/limiter/policy.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import {
  hasDenyActions,
  isTiered,
  overshootOf,
  type RuleDefinition,
} from '../../rules/definition.ts'
import { foldSelector } from '../../rules/matching/selector.ts'
import { renderLimit } from '../../rules/render-limit.ts'
import { BusiestPeriod } from './busiest-period.ts'
import { withReplay } from './log-replay.ts'

// What `weir sim` takes from the user's rules file and access log.

/** A rule, or one of its tiers. */
export interface SelectedRule {
  readonly definition: RuleDefinition
  readonly tier: string | undefined
}

/** @throws CommandError if the names do not select one rule or tier. */
export function selectRule(
  { definitions, definition: { tiers } }: RuleBook,
  names: { readonly rule: string | undefined; readonly tier: string | undefined },
): SelectedRule {
  const known = definitions.map(({ name }) => name)
  const name = names.rule ?? (known.length === 1 ? known[0] : undefined)
  if (name === undefined) throw refusal(`choose a rule with --rule (known: ${known.join(', ')})`)
  const definition = definitions.find((rule) => rule.name === name)
  if (definition === undefined)
    throw refusal(`there is no rule "${name}" ${suggestion(name, known)}`)
  if (!isTiered(definition.limits)) {
    if (names.tier === undefined) return { definition, tier: undefined }
    throw refusal(`the rule ${name} has no tiers: leave out --tier`)
  }
  const tier = foldSelector(names.tier ?? definition.limits.fallback)
  const knownTiers = tiers.map((one) => one.name)
  if (knownTiers.includes(tier)) return { definition, tier }
  throw refusal(`there is no tier "${tier}" ${suggestion(tier, knownTiers)}`)
}

/** @throws CommandError if the rule has no limits that a fault could affect. */
export function simulatedRule(book: RuleBook, { definition, tier }: SelectedRule, file: string) {
  const { name, cost, onPartition = DEFAULT_ON_PARTITION, leases, regions } = definition
  const limits = isTiered(definition.limits)
    ? (book.definition.tiers.find((one) => one.name === tier)?.limits ?? [])
    : definition.limits
  const what = `the rule ${name}${tier === undefined ? '' : ` (tier ${tier})`}`
  if (typeof limits === 'string') {
    throw refusal(`${what} is ${limits}, so nodes count nothing: choose another rule or --tier`)
  }
  if (regions === 'each') {
    throw refusal(
      `${what} has only limits per region, of which each side of a split has the whole. No policy changes that: choose another rule`,
    )
  }
  const overshoot = overshootOf(definition)
  const counter: Rule = {
    name,
    limits,
    onPartition,
    ...(overshoot !== undefined && { overshoot }),
    ...(definition.headers === 'none' && { hasNoHeaders: true }),
    ...(leases !== undefined && { leases }),
  }
  const hasPermits = limits.some(({ algorithm }) => algorithm?.type === 'concurrency')
  const notes = [
    definition.mode !== 'enforce' &&
      `The rule has the mode ${definition.mode}, but is simulated as enforced.`,
    hasPermits && 'Clients return no permits, so each request holds its permit until it expires.',
    hasDenyActions(definition) && 'The properties block and drain_on_deny are not simulated.',
    overshoot !== definition.overshoot && 'With them, the overshoot of the rule has no effect.',
    definition.adapt !== undefined && 'The limit is never lowered by adapt.',
    (regions !== undefined || definition.regionLimits !== undefined) &&
      'All nodes are in one region, and limits per region are left out.',
  ].filter((note) => note !== false)
  return { label: `${what} of ${file}`, limitTexts: limits.map(renderLimit), counter, cost, notes }
}

/**
 * The requests of a rule in the busiest period of an access log.
 *
 * @throws CommandError if the rule applies to no request of the log.
 */
export async function loggedDemand(
  book: RuleBook,
  { definition: { name }, tier }: SelectedRule,
  log: string,
  periodMs: number,
) {
  const period = new BusiestPeriod<{ readonly atMs: number; readonly key: string }>(periodMs)
  let withOtherLimits = 0
  const replayed = await withReplay(log, (replay) =>
    replay(book, ({ matched }, { atMs }) => {
      for (const applied of matched.filter(({ rule }) => rule === name)) {
        if (applied.hasOwnLimits || applied.tier !== tier) withOtherLimits++
        else period.add({ atMs, key: applied.key })
      }
    }),
  )
  const leftOut = countText(withOtherLimits, 'request of the log has', 'requests of the log have')
  const notes = [
    ...(withOtherLimits > 0 ? [`Left out: ${leftOut} an override or another tier.`] : []),
    ...replayed.notes,
  ]
  const { requests } = period
  const [first] = requests
  if (first === undefined) {
    const message = `the rule ${name} applies to no request of ${log}: check its key and match with "weir rules replay", or use --demand`
    throw new CommandError([message, ...notes], { exit: 'configuration' })
  }
  return {
    type: 'log' as const,
    label: `${log}, from ${new Date(first.atMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`,
    requests: requests.map(({ atMs, key }) => ({ atMs: atMs - first.atMs, key })),
    notes,
  }
}

function refusal(message: string): CommandError {
  return new CommandError(message, { exit: 'usage' })
}
