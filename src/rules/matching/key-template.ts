import { createHash } from 'node:crypto'
import { isIP } from 'node:net'
import { decodePercent, hasRawBytes } from '../../base/byte-text.ts'
import { quote } from '../../base/documents/diagnostic.ts'
import { suggestion } from '../../base/documents/suggestion.ts'
import { KEY_BYTES_MAX } from '../../core/limiter/check.ts'
import { canonicalHost } from './host-name.ts'
import { canonicalMethod } from './http-method.ts'
import { canonicalAddress, type PrefixLengths, VISITOR_IPV6, visitorKey } from './ip-address.ts'
import type { RequestFacts } from './request-facts.ts'
import { canonicalPath } from './url-path.ts'

/**
 * A text with variables, such as `{ip}:{header.x-api-key}`, that gives the key of a request.
 *
 * Different values give different keys, except that an address counts as its visitor (`visitorKey`), and
 * a loose path in one spelling. With a single variable, the key is its plain value.
 * With several, every value except the last is escaped: the character that follows it in the
 * template, and `%`, are percent-encoded, so the first such character always ends the value. A
 * colon separates adjacent variables.
 *
 * Keys that cannot be used as they are start with `~`: `~empty`; `~sha256:…` for text that is too
 * long or not valid Unicode; and `~else:…` for the fallback template, which is used when a variable
 * of the first is missing. A plain key that looks like one of them is hashed.
 */
export interface KeyTemplate {
  readonly text: string
  readonly parts: readonly TemplatePart[]
}

export type TemplatePart = string | Variable

export type Variable =
  | { readonly type: 'method' | 'host' | 'rule' }
  | { readonly type: 'path'; readonly isLoose?: true }
  | { readonly type: 'ip'; readonly prefix?: PrefixLengths }
  | {
      readonly type: 'header' | 'query' | 'cookie' | 'descriptor'
      readonly name: string
      readonly prefix?: PrefixLengths
    }

/** The properties of a rule that determine the form of its keys. */
export interface KeyForm {
  readonly key?: KeyTemplate
  /** If true, each spelling of an address or path is a key of its own, as in envoyproxy/ratelimit. */
  readonly hasExactKeys?: true
}

export type Expansion =
  /** `exactKey`: the key with the request's own address and spelling of the path, if that differs. */
  | { readonly type: 'key'; readonly key: string; readonly exactKey?: string }
  /** The variable without a value, as it is written in the template. */
  | { readonly type: 'missing'; readonly missing: string }

const PLAIN_VARIABLES = ['method', 'path', 'host', 'ip', 'rule'] as const
const NAMED_VARIABLES = ['header', 'query', 'cookie', 'descriptor'] as const
const SEPARATOR = ':'
export const FALLBACK_MARK = '~else:'
/** Characters of percent-encoded text cannot mark the end of a value. */
const AMBIGUOUS_SEPARATOR = /^[%0-9A-F]/
/** Maximum number of variables in a template. Each costs a lookup in the request. */
const VARIABLES_MAX = 16

/** Returns the template, or what is wrong with the text. */
export function parseKeyTemplate(text: string): KeyTemplate | string {
  if (LONE_SURROGATE.test(text))
    return `${quote(text)} is not valid Unicode: remove the incomplete characters`
  const parts: TemplatePart[] = []
  let rest = text
  while (rest !== '') {
    const open = rest.search(/[{}]/)
    if (open < 0) {
      parts.push(rest)
      break
    }
    if (rest[open] === '}') return `${quote(text)} has a "}" without a "{" before it: remove it`
    if (open > 0) parts.push(rest.slice(0, open))
    const close = rest.indexOf('}', open)
    if (close < 0)
      return `${quote(text)} has a "{" that is not closed: write "}" after the variable`
    const variable = parseVariable(rest.slice(open + 1, close))
    if (typeof variable === 'string') return variable
    const last = parts.at(-1)
    if (typeof last === 'object') parts.push(SEPARATOR)
    else if (last !== undefined && parts.length > 1 && AMBIGUOUS_SEPARATOR.test(last)) {
      parts[parts.length - 1] = `${SEPARATOR}${last}`
    }
    parts.push(variable)
    rest = rest.slice(close + 1)
  }
  const variables = parts.filter((part) => typeof part === 'object').length
  if (variables > VARIABLES_MAX) {
    return `${quote(text)} has ${variables} variables: use at most ${VARIABLES_MAX}`
  }
  return { text, parts }
}

