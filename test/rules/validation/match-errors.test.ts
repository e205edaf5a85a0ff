import { describe, expect, it } from 'vitest'
import { renderError } from '../../../src/base/documents/diagnostic.ts'
import { parseRules, parseRulesValue } from '../../../src/rules/loading/load.ts'
import { RulesError } from '../../../src/rules/loading/rules-error.ts'
import {
  factsFromDescriptors,
  type RequestFacts,
} from '../../../src/rules/matching/request-facts.ts'
import { findMismatch, SegmentedRequest } from '../../../src/rules/matching/request-pattern.ts'

/** The errors or warnings about a rule with these conditions, without their place. */
function problemsOf(match: object): string[] {
  const lines: string[] = []
  const rules = [{ name: 'a', key: '{ip}', limits: 'unlimited', match }]
  try {
    parseRules(JSON.stringify({ version: 1, rules }), 'f', {
      nowMs: 0,
      onWarning: (warning) => lines.push(renderError(warning)),
    })
  } catch (error) {
    if (!(error instanceof RulesError)) throw error
    lines.push(...error.message.split('\n'))
  }
  return lines.map((line) => line.replace(/^\S+ /, ''))
}

/** Whether a rule with these conditions is valid and applies to the request. */
function matches(match: object, request: Partial<RequestFacts>): boolean {
  const rules = [{ name: 'a', key: '{rule}', limits: 'unlimited', match }]
  const [rule] = parseRulesValue(rules).definitions
  const facts = { ...factsFromDescriptors(() => undefined), ...request }
  return (
    findMismatch(rule?.match ?? expect.unreachable(), new SegmentedRequest(facts)) === undefined
  )
}

it.each([
  [{ path: '/files/*filepath' }, 'write "/files/**"'],
  [{ path: '/api/.*' }, 'write "/api/**"'],
  [{ path: '/share$' }, 'write "/share"'],
  [{ path: '/static**' }, 'write "/static*/**"'],
  [{ path: '/my files/**.js' }, 'write "/my files/**/*.js"'],
  [{ path: '/v1/projects/-:search' }, 'write "/v1/projects/-*"'],
  [{ path: '/app;/login' }, 'write one rule for each path'],
  [{ except_path: ['/ws', '/assets/:file'] }, 'write "/assets/*"'],
  [{ except_path: '/ws, /assets' }, 'write [/a, /b]'],
  [{ host: 'shop.example/login' }, 'host: shop.example and path: /login'],
  [{ host: 'https://shop.example/a' }, 'host: shop.example and path: /a'],
  [{ host: '*' }, 'write "**"'],
  [{ host: '**example.com' }, 'put a dot beside the wildcard'],
  [{ host: 'mün*.example' }, 'put a dot beside the wildcard'],
  [{ method: 'UPDATE' }, 'write [PUT, PATCH]'],
  [{ method: 'GETT' }, 'write GET'],
  [{ method: ['GET', 'PSOT'] }, 'write POST'],
])('%j misses the intended requests, and is refused', (match, fix) => {
  expect(problemsOf(match)).toEqual([expect.stringMatching(/^(?!warning).*\[never_matches\]$/)])
  expect(problemsOf(match)[0]).toContain(fix)
})

it.each([
  ['/emoji/%3Asmile', '/emoji/:smile'],
  ['/items/%7Ba1%7D', '/items/{a1}'],
  ['/share%24', '/share$'],
  ['/api/%2E*', '/api/.env'],
  ['/what%3F', '/what%3F'],
  ['/a%20/b', '/a%20/b'],
])('the path %s matches characters that are refused as they are', (path, requested) => {
  expect(problemsOf({ path })).toEqual([])
  expect(matches({ path }, { path: requested })).toBe(true)
})

describe('a path as in a router or regular expression', () => {
  it.each([
    ['/users/:id', '/users/*'],
    ['/users/:id/posts/:post', '/users/*/posts/*'],
    ['/users/:id(\\d+)', '/users/*'],
    ['/users/:id?', '/users/*'],
    ['/flights/:from-:to', '/flights/*-*'],
    ['/files/:path*', '/files/**'],
    ['/users/{id}', '/users/*'],
    ['/users/{id}.json', '/users/*.json'],
    ['/users/{id:[0-9]+}', '/users/*'],
    ['/files/{path...}', '/files/**'],
    ['/{proxy+}', '/**'],
    ['/files/{**path}', '/files/**'],
    ['/files/{path:path}', '/files/**'],
    ['/users/<int:id>', '/users/*'],
    ['/files/<path:name>', '/files/**'],
    ['/users/[id]', '/users/*'],
    ['/docs/[...slug]', '/docs/**'],
    ['/users/\\d+', '/users/*'],
    ['/users/[0-9]+/posts', '/users/*/posts'],
    ['/users/[^/]+', '/users/*'],
    ['/api/(.*)', '/api/**'],
    ['/login ', '/login'],
  ])('is refused with the right one: %s', (path, correction) => {
    const error = `path ${JSON.stringify(path)} does not match what it seems to: write "${correction}" [never_matches]`
    expect(problemsOf({ path })).toEqual([error])
    expect(problemsOf({ path: correction })).toEqual([])
  })

  it.each(['/login, /signup', '/login|/signup', '/(login|signup)', '/{login,signup}', '/a /b'])(
    'is no list: %s',
    (path) =>
      expect(problemsOf({ path })[0]).toContain(': write one rule for each path [never_matches]'),
  )

  it.each(['/login?user=*', '/login#top'])('has no query: %s', (path) =>
    expect(problemsOf({ path })[0]).toMatch(/fragment: write "\/login" \[path_not_normal\]$/),
  )

  it.each([
    '/',
    '**',
    '//login',
    '/a/',
    '/a/./b',
    '/a/...',
    '/100%',
    '/**/login',
    '/v1/users:batchGet',
    '/.well-known/**',
    '/.*',
    '/$metadata',
    '/@user/~me',
    '/wiki/Foo_(bar)',
    '/a b',
    '/Übersicht',
    '/%C3%9Cbersicht',
    '/a*b*c',
    '/*login',
  ])('is not suspected in %s', (path) => expect(problemsOf({ path })).toEqual([]))
})

describe('a host', () => {
  it.each([
    ['.example.com', 'write "**.example.com"'],
    ['a.example, b.example', 'write one name'],
    ['a.example b.example', 'write one name'],
    ['a.example|b.example', 'write one name'],
    ['^.*\\.example\\.com$', 'write one name'],
    ['https://', 'write one name'],
  ])('that no request has is refused: %s', (host, message) => {
    expect(problemsOf({ host })).toEqual([expect.stringContaining(message)])
    expect(problemsOf({ host })[0]).toContain('[never_matches]')
  })

  it.each([
    'shop.example',
    'Shop.Example:8080',
    'https://shop.example/',
    'https://*.shop.example/*',
    'münchen.example',
    '*.münchen.example',
    '**.example.com',
    'api-*.example.com',
    'my_service',
    '10.0.*.*',
    '[2001:db8::1]:443',
    '2001:db8::1',
    '**',
  ])('that requests can have is accepted: %s', (host) => expect(problemsOf({ host })).toEqual([]))
})

describe('a method', () => {
  it.each(['GET', 'ANY', 'ALL', 'PROPFIND', 'BAN', 'LIST', 'QUERY'])('can be %s', (method) => {
    expect(problemsOf({ method })).toEqual([])
  })
})
