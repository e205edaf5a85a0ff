import { describe, expect, it } from 'vitest'
import { renderError } from '../../../src/base/documents/diagnostic.ts'
import { parseRules } from '../../../src/rules/loading/load.ts'

/** The warnings about a rule with these conditions, without their place. */
function warningsOf(match: object): string[] {
  const warnings: string[] = []
  const rules = [{ name: 'a', key: '{ip}', limits: 'unlimited', match }]
  parseRules(JSON.stringify({ version: 1, rules }), 'f', {
    nowMs: 0,
    onWarning: (warning) => warnings.push(renderError(warning).replace(/^\S+ warning: /, '')),
  })
  return warnings
}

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
    ['/files/*filepath', '/files/**'],
    ['/api/.*', '/api/**'],
    ['/login$', '/login'],
    ['/login ', '/login'],
    ['/static**', '/static*/**'],
    ['/assets/**.js', '/assets/**/*.js'],
  ])('has a warning with the right one: %s', (path, correction) => {
    const warning = `path ${JSON.stringify(path)} does not match what it seems to: write "${correction}" [never_matches]`
    expect(warningsOf({ path })).toEqual([warning])
    expect(warningsOf({ path: correction })).toEqual([])
  })

  it.each(['/login, /signup', '/login|/signup', '/(login|signup)', '/{login,signup}', '/a /b'])(
    'is no list: %s',
    (path) => expect(warningsOf({ path })[0]).toContain(': write one rule for each path'),
  )

  it.each(['/login?user=*', '/login#top'])('has no query: %s', (path) =>
    expect(warningsOf({ path })[0]).toMatch(/fragment: write "\/login" \[path_not_normal\]$/),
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
  ])('is not suspected in %s', (path) => expect(warningsOf({ path })).toEqual([]))
})

describe('a host', () => {
  it.each([
    ['shop.example/login', 'write host: shop.example and path: /login'],
    ['https://shop.example/login', 'write host: shop.example and path: /login'],
    ['.example.com', 'write "**.example.com"'],
    ['*', 'write "**"'],
    ['a.example, b.example', 'write one name'],
    ['a.example b.example', 'write one name'],
    ['a.example|b.example', 'write one name'],
    ['^.*\\.example\\.com$', 'write one name'],
    ['**example.com', 'write one name'],
    ['mün*.example', 'write one name'],
    ['https://', 'write one name'],
  ])('that no request has causes a warning: %s', (host, message) => {
    expect(warningsOf({ host })).toEqual([expect.stringContaining(message)])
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
  ])('that requests can have causes none: %s', (host) => expect(warningsOf({ host })).toEqual([]))
})

describe('a method', () => {
  it.each([
    ['GETT', 'GET'],
    ['PSOT', 'POST'],
    ['UPDATE', '[PUT, PATCH]'],
  ])('that HTTP does not have causes a warning: %s', (method, correction) => {
    const warning = `HTTP has no method "${method}": write ${correction} [never_matches]`
    expect(warningsOf({ method })).toEqual([warning])
    expect(warningsOf({ method: ['GET', method] })).toEqual([warning])
  })

  it.each(['GET', 'ANY', 'ALL', 'PROPFIND', 'BAN'])('can be %s', (method) => {
    expect(warningsOf({ method })).toEqual([])
  })
})
