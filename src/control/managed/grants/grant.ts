import { addressOfNetwork } from '../../../rules/matching/ip-address.ts'
import { hashedId, type KeyedRule, type Target } from '../limit-entry.ts'
import type { LimitIds } from '../limit-ids.ts'

/** What identifies a grant. The caller chooses `id`, and other keys may have the same one. */
export interface GrantName {
  readonly id: string
  readonly rule: string
  readonly key?: string | undefined
  /** Instead of the key, if only its hash is stored. */
  readonly key_hash?: string | undefined
}

/**
 * Extra tokens for one key, until its quota renews. Each grant is an entry of its own, so grants at
 * different nodes add up, and a repetition at another node writes the same entry.
 */
export interface Grant extends GrantName {
  readonly amount: number
  /** The unit of the calendar limit that it raises, such as `month`. */
  readonly per: string
  /** In UTC. */
  readonly expires: string
  /** The entry stays, so that a late repetition does not grant again. */
  readonly revoked?: true
}

/** Without `rule` at the top, the entry is not read as limits. */
export function grantText(grant: Grant): string {
  return JSON.stringify({ grant })
}

/** Undefined for all other entries. */
export function parseGrant(value: string | null | undefined): Grant | undefined {
  if (!value?.startsWith('{"grant":{')) return undefined
  try {
    const { grant } = JSON.parse(value) as { readonly grant: Grant }
    const { id, rule, key = '', key_hash: hash = '', amount, per, expires } = grant
    const hasTexts = [id, rule, key, hash, per, expires].every((text) => typeof text === 'string')
    const isValid = hasTexts && Number.isSafeInteger(amount) && amount > 0
    return isValid && Number.isFinite(Date.parse(expires)) ? grant : undefined
  } catch {
    return undefined
  }
}

/** Middleware counts the address 192.0.2.3 as 192.0.2.3/32, and operators write it in both ways. */
export function plainKey(key: string): string {
  return addressOfNetwork(key) ?? key
}

export function targetOfGrant({ rule: name, key = '', key_hash }: Omit<GrantName, 'id'>): Target {
  return key_hash === undefined
    ? { kind: 'key', name, key: plainKey(key) }
    : { kind: 'key', name, keyHash: key_hash }
}

export function entryIdOf(grant: GrantName, rule: KeyedRule, ids: LimitIds): string {
  const target = targetOfGrant(grant)
  return hashedId(
    'grant',
    ids.exactIdOf(target, rule) ?? ids.idOf(target, rule),
    grant.id.normalize(),
  )
}
