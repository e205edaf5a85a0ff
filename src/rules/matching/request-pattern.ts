import { canonicalHost } from './host-name.ts'
import { matchesMethod } from './http-method.ts'
import { containsNetwork, type Network, networkOf, parseNetwork } from './ip-network.ts'
import { NetworkTable } from './network-table.ts'
import type { RequestFacts } from './request-facts.ts'
import { foldSelector } from './selector.ts'
import {
  canonicalPath,
  looseReadings,
  looseSegments,
  pathSegments,
  patternSegments,
} from './url-path.ts'
import { matchesText, matchesWildcard, type WildcardSyntax } from './wildcard.ts'

/** The conditions of a rule. All given conditions must hold. */
export interface RequestPattern {
  readonly methods?: readonly string[]
  /** See `matchesPath`. */
  readonly path?: PathPattern
  /** See `findException`. */
  readonly exceptPaths?: readonly Pattern[]
  readonly host?: Pattern
  readonly client?: ClientPattern
  /** The domain of a descriptor of Envoy, which then has exactly the keys of `descriptors`. */
  readonly domain?: string
  /** Required values of descriptors, in any spelling. `*` matches any text, and a network its addresses. */
  readonly descriptors?: ReadonlyMap<string, string>
}

export interface Pattern {
  readonly text: string
  readonly segments: readonly string[]
}

export interface PathPattern extends Pattern {
  /** See `looseSegments`. */
  readonly isLoose?: true
}

/** Networks or addresses of clients. One of them must match. */
export interface ClientPattern {
  readonly text: string
  readonly networks: readonly Network[]
}

/** The first condition that does not hold, and why. */
export interface Mismatch {
  readonly why: 'method' | 'path' | 'host' | 'ip' | 'descriptor'
  readonly detail: string
}

/** A request whose path is split once for all rules. */
export class SegmentedRequest {
  readonly facts: RequestFacts
  #segments: readonly string[] | undefined
  #looseReadings: readonly (readonly string[])[] | undefined

  constructor(facts: RequestFacts) {
    this.facts = facts
  }

  get segments(): readonly string[] {
    this.#segments ??= pathSegments(this.facts.path ?? '')
    return this.#segments
  }

  get looseReadings(): readonly (readonly string[])[] {
    this.#looseReadings ??= looseReadings(this.facts.path ?? '')
    return this.#looseReadings
  }
}

export function pathPattern(text: string, isLoose = false): PathPattern {
  const segments = patternSegments(text)
  return isLoose ? { text, segments: looseSegments(segments), isLoose } : { text, segments }
}

export function hostPattern(text: string): Pattern {
  const name = canonicalHost(text)
  return { text: name, segments: name.split('.') }
}

/** Each text is a network or an address, which validation guarantees. */
export function clientPattern(texts: readonly string[]): ClientPattern {
  const networks = texts.map(parseNetwork).filter((network) => network !== undefined)
  return { text: texts.join(' or '), networks }
}

/** Returns the first condition that does not hold, or undefined if all hold. */
export function findMismatch(
  pattern: RequestPattern,
  request: SegmentedRequest,
): Mismatch | undefined {
  const { method, path, host, ip } = request.facts
  if (pattern.methods !== undefined && !matchesMethod(pattern.methods, method ?? '')) {
    const expected = pattern.methods.join(' or ')
    return { why: 'method', detail: `${method ?? 'no method'} is not ${expected}` }
  }
  if (pattern.path !== undefined) {
    if (path === undefined || !matchesPathPattern(pattern.path, request)) {
      return { why: 'path', detail: `${path ?? 'no path'} does not match ${pattern.path.text}` }
    }
  }
  const exception = pattern.exceptPaths && findException(pattern.exceptPaths, request)
  if (exception !== undefined) {
    return { why: 'path', detail: `${path} is left out by ${exception.text}` }
  }
  if (pattern.host !== undefined && findHost(pattern.host, host) === undefined) {
    return { why: 'host', detail: `${host ?? 'no host'} does not match ${pattern.host.text}` }
  }
  if (pattern.client !== undefined && !isClientIn(pattern.client, ip)) {
    return { why: 'ip', detail: `${ip ?? 'no address'} is not in ${pattern.client.text}` }
  }
  if (pattern.domain !== undefined) {
    const mismatch = findDomainMismatch(pattern, request.facts)
    if (mismatch !== undefined) return mismatch
  }
  for (const [name, expected] of pattern.descriptors ?? []) {
    const value = request.facts.descriptor(name)
    if (value === undefined || !matchesValue(expected, value)) {
      return { why: 'descriptor', detail: `${name} is ${value ?? 'missing'}, not ${expected}` }
    }
  }
  return undefined
}

