import {
  decodeHashSecrets,
  encodeHashSecrets,
  HASH_SECRETS_BYTES,
  type HashSecrets,
} from '../hash-secrets.ts'
import {
  type ClusterKey,
  clusterKeyOf,
  idOf,
  KEYS_MAX,
  type Keyring,
  RETIRED_KEYS_MAX,
  type RetiredKey,
} from './keyring.ts'

// A keyring as text; see docs/internals/formats.md. Each value follows its id, which is
// also its checksum. The last line shows that the file is complete: a node may read it while it is
// being copied, and a missing line would remove a key.

const TITLE = 'weir keyring'
const VERSION = 1
const END = 'end'
const COMMENT = '# Keep this file secret, and change it with "weir keyring".'
/** A comment, because version 1 has no such line. */
const OTHER_HASHES = '# or hashes'
const RESTORE = 'copy the file again from a node that works'

interface Line {
  readonly number: number
  readonly words: readonly string[]
}

type Entry =
  | { readonly kind: 'hashes'; readonly id: string; readonly bytes: Buffer }
  | ({ readonly kind: 'primary' | 'accepted' } & ClusterKey)
  | ({ readonly kind: 'retired' } & RetiredKey)

export function formatKeyring(keyring: Keyring): string {
  const { hashSecrets, otherHashes = [], keys, primary, retired } = keyring
  const line = (kind: string, id: string, value: Uint8Array) =>
    `${kind} ${id} ${Buffer.from(value).toString('base64url')}`
  const hashes = encodeHashSecrets(hashSecrets)
  return [
    `${TITLE} ${VERSION}`,
    COMMENT,
    line('hashes', idOf(hashes), hashes),
    ...otherHashes.map(encodeHashSecrets).map((other) => line(OTHER_HASHES, idOf(other), other)),
    ...keys.map(({ id, bytes }) => line(id === primary.id ? 'primary' : 'accepted', id, bytes)),
    ...retired.map(({ id, signingKey, untilMs }) => {
      return `${line('retired', id, signingKey)} ${new Date(untilMs).toISOString()}`
    }),
    `${END}\n`,
  ].join('\n')
}

/** Whether the text is meant to be a keyring, of any version. */
export function isKeyringText(text: string): boolean {
  return linesOf(text)[0]?.words.slice(0, 2).join(' ') === TITLE
}

/**
 * `where` names the file in errors. They never quote it, because each word may be secret.
 *
 * @throws Error that says what is wrong, in which line, and what to do.
 */
export function parseKeyring(text: string, where: string): Keyring {
  const [title, ...lines] = linesOf(text)
  if (title?.words.join(' ') !== `${TITLE} ${VERSION}`) {
    throw new Error(
      `${where}: is not a keyring of version ${VERSION}: use the release of Weir that has written it, or ${RESTORE}`,
    )
  }
  if (lines.pop()?.words.join(' ') !== END)
    throw new Error(`${where}: is incomplete, because its last line is not "${END}": ${RESTORE}`)
  const ids = new Set<string>()
  const entries = lines.map(({ number, words }) => {
    const entry = parseEntry(words)
    const problem = typeof entry === 'string' ? entry : 'repeats an earlier line'
    if (typeof entry === 'string' || ids.has(entry.id))
      throw new Error(`${where}, line ${number}: ${problem}: ${RESTORE}`)
    ids.add(entry.id)
    return entry
  })
  const otherHashes = parseOtherHashes(text)
  return { ...toKeyring(entries, where), ...(otherHashes.length > 0 && { otherHashes }) }
}

function parseOtherHashes(text: string): HashSecrets[] {
  const lines = text.matchAll(new RegExp(`${OTHER_HASHES}\\s+(\\S+)\\s+(\\S+)`, 'g'))
  return [...lines].flatMap(([, ...words]) => {
    const entry = parseEntry(['hashes', ...words])
    return typeof entry !== 'string' && entry.kind === 'hashes'
      ? decodeHashSecrets(entry.bytes)
      : []
  })
}

function toKeyring(entries: readonly Entry[], where: string): Keyring {
  const only = (kind: 'hashes' | 'primary') => {
    const [entry, ...others] = entries.filter((one) => one.kind === kind)
    if (entry !== undefined && 'bytes' in entry && others.length === 0) return entry
    throw new Error(`${where}: needs exactly one line that begins with "${kind}": ${RESTORE}`)
  }
  const hashSecrets = decodeHashSecrets(Buffer.from(only('hashes').bytes))
  const primary = only('primary')
  const keys = entries.filter((entry) => entry.kind === 'primary' || entry.kind === 'accepted')
  const retired = entries.filter((entry) => entry.kind === 'retired')
  if (keys.length > KEYS_MAX || retired.length > RETIRED_KEYS_MAX) {
    throw new Error(
      `${where}: has more than ${KEYS_MAX} keys or ${RETIRED_KEYS_MAX} retired ones: delete the lines of those that no node uses`,
    )
  }
  return { hashSecrets, keys: keys as readonly ClusterKey[], primary, retired }
}

/** Returns the problem if the line is not valid. */
function parseEntry([kind, id = '', value = '', ...rest]: readonly string[]): Entry | string {
  const bytes = Buffer.from(value, 'base64url')
  const damaged = 'is damaged, because its value does not match its id'
  switch (kind) {
    case 'hashes': {
      const isValid = rest.length === 0 && idOf(bytes) === id && bytes.length === HASH_SECRETS_BYTES
      return isValid ? { kind, id, bytes } : damaged
    }
    case 'primary':
    case 'accepted':
      return rest.length === 0 && clusterKeyOf(bytes).id === id ? { kind, id, bytes } : damaged
    case 'retired': {
      if (idOf(bytes) !== id) return damaged
      const time = rest.join(' ')
      const untilMs = /^\d{4}-\d\d-\d\dT[\d:.]+Z$/.test(time) ? Date.parse(time) : Number.NaN
      if (Number.isNaN(untilMs)) return 'does not end with a time such as 2026-12-31T12:00:00Z'
      return { kind, id, signingKey: bytes, untilMs }
    }
    default:
      return 'does not begin with "hashes", "primary", "accepted" or "retired"'
  }
}

/** Without empty lines and comments. */
function linesOf(text: string): Line[] {
  return text.split(/\r\n|\r|\n/).flatMap((line, at) => {
    const content = line.trim()
    return content === '' || content.startsWith('#')
      ? []
      : { number: at + 1, words: content.split(/\s+/) }
  })
}
