// Conditions that do not mean what they seem to. Only new rules are judged: those that are stored or
// that peers send must still load.

import { METHODS } from 'node:http'
import { errorAt, type Path, quote, type UnlocatedError } from '../../base/documents/diagnostic.ts'
import { nearestWord } from '../../base/documents/suggestion.ts'
import { canonicalHost } from '../matching/host-name.ts'
import { isMapping } from './limit-errors.ts'

/** Finds conditions that the intended requests do not meet, so that the rule misses them. Accepts any value. */
export function findMatchErrors(ofRule: Path, rule: unknown): UnlocatedError[] {
  if (!isMapping(rule) || !isMapping(rule.match)) return []
  const path = [...ofRule, 'match']
  const { method, path: pathText, except_path: exceptions, host } = rule.match
  return [
    ...judgeEach([...path, 'method'], method, judgeMethod),
    ...judgeEach([...path, 'path'], pathText, judgePath),
    ...judgeEach([...path, 'except_path'], exceptions, judgePath),
    ...judgeEach([...path, 'host'], host, judgeHost),
  ]
}

/** Judges a text, or each text of a list. */
function judgeEach(path: Path, value: unknown, judge: typeof judgePath): UnlocatedError[] {
  if (Array.isArray(value))
    return value.flatMap((item, at) => judgeEach([...path, `${at}`], item, judge))
  return typeof value === 'string' ? judge(path, value) : []
}

function neverMatches(path: Path, message: string): UnlocatedError[] {
  return [errorAt('never_matches', path, 'value', message)]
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

/** Servers may define their own methods. These ones only resemble a typing error. */
const OTHER_METHODS = ['ANY', 'ALL', 'LIST', 'QUERY', 'SCAN', 'TRACK']

function judgeMethod(path: Path, name: string): UnlocatedError[] {
  if (METHODS.includes(name) || OTHER_METHODS.includes(name)) return []
  const correction = METHOD_ALIASES[name] ?? nearestWord(name, METHODS)
  if (correction === undefined) return []
  return neverMatches(path, `${quote(name)} is no usual method of HTTP: write ${correction}`)
}

function judgePath(path: Path, text: string): UnlocatedError[] {
  if (hasAlternatives(text)) {
    const fix = path.includes('except_path') ? 'write [/a, /b]' : 'write one rule for each path'
    return neverMatches(path, `path ${quote(text)} is not a list: ${fix}`)
  }
  const correction = correctPath(text)
  const [withoutQuery = ''] = correction.split(/[?#]/, 1)
  if (withoutQuery !== correction) {
    const message = `path ${quote(text)} matches no request, because paths are compared without query and fragment: write ${quote(withoutQuery)}`
    return [errorAt('path_not_normal', path, 'value', message)]
  }
  if (correction === text) return []
  const message = `path ${quote(text)} does not match what it seems to: write ${quote(correction)}`
  return neverMatches(path, message)
}

const HOST_LABEL = /^[\w*-]+$/
/** `**` should be a complete label, and so should `*` in an international name. */
const MISPLACED_WILDCARD = /^xn--.*\*|.\*\*|\*\*./

function judgeHost(path: Path, text: string): UnlocatedError[] {
  const name = canonicalHost(text)
  const labels = name.startsWith('[') ? [] : name.split('.')
  if (name.startsWith('.') && /^[\w.-]+$/.test(name)) {
    return neverMatches(path, `no host begins with a dot: write "**${name}"`)
  }
  if (!labels.every((label) => HOST_LABEL.test(label))) {
    const message = `host ${quote(text)} matches no host: write one name, such as "shop.example" or "*.example.com"`
    return neverMatches(path, message)
  }
  const folder = text.replace(/^[a-z][a-z\d+.-]*:\/\//i, '').replace(/^[^/]*/, '')
  if (/[^/*]/.test(folder)) {
    const message = `host ${quote(text)} has a path, which is ignored: write host: ${name} and path: ${folder}`
    return neverMatches(path, message)
  }
  if (name === '*')
    return neverMatches(path, 'host "*" only matches names without a dot: write "**"')
  if (!labels.some((label) => MISPLACED_WILDCARD.test(label))) return []
  const message = `host ${quote(text)} does not match what it seems to: put a dot beside the wildcard, as in "**.example.com"`
  return neverMatches(path, message)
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
