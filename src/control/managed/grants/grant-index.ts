import { sumOfGrants } from '../../../rules/book/key-grants.ts'
import type { GrantedTokens, KeyGrants, TimedGrant } from '../../../rules/book/run-time-limits.ts'
import { canonicalKey } from '../../../rules/matching/key-template.ts'
import { BILLING_UNITS, isBillingUnit } from '../../../rules/values/billing-calendar.ts'
import { DAY_MS } from '../../../rules/values/calendar-unit.ts'
import type { KeyedRule } from '../limit-entry.ts'
import type { LimitIds } from '../limit-ids.ts'
import { type Grant, plainKey, targetOfGrant } from './grant.ts'

type Ids = Pick<LimitIds, 'idOf' | 'exactIdOf'>

export interface IndexedGrant extends TimedGrant {
  readonly entryId: string
  readonly grant: Grant
  /** With any billing day, it has ended by then. */
  readonly latestEndMs: number
}

/** All grants, also those that have ended. A key without a grant needs no memory here. */
export class GrantIndex {
  /** By the id of the entry. */
  readonly all = new Map<string, IndexedGrant>()
  /** The rules that have had grants. */
  readonly rules = new Map<string, GrantsOfRule>()
  readonly #ids: Ids
  readonly #ruleNamed: (name: string) => KeyedRule

  constructor(ids: Ids, ruleNamed: (name: string) => KeyedRule) {
    this.#ids = ids
    this.#ruleNamed = ruleNamed
  }

  /** `grant`: undefined if the entry is removed, or is something else. */
  set(entryId: string, grant: Grant | undefined): void {
    const former = this.all.get(entryId)
    if (former !== undefined) {
      this.rules.get(former.grant.rule)?.remove(former)
      this.all.delete(entryId)
    }
    if (grant === undefined) return
    const { rule, per, amount } = grant
    const expiresMs = Date.parse(grant.expires)
    const latestEndMs = expiresMs + longestDelayMs(per)
    const indexed = {
      entryId,
      grant,
      per,
      amount,
      expiresMs,
      latestEndMs,
      endMs: expiresMs,
      knownFor: undefined,
    }
    const ofRule = this.rules.get(rule) ?? new GrantsOfRule(this.#ruleNamed(rule), this.#ids)
    this.rules.set(rule, ofRule)
    this.all.set(entryId, indexed)
    ofRule.add(indexed)
  }
}

interface GrantsOfKey {
  readonly grants: IndexedGrant[]
  sum: Sum | undefined
}

/** What a key is granted between two expiries. */
interface Sum {
  readonly fromMs: number
  readonly untilMs: number
  readonly tokens: GrantedTokens | undefined
}

class GrantsOfRule implements KeyGrants {
  readonly #rule: KeyedRule
  readonly #ids: Ids
  readonly #byId = new Map<string, GrantsOfKey>()
  /** While all grants have the text of their key, a check needs no hash. */
  readonly #byText = new Map<string, GrantsOfKey>()
  #hashedCount = 0
  #lastExpiryMs = 0

  constructor(rule: KeyedRule, ids: Ids) {
    this.#rule = rule
    this.#ids = ids
  }

  find(key: string, nowMs: number, exactKey?: string): GrantedTokens | undefined {
    const ofKey = nowMs < this.#lastExpiryMs ? this.#ofRequest(key, exactKey) : undefined
    if (ofKey === undefined) return undefined
    if (ofKey.sum === undefined || nowMs < ofKey.sum.fromMs || nowMs >= ofKey.sum.untilMs)
      ofKey.sum = sumAt(ofKey.grants, nowMs)
    return ofKey.sum.tokens
  }

  list(key: string, exactKey?: string): readonly IndexedGrant[] {
    return this.#ofRequest(key, exactKey)?.grants ?? []
  }

  add(indexed: IndexedGrant): void {
    const { grant } = indexed
    const id = this.#ids.idOf(targetOfGrant(grant), this.#rule)
    const ofKey = this.#byId.get(id) ?? { grants: [], sum: undefined }
    this.#lastExpiryMs = Math.max(this.#lastExpiryMs, indexed.latestEndMs)
    ofKey.grants.push(indexed)
    ofKey.sum = undefined
    this.#byId.set(id, ofKey)
    if (grant.key === undefined) this.#hashedCount += 1
    else this.#byText.set(this.#textOf(grant.key), ofKey)
  }

  remove(indexed: IndexedGrant): void {
    const { grant } = indexed
    const id = this.#ids.idOf(targetOfGrant(grant), this.#rule)
    const ofKey = this.#byId.get(id) as GrantsOfKey
    ofKey.grants.splice(ofKey.grants.indexOf(indexed), 1)
    ofKey.sum = undefined
    if (ofKey.grants.length === 0) this.#byId.delete(id)
    if (grant.key === undefined) this.#hashedCount -= 1
    else if (ofKey.grants.every((other) => other.grant.key === undefined))
      this.#byText.delete(this.#textOf(grant.key))
  }

  /** A grant of the previous release may have only the hash of one spelling. It applies to that one. */
  #ofRequest(key: string, exactKey: string | undefined): GrantsOfKey | undefined {
    const ofKey = this.#ofKey(key)
    if (exactKey === undefined || this.#hashedCount === 0) return ofKey
    const target = targetOfGrant({ rule: this.#rule.name, key: exactKey })
    const spelled = this.#byId.get(this.#ids.exactIdOf(target, this.#rule) ?? '')
    if (ofKey === undefined || spelled === undefined) return ofKey ?? spelled
    return { grants: [...ofKey.grants, ...spelled.grants], sum: undefined }
  }

  #ofKey(key: string): GrantsOfKey | undefined {
    if (this.#hashedCount === 0) return this.#byText.get(this.#textOf(key))
    return this.#byId.get(this.#ids.idOf(targetOfGrant({ rule: this.#rule.name, key }), this.#rule))
  }

  #textOf(key: string): string {
    return canonicalKey(this.#rule, plainKey(key)).normalize()
  }
}

function sumAt(all: readonly IndexedGrant[], nowMs: number): Sum {
  let fromMs = 0
  let untilMs = Number.POSITIVE_INFINITY
  for (const atMs of all.flatMap(({ expiresMs, latestEndMs }) => [expiresMs, latestEndMs])) {
    if (atMs <= nowMs) fromMs = Math.max(fromMs, atMs)
    else untilMs = Math.min(untilMs, atMs)
  }
  const grants = all.filter(({ grant, latestEndMs }) => !grant.revoked && nowMs < latestEndMs)
  if (grants.length === 0) return { fromMs, untilMs, tokens: undefined }
  const sum = sumOfGrants(grants.filter(({ expiresMs }) => nowMs < expiresMs))
  const expired = grants.filter(({ expiresMs }) => expiresMs <= nowMs)
  return { fromMs, untilMs, tokens: expired.length === 0 ? sum : { ...sum, expired } }
}

/** A new billing day postpones a renewal by less than a period. */
function longestDelayMs(per: string): number {
  return isBillingUnit(per) ? BILLING_UNITS[per].months * 31 * DAY_MS : 0
}
