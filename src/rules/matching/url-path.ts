import { decodePercent, rawByteOf } from '../../base/byte-text.ts'

/** Requests to proxies have a complete URL, and every server must accept it (RFC 9112, 3.2.2). */
const URL_ORIGIN = /^[a-z][a-z0-9+.-]*:\/\/[^/?#]*/i

/**
 * Splits the path of a request like a server does: without the query, percent-decoded, with `.` and
 * `..` resolved, and without empty segments except the last. Otherwise a client could evade a rule
 * for `/login` with `//login`, `/x/../login`, `/%6cogin` or `http://host/login`.
 */
export function pathSegments(path: string): readonly string[] {
  return normalizeSegments(withoutQuery(path).split('/'))
}

function withoutQuery(path: string): string {
  return path.replace(URL_ORIGIN, '').split(/[?#]/, 1)[0] ?? ''
}

/**
 * Splits the path pattern of a rule in the same way. It has no query. Some editors save accents as
 * separate characters, but clients send them composed.
 */
export function patternSegments(pattern: string): readonly string[] {
  const segments = pattern.normalize().split('/')
  // A pattern can begin with `**` instead of a slash.
  return segments[0] === '' ? normalizeSegments(segments) : segments.map(decodePercent)
}

/** Routers such as Express ignore the case of a path and a slash at its end. */
export function looseSegments(segments: readonly string[]): readonly string[] {
  const end = segments.length > 2 && segments.at(-1) === '' ? -1 : segments.length
  return segments.slice(0, end).map((segment) => segment.toLowerCase())
}

/** What some routers take for a slash: Flask and Django `%2F`, and `new URL` a backslash. */
const SLASHES = /%2f|%5c|\\/gi
/** Java servers ignore the parameters of each segment: `/x/..;/login;id=1` is `/login`. */
const PARAMETERS = /(?:;|%3b)[^/]*/gi
const DISPUTED = /[;\\]|%(?:2[ef]|3b|5c)|\/\.\.?(?:\/|$)/i

/** The loose segments of a path, in each way in which a common router reads it. Most have only one. */
export function looseReadings(path: string): readonly (readonly string[])[] {
  const text = withoutQuery(path)
  if (!DISPUTED.test(text)) return [looseSegments(normalizeSegments(text.split('/')))]
  // Fastify 4 ignores all that follows a semicolon.
  const texts = [text, text.replaceAll(SLASHES, '/')].flatMap((one) => {
    return [one, one.replaceAll(PARAMETERS, ''), one.split(';', 1)[0] ?? '']
  })
  // Express resolves no dots: it serves `/files/../a` at `/files/*`.
  const unresolved = ['', ...text.split('/').filter(Boolean).map(decodePercent)]
  return [unresolved, ...texts.map((one) => normalizeSegments(one.split('/')))].map(looseSegments)
}

/**
 * Returns one text for each path, as browsers send it: `/%C3%9Cbersicht` for `/./Übersicht?page=2`. If it
 * is loose, paths that some router takes for one have one text.
 */
export function canonicalPath(path: string, isLoose = false): string {
  if (ALREADY_CANONICAL.test(path) && !(isLoose && /[A-Z;]|.\/$/.test(path))) return path
  if (!isLoose) return pathSegments(path).map(encodeSegment).join('/')
  const plain = withoutQuery(path).replaceAll(SLASHES, '/').replaceAll(PARAMETERS, '')
  return looseSegments(normalizeSegments(plain.split('/')))
    .map(encodeSegment)
    .join('/')
}

/** No empty or dotted segments, and nothing encoded. */
const ALREADY_CANONICAL = /^(?:\/[\w~!$&'()*+,;=:@-][\w~!$&'()*+,;=:@.-]*)*\/?$/

function normalizeSegments(rawSegments: readonly string[]): readonly string[] {
  const segments: string[] = ['']
  for (const [index, text] of rawSegments.entries()) {
    const segment = decodePercent(text)
    const isLast = index === rawSegments.length - 1
    if (segment === '..') {
      if (segments.length > 1) segments.pop()
    } else if (segment !== '' && segment !== '.') {
      segments.push(segment)
      continue
    }
    if (isLast) segments.push('')
  }
  return segments
}

/** Characters that browsers encode in a path, and `%`, `/` and `\\`, which have a meaning. */
const NEEDS_ENCODING = /[^\w~!$&'()*+,;=:@.|[\]-]/gu

const LONE_SURROGATE = /\p{Surrogate}/u

function encodeSegment(segment: string): string {
  return segment.replaceAll(NEEDS_ENCODING, (character) => {
    const byte = rawByteOf(character)
    if (byte !== undefined) return `%${byte.toString(16).toUpperCase()}`
    // `encodeURIComponent` throws for the other lone surrogates.
    return LONE_SURROGATE.test(character) ? character : encodeURIComponent(character)
  })
}
