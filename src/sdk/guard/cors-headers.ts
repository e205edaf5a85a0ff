import type { WarningLog } from '../client/warning-log.ts'
import { RecentMap } from './recent-map.ts'

/** Reads a header field of a request or response. */
export type HeaderOf = (name: string) => unknown

/** The fields that browsers show to scripts of other origins only if the response lists them. */
const LIMIT_HEADERS = [
  'RateLimit',
  'RateLimit-Policy',
  'Retry-After',
  'X-RateLimit-Limit',
  'X-RateLimit-Remaining',
  'X-RateLimit-Reset',
]

export const EXPOSE_HEADERS = 'access-control-expose-headers'
export const ALLOW_ORIGIN = 'access-control-allow-origin'
const ALLOW_CREDENTIALS = 'access-control-allow-credentials'
const ORIGINS_MAX = 1_000
/** A scheme, the longest host name and a port. */
const ORIGIN_LENGTH_MAX = 300

/**
 * Returns the value of `Access-Control-Expose-Headers` with the fields of the limit added to those
 * of the app. Undefined if the response has no such fields.
 */
export function exposedHeaders(header: HeaderOf): string | undefined {
  const existing = `${header(EXPOSE_HEADERS) ?? ''}`
  const listed = existing.toLowerCase().split(/\s*,\s*/)
  const added = LIMIT_HEADERS.filter((name) => header(name) && !listed.includes(name.toLowerCase()))
  if (added.length === 0) return undefined
  return [...(existing === '' ? [] : [existing]), ...added].join(', ')
}

/** The origins whose scripts may read denials, such as `https://app.example`. `*` is all of them. */
export type Origins = readonly string[] | '*'

const ORIGIN = /^(\*|[a-z][a-z\d+.-]*:\/\/[\w.:[\]-]+\/?)$/i

export const ORIGINS_OPTION = {
  expected: `"*" or a list of up to ${ORIGINS_MAX} origins without path or pattern, such as ["https://app.example"]`,
  accepts: (value: unknown) =>
    value === '*' ||
    (Array.isArray(value) &&
      value.length <= ORIGINS_MAX &&
      value.every((origin) => typeof origin === 'string' && ORIGIN.test(origin))),
}

/** Writes the origins as browsers do: in lower case, without a final slash or a default port. */
export function originSet(origins: Origins | undefined): ReadonlySet<string> {
  const needless = /((?<=^https:.*):443|(?<=^http:.*):80)?\/?$/
  return new Set([origins ?? []].flat().map((one) => one.toLowerCase().replace(needless, '')))
}

type Fields = Readonly<Record<string, string>>

/** A denial never reaches a CORS handler that comes after the limit, so it gets its fields here. */
export class AllowedOrigins {
  readonly #lastSent = new RecentMap<Fields>(ORIGINS_MAX)
  readonly #warnings: WarningLog

  constructor(warnings: WarningLog) {
    this.#warnings = warnings
  }

  /** Call it with each response to a request that has an origin. */
  note(origin: string, header: HeaderOf): void {
    const allowed = header(ALLOW_ORIGIN)
    if (!allowed || origin.length > ORIGIN_LENGTH_MAX) return
    this.#lastSent.set(origin, corsFields(`${allowed}`, `${header(ALLOW_CREDENTIALS)}` === 'true'))
  }

  /** The fields that a denial lacks: by the option `origins`, or else as the app last sent them. */
  missingFields(listed: ReadonlySet<string>, ofRequest: HeaderOf, header: HeaderOf): Fields {
    const origin = `${ofRequest('origin') ?? ''}`
    if (origin === '' || header(ALLOW_ORIGIN)) return {}
    const allowed = [origin, '*'].find((one) => listed.has(one))
    const fields = allowed ? corsFields(allowed, allowed !== '*') : this.#lastSent.get(origin)
    if (fields) return { vary: header('vary') ? `${header('vary')}, Origin` : 'Origin', ...fields }
    const host = ofRequest('host') ?? ofRequest(':authority')
    if (origin.endsWith(`://${host}`) || ofRequest('sec-fetch-site') === 'same-origin') return {}
    this.#warnings.once(
      'A denial for another origin has no CORS fields. Unless they are added later, browsers cannot read it: put the CORS handler first, before the limit, or list your origins in the option "origins".',
    )
    return {}
  }
}

function corsFields(origin: string, hasCredentials: boolean): Fields {
  return { [ALLOW_ORIGIN]: origin, ...(hasCredentials && { [ALLOW_CREDENTIALS]: 'true' }) }
}
