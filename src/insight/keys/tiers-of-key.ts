import { isTiered } from '../../rules/definition.ts'
import type {
  ConfiguredCheck,
  LimitsInput,
  RuleAnswer,
  RuleCheck,
} from '../../rules/evaluation/rule-answer.ts'
import type { KeyUsage } from '../../rules/evaluation/usage.ts'
import { secondKeyOf } from '../../runtime/checks/address-keys.ts'
import type { Checks } from '../../runtime/checks/checks.ts'
import { type ExplainableNode, explain, type TierOfKey } from './explanation.ts'
import type { NoVerdict } from './no-verdict.ts'

export interface AskedNode {
  readonly checks: Pick<
    Checks,
    'peek' | 'usage' | 'awaitsTier' | 'lastTiers' | 'lastLimits' | 'suppose'
  >
  readonly status: ExplainableNode
}

/** The limits by which an operator sees a key. */
export interface LimitsOfKey {
  /** See `findTiersOfKey`. */
  readonly tiers: readonly TierOfKey[]
  readonly tier?: string | undefined
  /** Those that the last check of the key has brought. */
  readonly limits?: LimitsInput | undefined
  readonly noVerdict?: NoVerdict | undefined
}

/** The limit under which the store for express-rate-limit counts, in every release. */
const STORE_HITS_MAX = 720_720_000

/**
 * Like `findLimitsOfKey`, for a key that an operator has written. An address has the key under which it is
 * in use: middleware counts `192.0.2.3` as `192.0.2.3/32`.
 */
export async function findKeyInUse(
  node: AskedNode,
  check: ConfiguredCheck,
): Promise<LimitsOfKey & { readonly key: string }> {
  const second = secondKeyOf(node.status.book, 'reset', check)
  const named = { ...(await findLimitsOfKey(node, check)), key: check.key }
  if (second === undefined) return named
  const hasUsage = async (found: typeof named) => {
    const { rule, descriptor, limits = found.limits } = check
    const question = { rule, keys: [found.key], descriptor, tier: found.tier, limits }
    const read = await node.checks.usage({ ...question, includeBlocked: true })
    const usage = 'code' in read ? [] : (read[0]?.usage ?? [])
    return usage.some(({ used }) => used > 0) || Boolean(found.noVerdict?.use.length)
  }
  if (await hasUsage(named)) return named
  const other = { ...(await findLimitsOfKey(node, { ...check, key: second })), key: second }
  return (await hasUsage(other)) ? other : named
}

/** Finds the tier or the limits that a question leaves out, or says that they are not known. */
export async function findLimitsOfKey(
  node: AskedNode,
  check: ConfiguredCheck,
): Promise<LimitsOfKey> {
  const { rule, key, descriptor, tier, limits } = check
  const { book } = node.status
  const isTierNamed =
    book.tierOf(rule) !== undefined && book.possibleTiers(rule, descriptor).length === 0
  if (isTierNamed || (tier ?? limits) !== undefined) return { tiers: [], tier }
  const { tiers, isKnown } = await findTiersOfKey(node, check)
  const found = { tiers, tier: tiers[0]?.tier }
  if (isKnown) return found
  const last = await node.checks.lastLimits.find(rule, key)
  if (last?.limits !== undefined) return withLastLimits(node, check, last.limits)
  const noVerdict = await useInEachTier(node, check)
  return { ...found, noVerdict: noVerdict ?? (last && { cause: 'limits', use: last.use }) }
}

async function withLastLimits(
  { checks }: AskedNode,
  check: RuleCheck,
  limits: LimitsInput,
): Promise<LimitsOfKey> {
  const answer = await checks.suppose({ ...check, limits })
  if (answer.type === 'rejected') return { tiers: [], noVerdict: { cause: 'limits', use: [] } }
  const hits = answer.usage?.find(({ limit }) => limit === STORE_HITS_MAX)
  if (hits === undefined) return { tiers: [], limits }
  const use = [`${hits.used} used in the window that ends ${hits.renews}`]
  return { tiers: [], limits, noVerdict: { cause: 'application', use } }
}

