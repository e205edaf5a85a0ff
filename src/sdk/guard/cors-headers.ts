import { RecentMap } from './recent-map.ts'

/** Reads a header field of a response. */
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

/**
 * A denial never reaches a handler of CORS that comes after the limit. So it gets the fields that the app
 * has last given to the same origin. An origin that the app does not allow gets none.
 */
export class AllowedOrigins {
  readonly #fields = new RecentMap<Readonly<Record<string, string>>>(ORIGINS_MAX)

  /** Call it with each response to a request that has an origin. */
  note(origin: string, header: HeaderOf): void {
    const [allowed, credentials] = [header(ALLOW_ORIGIN), header(ALLOW_CREDENTIALS)]
    if (!allowed || origin.length > ORIGIN_LENGTH_MAX) return
    const fields = { [ALLOW_ORIGIN]: `${allowed}` }
    this.#fields.set(origin, credentials ? { ...fields, [ALLOW_CREDENTIALS]: 'true' } : fields)
  }

  /** The fields that a denial lacks. */
  missingFields(origin: string | null | undefined, header: HeaderOf): [string, string][] {
    if (!origin || header(ALLOW_ORIGIN)) return []
    return Object.entries(this.#fields.get(origin) ?? {})
  }
}