export function hasVariables({ parts }: KeyTemplate): boolean {
  return parts.some((part) => typeof part === 'object')
}

function parseVariable(text: string): Variable | string {
  const [, head = '', tail] = /^([^./]*)(?:([./].*))?$/s.exec(text) ?? []
  const name = tail?.slice(1) ?? ''
  if (head === 'ip' && tail?.startsWith('/')) return withPrefix({ type: 'ip' }, text, name)
  const plain = PLAIN_VARIABLES.find((type) => type === head)
  if (plain !== undefined) {
    if (tail !== undefined) return `variable ${quote(text)} takes no name: write {${plain}}`
    return { type: plain }
  }
  const named = NAMED_VARIABLES.find((type) => type === head)
  if (named === undefined) {
    const known = [...PLAIN_VARIABLES, ...NAMED_VARIABLES.map((type) => `${type}.…`)]
    const similar = NAMED_VARIABLES.find((type) =>
      suggestion(head, NAMED_VARIABLES).includes(`mean "${type}"`),
    )
    const hint =
      similar === undefined
        ? suggestion(head, known)
        : `(did you mean "${similar}.${name || 'name'}"?)`
    return `unknown variable ${quote(text)} ${hint}`
  }
  if (tail === undefined || name === '' || tail.startsWith('/')) {
    return `variable ${quote(text)} has no name: write for example {${named}.${named === 'header' ? 'x-api-key' : 'user'}}`
  }
  // The name of a header has no slash.
  const slash = named === 'header' ? name.indexOf('/') : name.search(PREFIX_AFTER_NAME)
  const plainName = slash < 0 ? name : name.slice(0, slash)
  if (plainName === '') return parseVariable(named)
  const variable = { type: named, name: named === 'header' ? plainName.toLowerCase() : plainName }
  return slash < 0 ? variable : withPrefix(variable, text, name.slice(slash + 1))
}

/** Two lengths, or a usual one that lacks the other. Other slashes belong to the name, as in `api/2`. */
export const PREFIX_AFTER_NAME = /\/(?:\d+ *, *\d+|16|24|32|48|56|64|128)$/

function withPrefix(variable: Variable, text: string, lengths: string): Variable | string {
  const match = /^(\d{1,3}),(\d{1,3})$/.exec(lengths)
  if (match === null) {
    return `variable ${quote(text)} needs a prefix length for IPv4 and one for IPv6: write {${variableText(variable)}/24,64}`
  }
  const prefix = { v4: Number(match[1]), v6: Number(match[2]) }
  if (prefix.v4 > 32)
    return `variable ${quote(text)}: an IPv4 prefix has at most 32 bits: shorten it`
  if (prefix.v6 > 128)
    return `variable ${quote(text)}: an IPv6 prefix has at most 128 bits: shorten it`
  return Object.assign(variable, { prefix })
}

/**
 * Replaces the variables of a template, without encoding the result as a key. Also used for other
 * names, such as that of a tier.
 */
export function expandText({ parts }: KeyTemplate, rule: string, facts: RequestFacts): Expansion {
  let key = ''
  let exactKey: string | undefined
  for (const [index, part] of parts.entries()) {
    if (typeof part === 'string') {
      key += part
      if (exactKey !== undefined) exactKey += part
      continue
    }
    const text = variableValue(part, rule, facts)
    if (text === undefined) return { type: 'missing', missing: variableText(part) }
    const next = parts[index + 1]
    const needsEscape = typeof next === 'string' && index + 2 < parts.length
    const counted = countedValue(part, text)
    if (counted !== text) exactKey ??= key
    if (exactKey !== undefined) exactKey += needsEscape ? escapeSeparator(text, next) : text
    key += needsEscape ? escapeSeparator(counted, next) : counted
  }
  return exactKey === undefined ? { type: 'key', key } : { type: 'key', key, exactKey }
}

