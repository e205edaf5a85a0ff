import { canonicalHost } from './host-name.ts'
import { type Network, networkOf, parseNetwork } from './ip-network.ts'
import { PatternIndex } from './pattern-index.ts'
import type { RequestPattern, SegmentedRequest } from './request-pattern.ts'
import { foldSelector } from './selector.ts'

/** Up to this many rules are compared one by one, which is faster than a search. */
const UNINDEXED_MAX = 4

/** A condition as text: it can hold only if one of the patterns matches one of the request's texts. */
interface Condition {
  /** Conditions about the same fact have the same `textsOf`. */
  readonly fact: string
  readonly patterns: readonly string[]
  readonly textsOf: (request: SegmentedRequest) => readonly string[]
}

/**
 * Preselects the rules that may apply to a request, so that the others cost it nothing. Each rule is
 * found by one of its conditions: the one that the fewest other rules have, too.
 */
export class RequestIndex<Rule> {
  readonly #rules: readonly Rule[]
  /** Positions in `#rules`. */
  readonly #unconditional: number[] = []
  readonly #facts: { textsOf: Condition['textsOf']; index: PatternIndex<number> }[] = []

  constructor(rules: readonly Rule[], matchOf: (rule: Rule) => RequestPattern | undefined) {
    this.#rules = rules
    if (rules.length <= UNINDEXED_MAX) return
    const conditions = rules.map((rule) => conditionsOf(matchOf(rule) ?? {}))
    const equals = Map.groupBy(conditions.flat(), idOf)
    const countOf = (condition: Condition) => equals.get(idOf(condition))?.length ?? 0
    const chosen = conditions.flatMap((ofRule, at) => {
      const [rarest] = ofRule.sort((a, b) => countOf(a) - countOf(b))
      if (rarest === undefined) this.#unconditional.push(at)
      return rarest === undefined ? [] : { ...rarest, at }
    })
    for (const group of Map.groupBy(chosen, ({ fact }) => fact).values()) {
      const patterns = group.flatMap(({ patterns, at }) => patterns.map((it) => [it, at] as const))
      const { textsOf } = group[0] as Condition
      this.#facts.push({ textsOf, index: new PatternIndex(patterns) })
    }
  }

  /** Includes every rule that matches one of the requests, in the order in which they were given. */
  candidates(requests: readonly SegmentedRequest[]): readonly Rule[] {
    if (this.#facts.length === 0) return this.#rules
    const positions = new Set(this.#unconditional)
    for (const request of requests) {
      for (const { textsOf, index } of this.#facts) {
        for (const text of textsOf(request))
          for (const at of index.matching(text)) positions.add(at)
      }
    }
    return [...positions].sort((a, b) => a - b).map((at) => this.#rules[at] as Rule)
  }
}

function idOf({ fact, patterns }: Condition): string {
  return `${fact} ${patterns}`
}

/** Of equally rare conditions the first is chosen, so those that are cheap to read come first. */
function conditionsOf({ domain, descriptors, path, host, client }: RequestPattern): Condition[] {
  const conditions: Condition[] = []
  const add = (fact: string, patterns: readonly string[], textsOf: Condition['textsOf']) =>
    conditions.push({ fact, patterns, textsOf })
  if (domain !== undefined) {
    add(
      'domain',
      [domainText(domain, descriptors ? [...descriptors.keys()] : ['*'])],
      ({ facts }) =>
        facts.domain === undefined ? [] : [domainText(facts.domain, facts.descriptorKeys ?? [])],
    )
  }
  if (path?.isLoose)
    add('loose path', [patternText(path.segments)], (one) => one.looseReadings.map(segmentsText))
  else if (path) add('path', [patternText(path.segments)], (one) => [segmentsText(one.segments)])
  if (host !== undefined) {
    add('host', [patternText(host.segments)], ({ facts }) =>
      (facts.host?.split(',') ?? []).map((one) => segmentsText(canonicalHost(one).split('.'))),
    )
  }
  if (client !== undefined)
    add('ip', client.networks.map(networkPattern), ({ facts }) => addressTexts(facts.ip ?? ''))
  for (const [name, expected] of descriptors ?? []) {
    const network = expected.includes('/') ? parseNetwork(expected) : undefined
    const patterns = [
      expected,
      foldSelector(expected),
      ...(network ? [networkPattern(network)] : []),
    ]
    add(`${network ? 'network' : 'descriptor'} ${name}`, patterns, ({ facts }) => {
      const value = facts.descriptor(name)
      if (value === undefined) return []
      // A program without types can pass any value.
      const text = String(value)
      return [text, foldSelector(text), ...(network ? addressTexts(text) : [])]
    })
  }
  return conditions
}

function domainText(domain: string, keys: readonly string[]): string {
  return `${domain} ${keys.toSorted()}`
}

function segmentsText(segments: readonly string[]): string {
  return `/${segments.join('/')}`
}

/** `**` also stands for no segment, so it includes its slash. */
function patternText(segments: readonly string[]): string {
  return segments.map((segment) => (segment === '**' ? '*' : `/${segment}`)).join('')
}

/** A network is a prefix of the bits of its addresses. */
function bitsText({ address, bits }: Network): string {
  const bytes = address.toByteArray().map((byte) => byte.toString(2).padStart(8, '0'))
  return `${address.kind()} ${bytes.join('').slice(0, bits)}`
}

function networkPattern(network: Network): string {
  return `${bitsText(network)}*`
}

function addressTexts(ip: string): readonly string[] {
  const client = networkOf(ip)
  return client === undefined ? [] : [bitsText(client)]
}
