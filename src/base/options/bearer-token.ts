import { timingSafeEqual } from 'node:crypto'

/** 32 hexadecimal characters are 128 bits, which cannot be guessed. */
const TOKEN_CHARS_MIN = 32
const TOKEN_CHARS_MAX = 512
/** Enough for every team and tool, with the old and the new token during a rotation. */
const TOKENS_MAX = 64
/** The characters that an `Authorization` field allows (RFC 6750, section 2.1). */
const TOKEN_PATTERN = /^[A-Za-z0-9._~+/-]+=*$/

/** Shorter than a token, so that a second token in the line is never shown as a name. */
const NAME_PATTERN = /^[\w.@-]{1,31}$/
const READ_ONLY = 'read-only'

const BEARER_PREFIX = /^bearer +/i

/** A token that grants access to a server. */
export interface Token {
  readonly secret: string
  /** Who uses it. Empty if the file does not say it. */
  readonly name: string
  /** Whether it only allows to read. */
  readonly isReadOnly: boolean
}

/**
 * Reads the tokens of a file, one per line. A name and the word `read-only` can follow. `where` names
 * the file in errors, which never contain a token.
 *
 * @throws Error that says how to fix an invalid file.
 */
export function parseTokens(text: string, where: string): readonly Token[] {
  const lines = text
    .split(/[\r\n]/)
    .map((line) => line.trim())
    .filter((line) => line !== '')
  const tokens = lines.map(parseLine)
  const invalidIndex = tokens.indexOf(undefined)
  if (tokens.length >= 1 && tokens.length <= TOKENS_MAX && invalidIndex < 0)
    return tokens as readonly Token[]
  const problem =
    invalidIndex < 0 ? `has ${tokens.length} tokens` : `token ${invalidIndex + 1} is not valid`
  throw new Error(
    `${where}: ${problem}; write 1 to ${TOKENS_MAX} tokens, one per line, each of ${TOKEN_CHARS_MIN} to ${TOKEN_CHARS_MAX} letters, digits and "._~+/-", such as the output of "openssl rand -hex 32"; a name and the word read-only can follow`,
  )
}

function parseLine(line: string): Token | undefined {
  const [secret = '', ...words] = line.split(/\s+/)
  const isReadOnly = words.at(-1) === READ_ONLY
  const [name = '', ...others] = isReadOnly ? words.slice(0, -1) : words
  const { length } = secret
  const isToken =
    length >= TOKEN_CHARS_MIN && length <= TOKEN_CHARS_MAX && TOKEN_PATTERN.test(secret)
  const isNamed = others.length === 0 && (name === '' || NAME_PATTERN.test(name))
  return isToken && isNamed ? { secret, name, isReadOnly } : undefined
}

/** What is wrong with an `Authorization` field. */
export type TokenError = 'missing' | 'wrong'

/** A set of valid tokens. */
export class BearerTokens {
  readonly #tokens: readonly { readonly padded: Buffer; readonly token: Token }[]

  /** A text is a token without a name. */
  constructor(tokens: readonly (Token | string)[]) {
    this.#tokens = tokens.map((one) => {
      const token = typeof one === 'string' ? { secret: one, name: '', isReadOnly: false } : one
      return { padded: Buffer.from(pad(token.secret)), token }
    })
  }

  /** Returns the token of an `Authorization` field, or what is wrong with it. */
  identify(authorization: string | undefined): Token | TokenError {
    if (authorization === undefined || !BEARER_PREFIX.test(authorization)) return 'missing'
    return this.find(authorization.replace(BEARER_PREFIX, '')) ?? 'wrong'
  }

  /** Whether this is a token that may change something. */
  allowsChanges(secret: string): boolean {
    return this.find(secret)?.isReadOnly === false
  }

  /** The time says nothing about the tokens: all are compared in full, and with equal lengths. */
  find(secret: string): Token | undefined {
    const given = pad(secret)
    let found: Token | undefined
    for (const { padded, token } of this.#tokens) {
      if (timingSafeEqual(padded, given)) found ??= token
    }
    return found
  }
}

const LENGTH_BYTES = 4
const PADDED = Buffer.alloc(LENGTH_BYTES + TOKEN_CHARS_MAX)

/** The length of the text, the text, and zeros. The next call overwrites the result. */
function pad(secret: string): Buffer {
  PADDED.fill(0).writeUInt32LE(secret.length)
  PADDED.write(secret, LENGTH_BYTES)
  return PADDED
}
