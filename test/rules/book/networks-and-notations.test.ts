import { describe, expect, it } from 'vitest'
import { parseRules } from '../../../src/rules/loading/load.ts'
import { request } from '../request.ts'

type Facts = Parameters<typeof request>[0]

const bookOf = (rule: string, overrides = '') =>
  parseRules(
    `version: 1\nrules: [{ name: r, limits: [{ rate: 1/s }], ${rule} }]\noverrides: [${overrides}]\n`,
    'rules.yaml',
  )

const keysOf = (rule: string, facts: Facts) => {
  return bookOf(rule)
    .resolve(request(facts), 0)
    .matched.map(({ key }) => key)
}

const override = (key: string) => `{ rule: r, key: "${key}", limits: unlimited }`

/** The override that applies to a request, of those for these keys. */
function overrideOf(template: string, keys: readonly string[], facts: Facts) {
  const book = bookOf(`key: "${template}"`, keys.map(override).join(', '))
  return book.resolve(request(facts), 0).matched[0]?.override?.key
}

describe('an override', () => {
  it.each([
    ['{ip}', '172.16.0.0/12', { ip: '172.31.0.1' }],
    ['{ip}', '172.16.0.0/12', { ip: '[::ffff:172.31.0.1]:80' }],
    ['{ip}', '2001:DB8::/32', { ip: '2001:db8:1::1' }],
    ['{ip}', '::ffff:10.0.0.1', { ip: '10.0.0.1' }],
    ['{ip/32,64}', '10.0.0.1', { ip: '10.0.0.1' }],
    ['{ip/32,64}', '2001:db8::7', { ip: '2001:db8::8' }],
    ['{ip/24,64}', '10.0.0.0/8', { ip: '10.1.2.3' }],
    ['{header.x-real-ip}', '10.0.0.0/8', { headers: { 'x-real-ip': '10.1.2.3' } }],
    ['{host}', 'Shop.Example', { host: 'shop.example:80' }],
    ['{host}', '*.münchen.example', { host: 'a.xn--mnchen-3ya.example' }],
    ['{path}', '/Übersicht/*', { path: '/%C3%9Cbersicht/a?b' }],
    ['{method}', 'post', { method: 'POST' }],
    ['{header.x-user}', 'zoe\u0308', { headers: { 'x-user': 'zoë' } }],
    ['{header.x-user}', 'zoë', { headers: { 'x-user': 'zoë' } }],
  ])('of %s for %s applies to %j', (template, key, facts) => {
    expect(overrideOf(template, [key], facts)).toBe(key)
  })

  it.each([
    ['{ip}', '172.16.0.0/12', { ip: '172.32.0.1' }],
    ['{ip}', '10.0.0.1', { ip: '10.0.0.2' }],
    ['{ip}:{descriptor.user}', '10.0.0.1:5', { ip: '10.0.0.1', descriptors: { user: '6' } }],
    ['{header.x-user}', 'Zoë', { headers: { 'x-user': 'zoë' } }],
  ])('of %s for %s does not apply to %j', (template, key, facts) => {
    expect(overrideOf(template, [key], facts)).toBeUndefined()
  })

  it('of an address has precedence over those of networks, and these over patterns', () => {
    const keys = ['*', '10.0.0.0/8', '10.1.0.0/16', '10.1.2.3']
    const ofAddress = (ip: string) => overrideOf('{ip}', keys, { ip })
    expect(['10.1.2.3', '10.1.2.4', '10.2.0.1', '11.0.0.1'].map(ofAddress)).toEqual([
      '10.1.2.3',
      '10.1.0.0/16',
      '10.0.0.0/8',
      '*',
    ])
  })

  it('of a network applies to checks that name an address as key', () => {
    const book = bookOf('description: named', override('10.0.0.0/8'))
    const ofKey = (key: string) => book.named('r', key, () => undefined, 0)?.override?.key
    expect(ofKey('10.1.2.3')).toBe('10.0.0.0/8')
    expect(ofKey('alice')).toBeUndefined()
  })
})

