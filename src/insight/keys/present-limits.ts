import { isBlock } from '../../control/managed/blocks.ts'
import { expiryMsOf, layersOf } from '../../control/managed/later-limits.ts'
import { isOfOneKey, type LaterLimits } from '../../control/managed/limit-entry.ts'
import { defaultAlgorithm } from '../../control/managed/limit-index.ts'
import type { ManagedLimits } from '../../control/managed/managed-limits.ts'
import { isPattern } from '../../rules/book/override-table.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import {
  isTiered,
  type OverrideDefinition,
  type RuleDefinition,
  type TierDefinition,
} from '../../rules/definition.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import { foldSelector } from '../../rules/matching/selector.ts'
import { writtenLimits } from '../../rules/render-limit.ts'
import { type AskedNode, findTiersOfKey } from './tiers-of-key.ts'

/** The limits that a change would replace, as a rules file has them: without grants, and below a block. */
export interface PresentLimits {
  /** Absent if they depend on a tier that is not known, or with `isUnknown`. */
  readonly limits?: LimitsInput | undefined
  /** The key's checks bring limits, and its owner cannot name them. */
  readonly isUnknown?: true
  readonly billing_day?: string | undefined
  /** When the key's own limits end. */
  readonly expires?: string
  /** With `expires`: the limits that last. Several if they depend on a tier that is not named, none if checks bring them. */
  readonly lasting?: readonly LimitsInput[]
  /** If the limits are those of a tier: all tiers, and the key's if it is known. */
  readonly tiers?: readonly { readonly tier: string; readonly limits: LimitsInput }[]
  readonly tier?: string | undefined
}

export function presentLimitsOfRule(book: RuleBook, rule: string): PresentLimits {
  const tiers = book.possibleTiers(rule).map((tier) => {
    return { tier, limits: presentLimitsOfTier(book, tier).limits ?? [] }
  })
  if (tiers.length > 0) return { tiers }
  const fixedTier = book.tierOf(rule)
  if (fixedTier !== undefined) return presentLimitsOfTier(book, fixedTier)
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
  const ofRule = presentLimitsOfRule(book, rule)
  const { tiers } = ofRule
  const possible = tiers?.filter((one) => tier === undefined || one.tier === foldSelector(tier))
  const layers = layersOfKey(node.limits, rule, key, nowMs).filter((one) => !isBlock(one.limits))
  if (layers[0] !== undefined) {
    const own = layers[0] as PresentLimits
    if (own.expires === undefined) return own
    const last = layers.find((one) => one.expires === undefined)
    if (last !== undefined) return { ...own, lasting: [last.limits as LimitsInput] }
    const isOfRequests = book.definitions.some((one) => one.name === rule && one.limitsFromRequest)
    const usual = isOfRequests && tier === undefined ? [] : (possible ?? [ofRule])
    return { ...own, lasting: usual.map(({ limits }) => limits ?? []) }
  }
  const requested = tier === undefined ? await node.checks.lastLimits.find(rule, key) : undefined
  if (requested !== undefined)
    return requested.limits === undefined ? { isUnknown: true } : { limits: requested.limits }
  if (tiers === undefined) return ofRule
  const name = tier === undefined ? await knownTier(node, rule, key) : foldSelector(tier)
  return { ...tiers.find((one) => one.tier === name), tiers }
}

/** The overrides of a key from this time on, in the order in which they apply, and with blocks. */
function layersOfKey(
  limits: ManagedLimits,
  rule: string,
  key: string,
  fromMs: number,
): readonly LaterLimits[] {
  const find = (skipsBlocks: boolean) =>
    limits.book.named(rule, key, () => undefined, fromMs, undefined, { skipsBlocks })?.override
  const override = find(true) ?? find(false)
  if (override === undefined) return []
  const all = isPattern(override.key)
    ? layersOfPattern(limits, rule, override.key)
    : [asLayer(limits.book, override)]
  const layers = all.filter((one) => expiryMsOf(one) > fromMs)
  const endMs = expiryMsOf(layers.at(-1) ?? {})
  return Number.isFinite(endMs) ? [...layers, ...layersOfKey(limits, rule, key, endMs)] : layers
}

/** The rules in force have only the present limits of a pattern, and not those that these cover. */
function layersOfPattern(limits: ManagedLimits, name: string, key: string): readonly LaterLimits[] {
  const id = limits.ids.idOf({ kind: 'key', name, key }, limits.rule(name))
  const entry = limits.presentEntry(limits.store.get(id)?.value)
  const { file } = limits
  const ofFile = file.definition.overrides.filter((one) => one.rule === name && one.key === key)
  return [
    ...(entry !== undefined && isOfOneKey(entry) ? layersOf(entry) : []),
    ...ofFile.map((one) => asLayer(file, one)),
  ]
}

function asLayer(book: RuleBook, override: OverrideDefinition): LaterLimits {
  const { limits, expiresMs, billingDay } = override
  return {
    limits: writtenLimits(limits, defaultAlgorithm(book)),
    ...(expiresMs !== undefined && { expires: new Date(expiresMs).toISOString() }),
    ...(billingDay !== undefined && { billing_day: billingDay }),
  }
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
