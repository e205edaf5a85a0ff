import type { IncomingHttpHeaders } from 'node:http'
import type { BearerTokens, Token, TokenError } from '../../../base/options/bearer-token.ts'
import type { RejectedRequests } from '../../../telemetry/metrics/rejected-requests.ts'
import { arrivesLocally } from '../listen-address.ts'
import { type Problem, problem } from '../problem.ts'
import { type Head, isFromBrowser, isPassedOn } from './browsers.ts'

/** Carries the token where `Authorization` belongs to the limited client. */
export const TOKEN_HEADER = 'weir-token'

/** The tokens of a listener for checks, which can change while it runs. */
export interface DataTokens {
  current(): BearerTokens
  onChange(listener: () => void): void
}

export interface DataAccess {
  /** Absent: no token is required. */
  readonly tokens?: DataTokens | undefined
  /** Whether other machines may call without a token. Default: false. */
  readonly isOpen?: boolean | undefined
}

/** A proxy passes on the headers of its client, so its `Authorization` does not count. */
export type Caller = 'client' | 'proxy' | 'either'

export interface Refusal {
  readonly problem: Problem
  /** The value of `WWW-Authenticate`. */
  readonly challenge?: string
}

export function unauthorized(reason: TokenError, detail: string): Refusal {
  const challenge = `Bearer realm="weir"${reason === 'wrong' ? ', error="invalid_token"' : ''}`
  return { problem: problem('unauthorized', detail), challenge }
}

const MISSING = unauthorized(
  'missing',
  'This server requires a token: send the header "Authorization: Bearer <token>" (clients and weir: set WEIR_TOKEN).',
)
const MISSING_OF_PROXY = unauthorized(
  'missing',
  'This server requires a token: let the proxy send the header "Weir-Token: <token>".',
)
const WRONG = unauthorized(
  'wrong',
  'The token is not valid on this node: send one from its --data-token-file.',
)
const ONLY_LOCAL = unauthorized(
  'missing',
  'This node answers only its own machine: give it a dataTokenFile, or set openAccess.',
)
const READ_ONLY: Refusal = {
  problem: problem(
    'read_only_token',
    'This token only allows to read, but checks change counts: use another one, or remove "read-only" from its line in the --data-token-file.',
  ),
}
const BROWSER: Refusal = {
  problem: problem(
    'foreign_origin',
    'A web page may have sent this request: send it from a program such as curl. A proxy that passes on the headers of a browser must add X-Forwarded-For.',
  ),
}

/**
 * Decides who may use a listener for checks. Unlike the admin server, it rejects a wrong token at once. After
 * a delay, the deadline of a client would have passed, and it would take its own error for a failure
 * of the limiter.
 */
export class DataAuth {
  readonly tokens: DataTokens | undefined
  readonly #isOpen: boolean
  readonly #rejectedRequests: Pick<RejectedRequests, 'countUnauthorized'>

  constructor(
    { tokens, isOpen = false }: DataAccess,
    rejectedRequests: Pick<RejectedRequests, 'countUnauthorized'>,
  ) {
    this.tokens = tokens
    this.#isOpen = isOpen
    this.#rejectedRequests = rejectedRequests
  }

  /** Undefined if the request is accepted. */
  refusalOf(head: Head, caller: Caller): Refusal | undefined {
    const { headers } = head
    if (this.tokens !== undefined) {
      const authorization = caller === 'proxy' ? undefined : headers.authorization
      const refusal = this.refusalOfToken(headers[TOKEN_HEADER], authorization)
      return refusal === MISSING && caller === 'proxy' ? MISSING_OF_PROXY : refusal
    }
    // A program can open `node.app` at any address.
    if (!this.#isOpen && !arrivesLocally(head.socket)) return ONLY_LOCAL
    return isFromBrowser(headers) && (caller === 'client' || !isPassedOn(head))
      ? BROWSER
      : undefined
  }

  /** The same for the values of `TOKEN_HEADER` and `Authorization`. */
  refusalOfToken(secret: unknown, authorization: string | undefined): Refusal | undefined {
    const token = this.#identify(secret, authorization)
    if (typeof token !== 'string') return token?.isReadOnly ? READ_ONLY : undefined
    this.#rejectedRequests.countUnauthorized(token)
    return token === 'wrong' ? WRONG : MISSING
  }

  /** Whether these header fields of a client have the token, or need none. */
  accepts(headers: IncomingHttpHeaders): boolean {
    const token = this.#identify(headers[TOKEN_HEADER], headers.authorization)
    return typeof token !== 'string' && !token?.isReadOnly
  }

  /** Undefined if no token is required. */
  #identify(secret: unknown, authorization: string | undefined): Token | TokenError | undefined {
    const tokens = this.tokens?.current()
    if (tokens === undefined) return undefined
    if (typeof secret === 'string') return tokens.find(secret) ?? 'wrong'
    return tokens.identify(authorization)
  }
}
