import { literalText, matchesText } from '../matching/wildcard.ts'
import { CommonPatterns } from './common-patterns.ts'
import { type DescriptorOutcome, isWildcard } from './descriptor-outcomes.ts'

interface MeasuredOutcome {
  readonly outcome: DescriptorOutcome
  readonly hasWildcard: boolean
  /** Characters without wildcards. */
  readonly textLength: number
}

/**
 * In envoyproxy/ratelimit the first matching pattern applies, but among the overrides of a rule it
 * is the one with the most text. Where the two disagree, this function adds an outcome for the
 * descriptors that both patterns match, with the limit of the first.
 */
export function orderByText(outcomes: readonly DescriptorOutcome[]): readonly DescriptorOutcome[] {
  const ordered = outcomes.map(measure)
  const known = new Set(outcomes.map(({ patterns }) => JSON.stringify(patterns)))
  const open = ordered.filter(canHaveConflicts)
  const common = new CommonPatterns(STEPS_MAX)
  while (open.length > 0 && ordered.length < OUTCOMES_MAX && !common.isExhausted) {
    const one = open.pop() as MeasuredOutcome
    const conflicts = listConflicts(one, ordered)
    for (const patterns of conflicts.flatMap((other) => findCommon(common, one, other))) {
      const id = JSON.stringify(patterns)
      if (known.has(id)) continue
      known.add(id)
      const owner = ordered.findIndex(({ outcome }) => includesAll(outcome.patterns, patterns))
      const added = measure({ ...(ordered[owner]?.outcome as DescriptorOutcome), patterns })
      ordered.splice(owner, 0, added)
      if (added.hasWildcard) open.push(added)
    }
  }
  return ordered.map(({ outcome }) => outcome)
}

/**
 * Each outcome is compared with all others, which takes half a second for this number. If a rule
 * has more, not all conflicts are resolved: Envoy still gets the right limits, but `weir explain`
 * can show wrong ones.
 */
const OUTCOMES_MAX = 2_000
/** Limits the search for what two outcomes have in common, with the same consequence. */
const STEPS_MAX = 1_000_000

function measure(outcome: DescriptorOutcome): MeasuredOutcome {
  const { patterns } = outcome
  const textLength = literalText(patterns.join('')).length
  return { outcome, hasWildcard: patterns.some(isWildcard), textLength }
}

/**
 * Patterns of a single value that have their only `*` at the end are in order, because a longer one
 * below a shorter one never matches.
 */
function canHaveConflicts({ outcome, hasWildcard }: MeasuredOutcome): boolean {
  const [first = '', ...others] = outcome.patterns
  return others.length > 0 ? hasWildcard : isWildcard(first.slice(0, -1))
}

/** The outcomes that come later and have more text, or the reverse. */
function listConflicts(
  one: MeasuredOutcome,
  ordered: readonly MeasuredOutcome[],
): MeasuredOutcome[] {
  const index = ordered.indexOf(one)
  return ordered.filter(({ hasWildcard, textLength }, position) => {
    const difference = textLength - one.textLength
    return hasWildcard && (position > index ? difference > 0 : difference < 0)
  })
}

/** What both outcomes match. */
function findCommon(
  common: CommonPatterns,
  one: MeasuredOutcome,
  other: MeasuredOutcome,
): string[][] {
  let found: string[][] = [[]]
  for (const [level, pattern] of one.outcome.patterns.entries()) {
    const next = common.find(pattern, other.outcome.patterns[level] ?? '')
    found = found.flatMap((before) => next.map((text) => [...before, text]))
    if (found.length === 0) break
  }
  return found
}

/** Whether the outer patterns match everything that the inner ones match. */
function includesAll(outer: readonly string[], inner: readonly string[]): boolean {
  return outer.every((pattern, index) => matchesText(pattern, inner[index] ?? ''))
}
