import { ENTRY_ID_LENGTH } from '../../../cluster/entries/entry-id.ts'
import { canonicalKey, exactCanonicalKey } from '../../rules/matching/key-template.ts'
import type { HashSecrets } from '../../runtime/cluster/hash-secrets.ts'
import { SECRET_NAME_LENGTH } from '../store/log-format.ts'
import { hashedId, type KeyedRule, type Target } from './limit-entry.ts'

const HASH_SEPARATOR = '.'

/**
 * Gives entries their ids. Two nodes that set the same thing use the same id, so the last of them
 * wins. The id of a key is a hash that needs the cluster's secret. Others cannot test which keys have
 * limits.
 */
export class LimitIds {
  readonly #secret: string
  /** Differs for each secret, and does not reveal it. */
  readonly secretName: string

  constructor({ limitIdSecret }: HashSecrets) {
    this.#secret = Buffer.from(limitIdSecret).toString('base64url')
    this.secretName = hashedId('secret of limits', this.#secret).slice(0, SECRET_NAME_LENGTH)
  }

  idOf({ kind, name, key, keyHash }: Target, rule: KeyedRule): string {
    if (keyHash !== undefined) return this.idOfHash(keyHash)
    if (key === undefined) return hashedId(kind, name, '')
    // Normalizes the key, because some editors save an accent as a separate character.
    return hashedId(this.#secret, kind, name, canonicalKey(rule, key).normalize())
  }

  /** The id of this one spelling of the key: see `StoredIds`. Undefined if it is that of `idOf`. */
  exactIdOf({ kind, name, key }: Target, rule: KeyedRule): string | undefined {
    if (key === undefined) return undefined
    const exact = exactCanonicalKey(rule, key)
    if (exact === canonicalKey(rule, key)) return undefined
    return hashedId(this.#secret, kind, name, exact.normalize())
  }

  /** What is stored and shown of a key instead of its text. `id`: that of its limits. */
  hashOf(id: string): string {
    return `${id}${HASH_SEPARATOR}${this.secretName}`
  }

  /** The inverse of `hashOf`. */
  idOfHash(hash: string): string {
    return hash.slice(0, ENTRY_ID_LENGTH)
  }

  /** Whether the text is the hash of a key, made with this secret. */
  isHash(text: string): boolean {
    return HASH.test(text) && text.endsWith(`${HASH_SEPARATOR}${this.secretName}`)
  }
}

const HASH = new RegExp(`^[\\w-]{${ENTRY_ID_LENGTH}}\\.[\\w-]{${SECRET_NAME_LENGTH}}$`)
