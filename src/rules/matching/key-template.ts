import { createHash } from 'node:crypto'
import { hasRawBytes } from '../../base/byte-text.ts'
import { quote } from '../../base/documents/diagnostic.ts'
import { suggestion } from '../../base/documents/suggestion.ts'
import { KEY_BYTES_MAX } from '../../core/limiter/check.ts'
import { canonicalHost } from './host-name.ts'
import { canonicalMethod } from './http-method.ts'
import { canonicalAddress, type PrefixLengths } from './ip-address.ts'
import type { RequestFacts } from './request-facts.ts'
import { canonicalPath } from './url-path.ts'

/**
 * A text with variables, such as `{ip}:{header.x-api-key}`, that gives the key of a request.
 *
 * Different values always give different keys. With a single variable, the key is its plain value.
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
  | { readonly type: 'header' | 'query' | 'cookie' | 'descriptor'; readonly name: string }

export type Expansion =
  | { readonly type: 'key'; readonly key: string }
  /** The variable without a value, as it is written in the template. */
  | { readonly type: 'missing'; readonly missing: string }

const PLAIN_VARIABLES = ['method', 'path', 'host', 'ip', 'rule'] as const
const NAMED_VARIABLES = ['header', 'query', 'cookie', 'descriptor'] as const
const SEPARATOR = ':'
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
  if (head === 'ip' && tail?.startsWith('/')) return parsePrefix(text, name)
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
  return { type: named, name: named === 'header' ? name.toLowerCase() : name }
}

function parsePrefix(text: string, lengths: string): Variable | string {
  const match = /^(\d{1,3}),(\d{1,3})$/.exec(lengths)
  if (match === null) {
    return `variable ${quote(text)} needs a prefix length for IPv4 and one for IPv6: write {ip/24,64}`
  }
  const prefix = { v4: Number(match[1]), v6: Number(match[2]) }
  if (prefix.v4 > 32)
    return `variable ${quote(text)}: an IPv4 prefix has at most 32 bits: shorten it`
  if (prefix.v6 > 128)
    return `variable ${quote(text)}: an IPv6 prefix has at most 128 bits: shorten it`
  return { type: 'ip', prefix }
}

/**
 * Replaces the variables of a template, without encoding the result as a key. Also used for other
 * names, such as that of a tier. In the library, a descriptor can have any type. `toText` converts it; by
 * default `+` does, on which the keys of stored counts depend.
 */
export function expandText(
  { parts }: KeyTemplate,
  rule: string,
  facts: RequestFacts,
  toText?: (value: string) => string | undefined,
): Expansion {
  let key = ''
  for (const [index, part] of parts.entries()) {
    if (typeof part === 'string') {
      key += part
      continue
    }
    const value = variableValue(part, rule, facts)
    if (value === undefined) return { type: 'missing', missing: variableText(part) }
    const next = parts[index + 1]
    const needsEscape = typeof next === 'string' && index + 2 < parts.length
    let text = ''
    text += toText?.(value) ?? value
    key += needsEscape ? escapeSeparator(text, next) : text
  }
  return { type: 'key', key }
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
  return { type: 'key', key: encodeKey(expansion.key, isFallback) }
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
  switch (variable.type) {
    case 'rule':
      return rule
    case 'header':
      return facts.header(variable.name)
    case 'query':
      return facts.query(variable.name)
    case 'cookie':
      return facts.cookie(variable.name)
    case 'descriptor':
      return facts.descriptor(variable.name)
    default: {
      const value = facts[variable.type]
      return value === undefined ? undefined : canonicalValue(variable, value)
    }
  }
}

/** The form of a value in keys. Undefined if it is not an address, but should be one. */
export function canonicalValue(variable: Variable, value: string): string | undefined {
  switch (variable.type) {
    case 'method':
      return canonicalMethod(value)
    case 'path':
      return canonicalPath(value, variable.isLoose)
    case 'host':
      return canonicalHost(value)
    case 'ip':
      return canonicalAddress(value, variable.prefix)
    default:
      return value
  }
}

export function variableText(variable: Variable): string {
  if ('name' in variable) return `${variable.type}.${variable.name}`
  if (variable.type !== 'ip' || variable.prefix === undefined) return variable.type
  return `ip/${variable.prefix.v4},${variable.prefix.v6}`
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
  const key = isFallback ? `~else:${text}` : text
  const isReserved = !isFallback && RESERVED_KEY.test(text)
  if (!isReserved && Buffer.byteLength(key) <= KEY_BYTES_MAX && !LONE_SURROGATE.test(key))
    return key
  // Hashes UTF-16, because UTF-8 encodes all lone surrogates the same way.
  const hash = createHash('sha256').update(isFallback ? 'else' : 'key')
  return `~sha256:${hash.update(text, 'utf16le').digest('hex')}`
}