/** Undefined if the key has no tier, or has used nothing and passes in the default tier. */
async function useInEachTier(
  { checks, status: { book } }: AskedNode,
  check: RuleCheck,
): Promise<NoVerdict | undefined> {
  const choice = book.definitions.find(({ name }) => name === check.rule)?.limits
  if (choice === undefined || !isTiered(choice)) return undefined
  const results = await Promise.all(
    book.possibleTiers(check.rule).map((tier) => checks.suppose({ ...check, tier })),
  )
  const answers = results.flatMap((one) => (one.type === 'answer' && one.matched?.tier ? one : []))
  const use = answers.flatMap(({ matched, usage = [] }) => {
    const texts = usage
      .filter(({ used }) => used > 0)
      .map(
        ({ used, rate, granted }) =>
          `${used} used of ${rate}${granted ? ` and ${granted} granted` : ''}`,
      )
    return texts.length === 0 ? [] : `if its tier is ${matched?.tier}: ${texts.join(', ')}`
  })
  const isDefaultBlocked = answers.some(
    ({ matched }) => matched?.isBlocked && matched.tier === choice.fallback,
  )
  if (use.length === 0 && !isDefaultBlocked) return undefined
  return { cause: 'tier', use, tierFrom: choice.template.text }
}

/**
 * The tiers in which a key has tokens in use, the one with the fewest left first. An operator often
 * knows only the key of a customer. Empty if the check names its tier, or if the key has none.
 *
 * If its use has no tier yet, no tier has refused it. Then only the one with the most left is assumed.
 * If the tiers count together, that of its last check is assumed, or else the default.
 *
 * It asks the owner in each tier, because in a large cluster this node lacks most counts.
 * `isKnown` says whether a verdict by the first tier follows from checks of the key.
 */
export async function findTiersOfKey(node: AskedNode, check: RuleCheck) {
  const { book } = node.status
  const possible = book.possibleTiers(check.rule, check.descriptor)
  const last =
    possible.length === 0 ? undefined : await node.checks.lastTiers.find(check.rule, check.key)
  const only = last === null ? node.checks.lastTiers.assume(check.rule, check.key) : last
  const asked = only === undefined ? possible : [only]
  const found = await Promise.all(
    asked.map(async (tier): Promise<TierOfKey[]> => {
      const answer = await node.checks[last === null ? 'suppose' : 'peek']({ ...check, tier })
      if (answer.type === 'rejected' || answer.matched?.tier !== tier) return []
      const { limit, used } = answer
      const remaining = used === undefined ? answer.remaining : Math.max(0, limit - used)
      if (node.checks.awaitsTier(answer)) return [{ tier, limit, remaining, assumed: true }]
      if (!isInUse(node.status, check, answer)) return []
      return [{ tier, limit, remaining, ...(last !== undefined && { assumed: true }) }]
    }),
  )
  const tiers = found.flat().sort((a, b) => a.remaining - b.remaining || a.limit - b.limit)
  const counted = tiers.filter(({ assumed }) => !assumed)
  if (counted.length === 0)
    return { tiers: tiers.slice(-1), isKnown: Boolean(last) && tiers.length > 0 }
  // After an upgrade, the former tier is used up and the present one is not.
  const verdicts = new Set(counted.map(({ remaining }) => remaining > 0))
  return { tiers: counted, isKnown: verdicts.size === 1 }
}

/** The usage of a key for operators, who know only its text. */
export interface PresentUsage extends KeyUsage {
  /** Whether the key may have another tier than the one whose limits are shown. */
  readonly isTierAssumed?: true
  readonly noVerdict?: NoVerdict | undefined
}

/** Undefined if the key is not valid. */
export async function findPresentUsage(
  { checks }: AskedNode,
  { rule, key }: RuleCheck,
  { tiers, tier, limits, noVerdict }: LimitsOfKey,
): Promise<PresentUsage | undefined> {
  const read = await checks.usage({ rule, keys: [key], tier, limits, includeBlocked: true })
  const [usage] = 'code' in read ? [] : read
  const isAssumed = usage?.tier !== undefined && (tier === undefined || tiers[0]?.assumed)
  return usage && { ...usage, noVerdict, ...(isAssumed && { isTierAssumed: true }) }
}

/** Whether the key of a check with cost 0 has tokens in use. */
export function isInUse(node: ExplainableNode, check: RuleCheck, answer: RuleAnswer): boolean {
  const isOwnerAhead = answer.resetMs > 0 && answer.matched?.rule.blockMs === undefined
  return explain(node, check, answer).rules.some(({ limits }) => {
    return limits.some(({ inUse }) => inUse > 0 || isOwnerAhead)
  })
}
