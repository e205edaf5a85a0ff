import { createHash } from 'node:crypto'
import { RULE_NAME_BYTES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { OVERRIDE_HASH_LENGTH } from '../book/counter-name.ts'

/** Nodes send the name with a separator and a hash. */
const NAME_LENGTH_MAX = RULE_NAME_BYTES_MAX - 1 - OVERRIDE_HASH_LENGTH
const HASH_LENGTH = 8

/**
 * Names such as `shop.plan.user.hour`. A name that is too long or already taken ends with a hash of
 * its parts, so it stays the same when other limits change.
 */
export class RuleNames {
  readonly #taken = new Set<string>()

  create(parts: readonly string[], distinction: string): string {
    const name = parts.map(toWord).join('.')
    const isFree = name.length <= NAME_LENGTH_MAX && !this.#taken.has(name)
    const unique = isFree
      ? name
      : `${name.slice(0, NAME_LENGTH_MAX - HASH_LENGTH - 1)}-${hash(distinction)}`
    this.#taken.add(unique)
    return unique
  }
}

/** Replaces what names of rules cannot contain. */
function toWord(text: string): string {
  const plain = text
    .normalize('NFKD')
    .replace(/\p{Mark}/gu, '')
    .toLowerCase()
  const word = plain.replace(/[^a-z0-9._-]+/g, '-').replace(/^[._-]+|[._-]+$/g, '')
  return word === '' ? 'any' : word
}

function hash(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, HASH_LENGTH)
}
