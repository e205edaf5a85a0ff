import { nearestWord } from '../../base/documents/suggestion.ts'
import type { Rejection } from '../../core/limiter/check.ts'
import { unknownRuleRejection } from '../../core/limiter/check-validation.ts'
import type { Rule } from '../../core/limiter/policy.ts'
import {
  type Consequence,
  hasDenyActions,
  isTiered,
  type LimitSet,
  type Mode,
  type RuleDefinition,
  type RulesDefinition,
} from '../definition.ts'
import {
  canonicalKey,
  countedKey,
  type Expansion,
  expandKey,
  hasSeveralParts,
} from '../matching/key-template.ts'
import { factsFromDescriptors, isPreflight, type RequestFacts } from '../matching/request-facts.ts'
import { RequestIndex } from '../matching/request-index.ts'
import {
  findMismatch,
  type Mismatch,
  SegmentedRequest,
  withOneHost,
} from '../matching/request-pattern.ts'
import { foldSelector } from '../matching/selector.ts'
import { isOverrideCounter, isTierCounter } from './counter-name.ts'
import { definitionHash } from './definition-hash.ts'
import {
  findLimits,
  findTier,
  givenTier,
  type KnownLimits,
  type Matched,
  tierOf,
} from './find-limits.ts'
import { isPattern } from './override-table.ts'
import { RequestLimits } from './request-limits.ts'
import {
  areTooLongForName,
  type CountedRule,
  counterOfTier,
  createDenyActions,
  createRegionCounters,
  createRuleEntries,
  NO_TIER,
} from './rule-counters.ts'
import type { Change, KeyGroup, RunTimeLimits } from './run-time-limits.ts'
import { withUnfitTiersApart } from './shared-counter.ts'

/** A rule that does not apply to a request, and why. */
export interface Unmatched {
  readonly rule: RuleDefinition
  readonly why: Mismatch['why'] | 'off' | 'no_key' | 'key_missing_skip' | 'preflight'
  readonly detail: string
}

/** A rule that applies to a request, but has no value for its key. The request is denied. */
export interface MissingKey {
  readonly rule: RuleDefinition
  /** The variable without a value, such as `header.x-api-key`. */
  readonly missing: string
}

/** What the rules say about a request. Each list has the order of the file. */
export class Resolution {
  readonly matched: Matched[] = []
  readonly missing: MissingKey[] = []
  readonly #resolveAll: () => readonly RuleResolution[]

  constructor(resolveAll: () => readonly RuleResolution[]) {
    this.#resolveAll = resolveAll
  }

  /** For explanations: reading it compares the request with every rule. */
  get unmatched(): readonly Unmatched[] {
    return this.#resolveAll().filter((found) => 'why' in found)
  }
}

/** Keys with limits of their own, until `expiresMs`. */
export interface OwnLimits {
  readonly rule: string
  readonly key: string
  /** False if `key` is a pattern, a network or a hash. */
  readonly isExact: boolean
  /** Only for an override of the file. */
  readonly limits?: LimitSet
  readonly expiresMs?: number | undefined
}

export interface RuleBookOptions {
  /** The version, if it is known. With many overrides, its calculation takes long. */
  readonly version?: string | undefined
  /** The rules and tiers as they are written (`RulesShape`), for changes at run time. */
  readonly shape?: object | undefined
  /** The mode that replaces those of the rules. */
  readonly mode?: WholeMode
  /** Limits that operators have set while the node runs. */
  readonly runTimeLimits?: RunTimeLimits
}

/** A mode for all rules. `shadow`: no rule refuses a request. `off`: no rule counts. */
export type WholeMode = Exclude<Mode, 'enforce'>

/** The rules of a file, prepared for requests. Immutable: changed rules need a new book. */
export class RuleBook {
  readonly definition: RulesDefinition
  /** The counters of all rules: see `counter-name.ts`. */
  readonly coreRules: readonly Rule[]
  /** What happens after a denial, by counter. Most rules have no entry. */
  readonly consequences: ReadonlyMap<string, Consequence>
  /** For a counter whose rule also has limits per region, the name of their counter. */
  readonly regionCounters: ReadonlyMap<string, string>
  /** 16 hexadecimal digits. Equal for files with the same definitions. */
  readonly version: string
  /** Whether the checks of some keys must be observed; see `CanaryLimits`. */
  readonly hasCanaries: boolean
  readonly #options: RuleBookOptions
  readonly #entries: ReadonlyMap<string, CountedRule>
  readonly #simpleCosts: ReadonlyMap<string, number>
  readonly #requestLimits = new RequestLimits()
  /** For the limits in a request: the first rule that accepts them, or else all rules. */
  readonly #rulesForLimits: readonly RuleDefinition[]
  /** Built for the first request, because many programs only send checks that name their rule. */
  #requestIndex: RequestIndex<CountedRule> | undefined