/**
 * Returns the key of a request. `isFallback` is for the template that replaces one without a key.
 */
export function expandKey(
  template: KeyTemplate,
  rule: string,
  facts: RequestFacts,
  isFallback = false,
): Expansion {
  const expansion = expandText(template, rule, facts)
  if (expansion.type === 'missing') return expansion
  const key = encodeKey(expansion.key, isFallback)
  if (expansion.exactKey === undefined) return { type: 'key', key }
  return { type: 'key', key, exactKey: encodeKey(expansion.exactKey, isFallback) }
}

/** Whether `countedKey` may differ from the key, unless the rule `hasSeveralParts`. Fast enough for each check. */
export function mayHaveSpellings(key: unknown): boolean {
  if (typeof key !== 'string') return false
  // The pattern takes much longer.
  const mayBeAddress = key[0] === '[' || key[0] === ':' || key[0] === '0' || key[4] === ':'
  return key[0] === '/' || (mayBeAddress && VISITOR_IPV6.test(key))
}

export function hasSeveralParts({ key }: KeyForm): boolean {
  return key !== undefined && key.parts.length > 1
}

/**
 * The key under which a rule counts one that a check names. It differs only for an IPv6 address, and for a
 * path if the rule counts by paths, also as a part of the key.
 */
export function countedKey(rule: KeyForm, key: string): string {
  if (rule.hasExactKeys) return key
  const counted = countedText(onlyVariable(rule), key)
  return counted === key && hasSeveralParts(rule) ? withCountedParts(rule, key) : counted
}

function countedText(variable: Variable | undefined, text: string): string {
  if (!mayHaveSpellings(text) || variable?.type === 'host') return text
  if (variable?.type === 'path' && text.startsWith('/')) return countedValue(variable, text)
  return visitorKey(text, variable && 'prefix' in variable ? variable.prefix : undefined)
}

/** `GET:/reports` for `GET:/Reports/`. A key that does not fit the template stays as it is. */
function withCountedParts({ key: template }: KeyForm, key: string): string {
  const parts = template?.parts ?? []
  let [counted, at] = ['', 0]
  for (const [index, part] of parts.entries()) {
    if (typeof part === 'string') {
      if (!key.startsWith(part, at)) return key
      counted += part
      at += part.length
      continue
    }
    const next = (parts[index + 1] ?? '') as string
    const isEscaped = index + 2 < parts.length
    const end = isEscaped ? key.indexOf(next, at) : key.length - next.length
    if (end < at) return key
    const written = key.slice(at, end)
    const value = isEscaped ? decodePercent(written) : written
    const text = countedText(part, value)
    if (text === value) counted += written
    else counted += isEscaped ? escapeSeparator(text, next) : text
    at = end
  }
  return counted
}

/** The key as requests have it, for one that an operator writes: `Shop.Example` is `shop.example`. */
export function canonicalKey(rule: KeyForm, key: string): string {
  const variable = onlyVariable(rule)
  const counted = countedKey(rule, key)
  const exact = variable && exactValue(variable, counted)
  if (variable === undefined || exact === undefined) return counted
  return rule.hasExactKeys ? exact : countedValue(variable, exact)
}

/** The same without the grouping of addresses and paths. */
export function exactCanonicalKey(rule: KeyForm, key: string): string {
  const variable = onlyVariable(rule)
  return (variable && exactValue(variable, key)) ?? key
}

function onlyVariable({ key }: KeyForm): Variable | undefined {
  const variable = key?.parts.length === 1 ? key.parts[0] : undefined
  return typeof variable === 'object' ? variable : undefined
}

/**
 * The address in a key that stands for one visitor, in another form than operators write it:
 * `192.0.2.3` for `192.0.2.3/32` of the middleware, and for `~else:192.0.2.3`.
 */