function findDomainMismatch(
  { domain, descriptors }: RequestPattern,
  facts: RequestFacts,
): Mismatch | undefined {
  if (facts.domain !== domain) {
    return {
      why: 'descriptor',
      detail: `the domain is ${facts.domain ?? 'missing'}, not ${domain}`,
    }
  }
  if (descriptors === undefined) return undefined
  const { descriptorKeys = [] } = facts
  const expected = [...descriptors.keys()]
  const isEqual =
    descriptorKeys.length === expected.length &&
    expected.every((key, index) => {
      return facts.hasUnorderedKeys ? descriptorKeys.includes(key) : key === descriptorKeys[index]
    })
  if (isEqual) return undefined
  const detail = `the descriptor has ${descriptorKeys.join(', ') || 'no keys'}, not ${expected.join(', ')}`
  return { why: 'descriptor', detail }
}

function matchesPathPattern({ segments, isLoose }: PathPattern, request: SegmentedRequest) {
  if (!isLoose) return matchesPath(segments, request.segments)
  return request.looseReadings.some((reading) => matchesPath(segments, reading))
}

/** Some servers take these for the end of a segment, or decode them twice. */
const AMBIGUOUS_IN_PATH = /;|%(?:2F|5C|3B|25)/

/**
 * The pattern that leaves the request out. Only a path in its plain spelling can be left out:
 * `/admin/../assets/a` is below `/assets` for nginx, but below `/admin` for Express.
 */
function findException(
  patterns: readonly Pattern[],
  { facts }: SegmentedRequest,
): Pattern | undefined {
  const [path = ''] = (facts.path ?? '').split('?', 1)
  if (path === '' || AMBIGUOUS_IN_PATH.test(path)) return undefined
  const segments = pathSegments(path)
  const found = patterns.find((pattern) => matchesPath(pattern.segments, segments))
  return found !== undefined && canonicalPath(path, false) === path ? found : undefined
}

/** The host that matches, of those that proxies list. Without a pattern, the first. */
function findHost(pattern: Pattern | undefined, hosts: string | undefined): string | undefined {
  if (pattern === undefined) return hosts?.split(',', 1)[0]
  return hosts?.split(',').find((host) => matchesHost(pattern.segments, canonicalHost(host)))
}

/** Returns the facts with the one host that a matching rule is for. */
export function withOneHost(
  facts: RequestFacts,
  pattern: RequestPattern | undefined,
): RequestFacts {
  if (facts.host?.includes(',') !== true) return facts
  return { ...facts, host: findHost(pattern?.host, facts.host) }
}

/** Not a property of the pattern, because definitions are hashed and copied between threads. */
const NETWORK_TABLES = new WeakMap<ClientPattern, NetworkTable<true>>()

function isClientIn(pattern: ClientPattern, ip: string | undefined): boolean {
  const client = networkOf(ip ?? '')
  if (client === undefined) return false
  const table = NETWORK_TABLES.getOrInsertComputed(pattern, ({ networks }) => {
    return new NetworkTable(networks.map((network) => ({ network, isAddress: false, value: true })))
  })
  return table.find(client, Boolean) === true
}

function matchesValue(expected: string, value: string): boolean {
  if (matchesText(expected, value)) return true
  if (typeof value === 'string' && matchesText(foldSelector(expected), foldSelector(value)))
    return true
  const network = expected.includes('/') ? parseNetwork(expected) : undefined
  const client = network && networkOf(value)
  return network !== undefined && client !== undefined && containsNetwork(network, client)
}

/**
 * Patterns for the segments of paths and hosts. `*` matches any text within a segment. A segment
 * `*` matches one segment that is not empty. `**` matches any number of segments, including none.
 */
const SEGMENT_SYNTAX: WildcardSyntax<string, string> = {
  isAny: (part) => part === '**',
  matchesOne: (part, item) => (part === '*' ? item !== '' : matchesText(part, item)),
}

/** `/v1/**` matches `/v1`, `/v1/` and `/v1/a/b`. `/v1/*` matches `/v1/a` only. */
function matchesPath(pattern: readonly string[], segments: readonly string[]): boolean {
  return matchesWildcard(pattern, segments, SEGMENT_SYNTAX)
}

/** `*.example.com` matches `api.example.com`. */
function matchesHost(pattern: readonly string[], host: string): boolean {
  return matchesWildcard(pattern, host.split('.'), SEGMENT_SYNTAX)
}