  constructor(definition: RulesDefinition, options: RuleBookOptions = {}) {
    const { version, runTimeLimits } = options
    this.definition = withUnfitTiersApart(definition)
    this.#options = options
    const coreRules = new Map<string, Rule>()
    const entries = createRuleEntries(this.definition, runTimeLimits, coreRules)
    this.#entries = new Map(entries.map((entry) => [entry.rule.name, entry]))
    const accepting = this.definitions.find((rule) => rule.limitsFromRequest)
    this.#rulesForLimits = accepting ? [accepting] : this.definitions
    this.hasCanaries = entries.some(({ canaries }) => canaries !== undefined)
    this.#simpleCosts = new Map(
      entries.filter(isSimple).map(({ rule }) => [rule.name, rule.cost] as const),
    )
    this.consequences = createDenyActions(definition.rules, coreRules)
    this.regionCounters = createRegionCounters(definition.rules, coreRules)
    this.coreRules = [...coreRules.values()]
    this.version = version ?? definitionHash(definition)
  }

  get definitions(): readonly RuleDefinition[] {
    return this.definition.rules
  }

  /** See `RuleBookOptions`. */
  get shape(): RuleBookOptions['shape'] {
    return this.#options.shape
  }

  /** Returns a book with other definitions or options. */
  with(definition: RulesDefinition, options: RuleBookOptions): RuleBook {
    return new RuleBook(inMode(definition, this.#options.mode), { ...this.#options, ...options })
  }

  /** Whether checks of the rule look for limits of single keys that were set at run time. */
  hasRunTimeKeys(rule: string): boolean {
    return this.#entries.get(rule)?.runTimeKeys !== undefined
  }

  /** Whether callers of the rule can have different limits: by tiers, requests or limits of single keys. */
  hasPlans({ name, limits, limitsFromRequest }: RuleDefinition): boolean {
    const entry = this.#entries.get(name)
    return (
      isTiered(limits) ||
      (limitsFromRequest ?? entry?.overrides ?? entry?.runTimeKeys) !== undefined
    )
  }

  /** Whether checks of the rule look for grants. */
  hasGrants(rule: string): boolean {
    return this.#entries.get(rule)?.grants !== undefined
  }

  /**
   * The change at run time that has set the limits of a key. Undefined if they are from the rules
   * file.
   */
  changeOf({ rule, tier, override, group }: LimitSource): Change | undefined {
    if (group?.isCanary) return group.change
    const changes = this.#options.runTimeLimits
    if (override !== undefined) return changes?.changeOfKey(rule.name, override.key)
    const ofTier = tier === undefined ? undefined : changes?.changeOfTier(tier)
    return ofTier ?? changes?.changeOfRule(rule.name)
  }

  /** Whether the limits of the tier were set at run time. */
  isTierChanged(tier: string): boolean {
    return this.#options.runTimeLimits?.changeOfTier(tier) !== undefined
  }

  /** The tiers that a check could have, if its descriptors lack the value that selects one. */
  possibleTiers(
    rule: string,
    descriptor?: (name: string) => string | undefined,
  ): readonly string[] {
    const entry = this.#entries.get(rule)
    const choice = entry?.rule.limits
    if (entry === undefined || choice === undefined || !isTiered(choice)) return []
    const facts = factsFromDescriptors(descriptor ?? (() => undefined))
    return givenTier(entry.rule, facts) === undefined ? [...entry.tiers.keys()] : []
  }

  /** The tier that these descriptors select, also while the key has limits of its own. */
  tierOf(rule: string, descriptor?: (name: string) => string | undefined): string | undefined {
    const entry = this.#entries.get(rule)
    if (entry === undefined || !isTiered(entry.rule.limits)) return undefined
    return tierOf(entry, factsFromDescriptors(descriptor ?? (() => undefined)))
  }

  /** Undefined unless the descriptors name a tier that the rule does not have. */
  unknownTier(
    rule: string,
    descriptor: (name: string) => string | undefined,
  ): { name: string; similar?: string } | undefined {
    const entry = this.#entries.get(rule)
    if (entry === undefined) return undefined
    const name = givenTier(entry.rule, factsFromDescriptors(descriptor))
    if (name === undefined || findTier(entry, name) !== undefined) return undefined
    const similar = nearestWord(foldSelector(name), entry.tiers.keys())
    return similar === undefined ? { name } : { name, similar }
  }

  /**
   * The default cost of a simple rule, which counts every key under its own name and enforces the
   * result: no tiers, no overrides, no shadow mode. Undefined for all other rules, which need
   * `named`.
   */
  simpleCost(rule: string): number | undefined {
    return this.#simpleCosts.get(rule)
  }

  /**
   * Finds the rules that apply to a request, in the order of the file. `limits`: those of the
   * request, for rules that accept them.
   */
  resolve(facts: RequestFacts, nowMs: number, limits?: LimitSet): Resolution {
    const requests = [facts, ...(facts.alternatives ?? [])].map((one) => new SegmentedRequest(one))
    const resolveOne = (entry: CountedRule) =>
      distinct(requests.map((request) => resolveRule(entry, request, nowMs, limits)))
    const resolution = new Resolution(() => [...this.#entries.values()].flatMap(resolveOne))
    this.#requestIndex ??= new RequestIndex(
      [...this.#entries.values()].filter(({ rule }) => rule.key && rule.mode !== 'off'),
      ({ rule }) => rule.match,
    )
    for (const entry of this.#requestIndex.candidates(requests)) {
      for (const found of resolveOne(entry)) {
        if ('key' in found) resolution.matched.push(found)
        else if ('missing' in found) resolution.missing.push(found)
      }
    }
    return resolution
  }

  /**
   * Returns the rules with another mode: `shadow` never denies, `off` counts nothing. Rules that
   * are off stay off.
   */
  inMode(mode: WholeMode): RuleBook {
    const definition = inMode(this.definition, mode)
    return new RuleBook(definition, { ...this.#options, version: undefined, mode })
  }

  /** The overrides whose keys another counter would count without them. */
  overridesCountedApart(): readonly OwnLimits[] {
    const hasOtherCounters = this.coreRules.some(
      ({ name }) => isTierCounter(name) || isOverrideCounter(name),
    )
    return (hasOtherCounters ? this.definition.overrides : []).flatMap(
      ({ rule: name, key, limits, expiresMs }) => {
        const rule = this.#entries.get(name)?.rule
        if (rule === undefined) return []
        if (!isTiered(rule.limits) && !areTooLongForName(name, limits)) return []
        const isExact = !isPattern(key)
        return [{ rule: name, key: canonicalKey(rule, key), isExact, limits, expiresMs }]
      },
    )
  }

  /** The counters of the keys that have no limits of their own: one for each tier, or that of the rule. */
  countersOfTiers(rule: string): readonly string[] {
    const entry = this.#entries.get(rule)
    if (entry === undefined) return []
    return [...new Set([...entry.tiers.keys()].map((tier) => counterOfTier(entry.rule, tier)))]
  }

  /** The limits of a key in each tier of its rule. It has only one entry if they depend on no tier. */
  inEachTier(rule: string, key: string, nowMs: number): readonly Matched[] {
    const each = [...(this.#entries.get(rule)?.tiers.keys() ?? [])].flatMap((tier) => {
      return this.named(rule, key, () => undefined, nowMs, undefined, { tier }) ?? []
    })
    return each[0]?.tier === undefined ? each.slice(0, 1) : each
  }

  /**
   * Reads the limits in a check of a rule, or of a request without a rule. Returns undefined if there
   * are none or the rule does not exist.
   */
  readLimits(rule: string | undefined, limits: unknown): LimitSet | Rejection | undefined {
    if (limits === undefined) return undefined
    if (rule === undefined) return this.#requestLimits.read(this.#rulesForLimits, limits)
    const entry = this.#entries.get(rule)
    return entry && this.#requestLimits.read([entry.rule], limits)
  }

  /**
   * Resolves a check that names its rule and key. Returns undefined if the rule does not exist.
   * `limits`: those of the request.
   */
  named(
    rule: string,
    key: string,
    descriptor: (name: string) => string | undefined,
    nowMs: number,
    limits?: LimitSet,
    known?: KnownLimits,
  ): Matched | undefined {
    const entry = this.#entries.get(rule)
    if (entry === undefined) return undefined
    const facts = factsFromDescriptors(descriptor)
    const counted = countedKey(entry.rule, key)
    return findLimits(
      entry,
      counted,
      facts,
      nowMs,
      limits,
      known,
      counted === key ? undefined : key,
    )
  }

  /** The key under which a rule counts one that a check names: an IPv6 address counts as its visitor. */
  countedKey(rule: string, key: string): string {
    return countedKey(this.#entries.get(rule)?.rule ?? {}, key)
  }
}

/** Where the limits of a key are from; a `Matched` is one. */
interface LimitSource {
  readonly rule: { readonly name: string }
  readonly tier?: string | undefined
  readonly override?: { readonly key: string } | undefined
  readonly group?: Pick<KeyGroup, 'isCanary' | 'change'>
}

function inMode(definition: RulesDefinition, mode: WholeMode | undefined): RulesDefinition {
  if (mode === undefined) return definition
  const rules = definition.rules.map((rule) => (rule.mode === 'off' ? rule : { ...rule, mode }))
  return { ...definition, rules }
}

type RuleResolution = Matched | MissingKey | Unmatched

function resolveRule(
  entry: CountedRule,
  request: SegmentedRequest,
  nowMs: number,
  limits: LimitSet | undefined,
): RuleResolution {
  const { rule } = entry
  if (rule.mode === 'off') return { rule, why: 'off', detail: 'the rule is off' }
  if (request.facts.domain !== undefined && !selectsDescriptors(rule)) {
    return { rule, why: 'descriptor', detail: 'the rule has no match for descriptors' }
  }
  const mismatch = rule.match === undefined ? undefined : findMismatch(rule.match, request)
  if (mismatch !== undefined) return { rule, why: mismatch.why, detail: mismatch.detail }
  const facts = withOneHost(request.facts, rule.match)
  const keyResolution = resolveKey(rule, facts)
  if (keyResolution.type === 'key') {
    const ofRequest = rule.limitsFromRequest && limits
    const { key, exactKey } = keyResolution
    if (rule.hasExactKeys) return findLimits(entry, exactKey ?? key, facts, nowMs, ofRequest)
    return findLimits(entry, key, facts, nowMs, ofRequest, undefined, exactKey)
  }
  if (keyResolution.type === 'missing') return { rule, missing: keyResolution.missing }
  return { rule, why: keyResolution.why, detail: keyResolution.detail }
}

/** A rule for requests would deny each descriptor, which has no address or header. */
function selectsDescriptors({ match }: RuleDefinition): boolean {
  return match?.domain !== undefined || match?.descriptors !== undefined
}

/**
 * Removes repeated keys. If the rule applies to none of the alternatives, keeps the first reason.
 */
function distinct(found: readonly RuleResolution[]): readonly RuleResolution[] {
  if (found.length === 1) return found
  const applying = new Map(
    found.flatMap((one) => ('why' in one ? [] : [['key' in one ? one.key : undefined, one]])),
  )
  return applying.size === 0 ? found.slice(0, 1) : [...applying.values()]
}

function isSimple({ rule, tiers, overrides, runTimeKeys, grants, canaries }: CountedRule): boolean {
  if ((overrides ?? runTimeKeys ?? grants ?? canaries) !== undefined) return false
  if (hasDenyActions(rule) || (rule.regionLimits ?? rule.billingDay) !== undefined) return false
  if ((rule.adapt !== undefined && rule.priority === 'low') || hasSeveralParts(rule)) return false
  return rule.mode === 'enforce' && tiers.get(NO_TIER)?.counter === rule.name
}

type KeyResolution =
  Expansion | { readonly type: 'none'; readonly why: Unmatched['why']; readonly detail: string }

function resolveKey(
  { name, key, onMissingKey, skipsWithoutAnyKey }: RuleDefinition,
  facts: RequestFacts,
): KeyResolution {
  if (key === undefined) {
    return { type: 'none', why: 'no_key', detail: 'checks name the rule and a key themselves' }
  }
  const first = expandKey(key, name, facts)
  const hasFallback = first.type === 'missing' && typeof onMissingKey === 'object'
  const expansion = hasFallback ? expandKey(onMissingKey, name, facts, true) : first
  if (expansion.type === 'key') return expansion
  if (onMissingKey === 'skip' || skipsWithoutAnyKey) {
    return { type: 'none', why: 'key_missing_skip', detail: `${expansion.missing} is missing` }
  }
  if (!isPreflight(facts)) return expansion
  return { type: 'none', why: 'preflight', detail: `a CORS preflight has no ${expansion.missing}` }
}

/** Returns what is wrong with the name, if one is given and no rule has it. */
export function findUnknownRule(
  { definitions }: Pick<RuleBook, 'definitions'>,
  name: string | undefined,
): Rejection | undefined {
  const names = definitions.map((rule) => rule.name)
  return name === undefined || names.includes(name) ? undefined : unknownRuleRejection(name, names)
}