export function addressInKey(key: string): string | undefined {
  const start = key.startsWith(FALLBACK_MARK) ? FALLBACK_MARK.length : 0
  const slash = key.indexOf('/')
  if (start === 0 && slash < 0) return undefined
  const address = key.slice(start, slash < 0 ? key.length : slash)
  const version = isIP(address)
  const length = slash < 0 ? undefined : key.slice(slash + 1)
  if (version === 0 || length === undefined) return version === 0 ? undefined : address
  return (version === 4 ? length === '32' : length === '64' || length === '128')
    ? address
    : undefined
}

/** The key that a template with a variable for each value gives, such as `{ip}:{descriptor.plan}`. */
export function keyOfValues(values: readonly string[]): string {
  if (values.length === 1) return encodeKey(values[0] ?? '', false)
  const last = values.length - 1
  const escaped = values.map((value, index) => {
    return index < last ? escapeSeparator(value, SEPARATOR) : value
  })
  return encodeKey(escaped.join(SEPARATOR), false)
}

/** The key that a client names. With raw bytes it is hashed, as in a template. */
export function keyOfBytes(text: string): string {
  return hasRawBytes(text) ? encodeKey(text, false) : text
}

function variableValue(variable: Variable, rule: string, facts: RequestFacts): string | undefined {
  if (variable.type === 'rule') return rule
  const value = 'name' in variable ? facts[variable.type](variable.name) : facts[variable.type]
  return value === undefined ? undefined : exactValue(variable, value)
}

/** One form for each value. Undefined if it is not an address, but should be one. */
function exactValue(variable: Variable, value: string): string | undefined {
  switch (variable.type) {
    case 'rule':
      return value
    case 'method':
      return canonicalMethod(value)
    case 'path':
      return canonicalPath(value)
    case 'host':
      return canonicalHost(value)
    case 'ip':
      return canonicalAddress(value, variable.prefix)
    default:
      if (variable.prefix === undefined) return value
      // Each proxy appends to a list, so a client can forge all addresses but the last.
      return canonicalAddress(`${value}`.split(',').at(-1) ?? '', variable.prefix)
  }
}

/** The value that counts for an exact one. */
function countedValue(variable: Variable, value: string): string {
  if (variable.type === 'path') return variable.isLoose ? canonicalPath(value, true) : value
  return variable.type === 'host' ? value : visitorKey(value)
}

export function variableText(variable: Variable): string {
  const text = 'name' in variable ? `${variable.type}.${variable.name}` : variable.type
  const prefix = 'prefix' in variable ? variable.prefix : undefined
  return prefix === undefined ? text : `${text}/${prefix.v4},${prefix.v6}`
}

/** Percent-encodes `%` and the character that ends the value. */
function escapeSeparator(value: string, next: string): string {
  const terminator = String.fromCodePoint(next.codePointAt(0) ?? 0)
  if (!value.includes('%') && !value.includes(terminator)) return value
  return value.replaceAll('%', '%25').replaceAll(terminator, percentEncoded(terminator))
}

function percentEncoded(character: string): string {
  const bytes = [...Buffer.from(character)]
  return bytes.map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`).join('')
}

const RESERVED_KEY = /^~(?:empty|sha256:|else:)/
const LONE_SURROGATE = /\p{Surrogate}/u

function encodeKey(text: string, isFallback: boolean): string {
  if (text === '' && !isFallback) return '~empty'
  const key = isFallback ? FALLBACK_MARK + text : text
  const isReserved = !isFallback && RESERVED_KEY.test(text)
  if (!isReserved && Buffer.byteLength(key) <= KEY_BYTES_MAX && !LONE_SURROGATE.test(key))
    return key
  // Hashes UTF-16, because UTF-8 encodes all lone surrogates the same way.
  const hash = createHash('sha256').update(isFallback ? 'else' : 'key')
  return `~sha256:${hash.update(text, 'utf16le').digest('hex')}`
}
