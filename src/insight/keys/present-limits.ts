import { isDeepStrictEqual } from 'node:util'
import { isBlock } from '../../control/managed/blocks.ts'
import { uncovered } from '../../control/managed/later-limits.ts'
import { isOfOneKey } from '../../control/managed/limit-entry.ts'
import { defaultAlgorithm } from '../../control/managed/limit-index.ts'
import type { ManagedLimits } from '../../control/managed/managed-limits.ts'
import { isPattern } from '../../rules/book/override-table.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { isTiered, type RuleDefinition, type TierDefinition } from '../../rules/definition.ts'
import type { LimitInput, LimitsInput } from '../../rules/limits-input.ts'
import { foldSelector } from '../../rules/matching/selector.ts'
import { writtenLimits } from '../../rules/render-limit.ts'
import { type AskedNode, findTiersOfKey } from './tiers-of-key.ts'

/** The limits that a change would replace, as a rules file has them: without grants, and below a block. */
export interface PresentLimits {
  /** Absent if they depend on a tier that is not known. */
  readonly limits?: LimitsInput | undefined
  /** Whether an override or a change at run time gives them to the key. */
  readonly isOwn?: true
  readonly billing_day?: string | undefined
  /** When the key's own limits end. */
  readonly expires?: string
  /** Those of `limits` that the key has only for a time. */
  readonly temporary?: readonly LimitInput[]
  /** If the key has the limits of its tier: all tiers, and the key's if it is known. */
  readonly tiers?: readonly { readonly tier: string; readonly limits: LimitsInput }[]
  readonly tier?: string | undefined
}

export function presentLimitsOfRule(book: RuleBook, rule: string): PresentLimits {
  const definition = book.definitions.find(({ name }) => name === rule)
  return { limits: written(book, definition) }
}

export function presentLimitsOfTier(book: RuleBook, tier: string): PresentLimits {
  const wanted = foldSelector(tier)
  const definition = book.definition.tiers.find(({ name }) => name === wanted)
  return { limits: written(book, definition) }
}

/** `tier`: default: that of the key's checks, if it has tokens in use. */
export async function presentLimitsOfKey(
  node: AskedNode & { readonly status: { readonly nowMs: number }; readonly limits: ManagedLimits },
  { rule, key, tier }: { readonly rule: string; readonly key: string; readonly tier?: string },
): Promise<PresentLimits> {
  const { book, nowMs } = node.status
  const tiers = book.possibleTiers(rule).map((name) => {
    return { tier: name, limits: presentLimitsOfTier(book, name).limits ?? [] }
  })
  const ownAt = (atMs: number) =>
    book.named(rule, key, () => undefined, atMs, undefined, { skipsBlocks: true })?.override
  const covered = isPattern(key) ? belowBlock(node.limits, rule, key) : undefined
  if (covered !== undefined) return covered
  const own = ownAt(nowMs)
  if (own !== undefined) {
    const present = {
      limits: written(book, own),
      isOwn: true,
      billing_day: own.billingDay,
    } as const
    if (own.expiresMs === undefined) return present
    let last: typeof own | undefined = own
    while (last?.expiresMs !== undefined) last = ownAt(last.expiresMs)
    const sources = last
      ? [{ limits: written(book, last) }]
      : [presentLimitsOfRule(book, rule), ...tiers]
    const lasting = sources.flatMap(({ limits }) => listOf(limits))
    const temporary = listOf(present.limits).filter((one) => {
      return !lasting.some((other) => isDeepStrictEqual(one, other))
    })
    return { ...present, expires: new Date(own.expiresMs).toISOString(), temporary }
  }
  if (tier === undefined) {
    const ofRequests = (await node.checks.lastLimits.find(rule, key))?.limits
    if (ofRequests !== undefined) return { limits: ofRequests }
  }
  if (tiers.length === 0) return presentLimitsOfRule(book, rule)
  const name = tier === undefined ? await knownTier(node, rule, key) : foldSelector(tier)
  return { ...tiers.find((one) => one.tier === name), tiers }
}

/** The rules have only the block of a pattern, and not the limits that it covers. */
function belowBlock(limits: ManagedLimits, name: string, key: string): PresentLimits | undefined {
  const id = limits.ids.idOf({ kind: 'key', name, key }, limits.rule(name))
  const entry = limits.presentEntry(limits.store.get(id)?.value)
  if (entry === undefined || !isOfOneKey(entry) || !isBlock(entry.limits)) return undefined
  const covered = uncovered(entry, limits.nowMs())
  if (covered === undefined) return undefined
  const { expires, billing_day } = covered
  const own = covered.limits as LimitsInput
  const end = expires !== undefined && { expires, temporary: listOf(own) }
  return { limits: own, isOwn: true, billing_day, ...end }
}

function listOf(limits: LimitsInput | undefined): readonly LimitInput[] {
  return typeof limits === 'object' ? limits : []
}

async function knownTier(node: AskedNode, rule: string, key: string): Promise<string | undefined> {
  const { tiers, isKnown } = await findTiersOfKey(node, { rule, key })
  return isKnown && tiers.length === 1 ? tiers[0]?.tier : undefined
}

function written(
  book: RuleBook,
  plan: Pick<RuleDefinition | TierDefinition, 'limits' | 'zeroQuota'> | undefined,
): LimitsInput | undefined {
  const limits = plan?.zeroQuota ?? plan?.limits
  if (limits === undefined || isTiered(limits)) return undefined
  return writtenLimits(limits, defaultAlgorithm(book)) as LimitsInput
}
