import { METHODS } from 'node:http'
import { type Path, quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { nearestWord } from '../../base/documents/suggestion.ts'
import { canonicalHost } from '../matching/host-name.ts'
import type { RulesShape } from './schema.ts'

/**
 * Finds conditions that no request can meet, so that the rule limits nothing. They are valid,
 * because release 0.1.0 accepted them. Reports only certain cases.
 */
export function findMatchWarnings({ rules }: RulesShape): UnlocatedError[] {
  return rules.flatMap(({ match = {} }, index) => {
    const path = ['rules', `${index}`, 'match']
    const { method, path: pathText, host } = match
    const methods: (readonly [Path, string])[] =
      typeof method === 'string'
        ? [[[...path, 'method'], method]]
        : (method ?? []).map((name, item) => [[...path, 'method', `${item}`], name])
    return [
      ...methods.flatMap(([place, name]) => warnAboutMethod(place, name)),
      ...(pathText === undefined ? [] : warnAboutPath([...path, 'path'], pathText)),
      ...(host === undefined ? [] : warnAboutHost([...path, 'host'], host)),
    ]
  })
}

function neverMatches(path: Path, message: string): UnlocatedError[] {
  return [{ path, at: 'value', code: 'never_matches', message }]
}

/** Words for actions that HTTP names differently. */
const METHOD_ALIASES: Readonly<Record<string, string>> = {
  CREATE: 'POST',
  READ: 'GET',
  FETCH: 'GET',
  UPDATE: '[PUT, PATCH]',
  REMOVE: 'DELETE',
  DEL: 'DELETE',
}

/** Accepts methods that are similar to none, because servers may define their own. */
function warnAboutMethod(path: Path, name: string): UnlocatedError[] {
  if (METHODS.includes(name) || name === 'ANY' || name === 'ALL') return []
  const correction = METHOD_ALIASES[name] ?? nearestWord(name, METHODS)
  if (correction === undefined) return []
  return neverMatches(path, `HTTP has no method ${quote(name)}: write ${correction}`)
}

function warnAboutPath(path: Path, text: string): UnlocatedError[] {
  if (hasAlternatives(text)) {
    return neverMatches(path, `path ${quote(text)} is not a list: write one rule for each path`)
  }
  const correction = correctPath(text)
  const [withoutQuery = ''] = correction.split(/[?#]/, 1)
  if (withoutQuery !== correction) {
    const message = `path ${quote(text)} matches no request, because paths are compared without query and fragment: write ${quote(withoutQuery)}`
    return [{ path, at: 'value', code: 'path_not_normal', message }]
  }
  if (correction === text) return []
  return neverMatches(
    path,
    `path ${quote(text)} does not match what it seems to: write ${quote(correction)}`,
  )
}

const HOST_LABEL = /^(?:[\w-]*|[\w*-]*|\*\*)$/

function warnAboutHost(path: Path, text: string): UnlocatedError[] {
  const name = canonicalHost(text)
  const folder = text.replace(/^[a-z][a-z\d+.-]*:\/\//i, '').replace(/^[^/]*/, '')
  if (/[^/*]/.test(folder)) {
    const message = `host ${quote(text)} has a path, which is ignored: write host: ${name} and path: ${folder}`
    return neverMatches(path, message)
  }
  if (name === '*') {
    return neverMatches(path, 'host "*" only matches names without a dot: write "**"')
  }
  if (name.startsWith('.') && /^[\w.-]+$/.test(name)) {
    return neverMatches(path, `no host begins with a dot: write "**${name}"`)
  }
  const isAddress = name.startsWith('[')
  const labels = name.split('.')
  if (isAddress || labels.every(isPossibleLabel)) return []
  const message = `host ${quote(text)} matches no host: write one name, such as "shop.example" or "*.example.com"`
  return neverMatches(path, message)
}

/** `**` must be a complete label, and so must `*` in an international name. */
function isPossibleLabel(label: string): boolean {
  if (label === '**') return true
  return HOST_LABEL.test(label) && label !== '' && !/^xn--.*\*|\*\*/.test(label)
}

/**
 * Corrects paths that are written as in routers or as regular expressions. Weir compares all other
 * characters than `*` as they are, so such a path matches no real request.
 */

/** Placeholders for several segments: `:path*`, `{path...}`, `{proxy+}`, `{*path}`, `<path:name>`. */
const SEVERAL_SEGMENTS = [
  /^:\w+(?:\(.*\))?[*+]$/,
  /^\{\w+(?:\.\.\.|\+|:path|:\.[*+])\}$/,
  /^\{\*{1,2}\w+\}$/,
  /^<path:\w+>$/,
  /^\[{1,2}\.\.\.\w+\]{1,2}$/,
  /^\(\.[*+]\)$|^\.\+$/,
  // Names that routers use in their examples. Other texts can be the end of a segment.
  /^\*(?:splat|path|filepath|any|all|rest|slug|action|glob|wildcard|catchall)$/i,
]

/** Placeholders for a segment or a part of it: `:id`, `:id(\d+)`, `{id}`, `<int:id>`, `\d+`. */
const ONE_SEGMENT = [
  /(?<=^|[-.~]):\w+(?:\([^()]*\))?\??/g,
  /\{[^{}]*\}/g,
  /<[^<>]*>/g,
  /^\[\w+\]$/g,
  /\(?(?:\\[dwS]|\[[\w^/\\-]+\])(?:[+*]|\{[\d,]+\})\)?/g,
]

/** Returns the path in Weir's notation, or the same text if nothing is wrong. */
function correctPath(text: string): string {
  const path = text
    .trim()
    .replace(/(?<=[^/])\$$/, '')
    .replaceAll('[^/]+', '*')
    .replaceAll('\\.', '.')
  const segments = path.split('/').map(correctSegment)
  // A regular expression for everything below a path, not a pattern for names that begin with a dot.
  if (segments.length > 2 && segments.at(-1) === '.*') segments[segments.length - 1] = '**'
  return segments.join('/')
}

function correctSegment(segment: string): string {
  if (SEVERAL_SEGMENTS.some((form) => form.test(segment))) return '**'
  const corrected = ONE_SEGMENT.reduce((text, form) => text.replaceAll(form, '*'), segment)
  // Within a segment, `**` is the same as `*`.
  return corrected.replace(/^([^*]+)\*\*$/, '$1*/**').replace(/^\*\*([^*]+)$/, '**/*$1')
}

/** Whether the text seems to have several paths: `/a, /b`, `/a|/b`, `/(a|b)`, `/{a,b}`. */
function hasAlternatives(text: string): boolean {
  return /[,|;]\s*\/|\s\/|\([^()]*\|[^()]*\)|\{\w+(?:[,|]\w+)+\}/.test(text)
}