describe('a condition', () => {
  it.each([
    ['ip: 10.0.0.0/8', { ip: '10.1.2.3:80' }, { ip: '11.0.0.1' }],
    ['ip: [10.0.0.0/8, "2001:db8::/32"]', { ip: '2001:db8::1' }, {}],
    [
      'descriptor: { ip: 10.0.0.0/8 }',
      { descriptors: { ip: '10.1.2.3' } },
      { descriptors: { ip: '1.1.1.1' } },
    ],
    ['host: münchen.example', { host: 'xn--mnchen-3ya.example' }, { host: 'example' }],
    ['host: "https://shop.example/"', { host: 'shop.example' }, { host: 'example' }],
    ['path: /U\u0308bersicht', { path: '/Übersicht' }, { path: '/' }],
    ['path: /%C3%9Cbersicht', { path: '/Übersicht' }, { path: '/' }],
    ['method: ANY', { method: 'PURGE' }, {}],
    ['method: POST', { method: 'post' }, { method: 'get' }],
  ])('%s holds for %j, not for %j', (condition, inside: Facts, outside: Facts) => {
    const rule = `match: { ${condition} }, key: "{rule}"`
    expect(keysOf(rule, inside)).toEqual(['r'])
    if (condition !== 'method: ANY') expect(keysOf(rule, outside)).toEqual([])
  })

  it('with an invalid network is an error', () => {
    expect(() => bookOf('match: { ip: [10.0.0.0/8, 10.0.0.0/33] }, key: "{rule}"')).toThrow(
      'ip "10.0.0.0/33" is not a network',
    )
  })
})

describe('loose paths', () => {
  it.each([
    ...['/login', '/LOGIN', '/login/', '//Login/?a=1', '/%4Cogin', '/login%2F'],
    ...['/login;x', '/login;x=1/', '/;x/login', '/x/..;/login', '/x\\..\\login'],
  ])('are the default: a rule for /Login counts %s as /login', (path) => {
    expect(keysOf('match: { path: /Login }, key: "{path}"', { path })).toEqual(['/login'])
  })

  it.each([
    ['/login', '/login;x/y'],
    ['/api/login', '/api%2flogin'],
    ['/api/login', '/api;v=2/login'],
    ['/users/*', '/users/a%2Fb'],
    ['/users/*', '/users/;x'],
    ['/files/**', '/files/../a'],
  ])('of a rule for %s include %s, which some router serves there', (pattern, path) => {
    expect(keysOf(`match: { path: "${pattern}" }, key: "{rule}"`, { path })).toEqual(['r'])
  })

  it.each(['/logins', '/login/x', '/login.js', '/x;/y/login'])('do not include %s', (path) => {
    expect(keysOf('match: { path: /login }, key: "{rule}"', { path })).toEqual([])
  })

  it.each([
    ...['/login', '/LOGIN', '/login/', '//login', '/login;x', '/login;x/y', '/login.json'],
    ...['/%6Cogin', '/./login', '/x/../login', '/login?x', '/login%2F', 'http://app.example/login'],
  ])('can include all that applications answer like /login: %s', (path) => {
    const login = 'match: { path: /login*/** }, key: "{rule}"'
    expect(keysOf(login, { path })).toHaveLength(1)
  })

  it('can be turned off for a rule, or in `defaults`', () => {
    const exact = 'loose_paths: false, match: { path: /login }, key: "{path}"'
    expect(keysOf(exact, { path: '/login/' })).toEqual([])
    const book = parseRules(
      'version: 1\ndefaults: { loose_paths: false }\nrules:\n' +
        '  - { name: a, match: { path: / }, key: "{path}", limits: unlimited }\n' +
        '  - { name: b, match: { path: /login/ }, key: "{path}", limits: unlimited, loose_paths: true }\n' +
        '  - { name: c, match: { path: /login/ }, key: "{path}", limits: unlimited }\n',
      'rules.yaml',
    )
    const matching = (path: string) =>
      book.resolve(request({ path }), 0).matched.map(({ rule }) => rule.name)
    expect([matching('/'), matching('/LOGIN')]).toEqual([['a'], ['b']])
  })
})
