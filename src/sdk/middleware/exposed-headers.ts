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

/** A response of Node or Fastify. */
interface ResponseHeaders {
  hasHeader(name: string): boolean
  getHeader(name: string): unknown
}

/**
 * Returns the value of `Access-Control-Expose-Headers` with the fields of the limit added to those
 * of the app. Undefined if the response has no such fields, or is not for another origin.
 */
export function exposedHeaders(response: ResponseHeaders): string | undefined {
  if (!response.hasHeader('access-control-allow-origin')) return undefined
  const existing = `${response.getHeader(EXPOSE_HEADERS) ?? ''}`
  const listed = existing.toLowerCase().split(/\s*,\s*/)
  const added = LIMIT_HEADERS.filter(
    (name) => response.hasHeader(name) && !listed.includes(name.toLowerCase()),
  )
  if (added.length === 0) return undefined
  return [...(existing === '' ? [] : [existing]), ...added].join(', ')
}
