import { describe, expect, it } from 'vitest'
import { parseRules } from '../../../src/rules/loading/load.ts'
import { request } from '../request.ts'

const bookOf = (rule: string) =>
  parseRules(`version: 1\nrules: [{ name: r, limits: [{ rate: 1/s }], ${rule} }]\n`, 'rules.yaml')

/** The key of the request, `denied` for lack of one, or `free` if the rule does not apply. */
function outcomeOf(rule: string, facts: Parameters<typeof request>[0]): string {
  const { matched, missing } = bookOf(rule).resolve(request(facts), 0)
  return matched[0]?.key ?? (missing.length > 0 ? 'denied' : 'free')
}

describe('a rule for everything except /assets/** and /ws', () => {
  const rule = 'key: "{rule}", match: { except_path: [/assets/**, /ws] }'

  it.each(['/assets', '/assets/a/B.js', '/assets/a%20b.png', '/ws', '/ws?room=/../a;b'])(
    'leaves %s out',
    (path) => expect(outcomeOf(rule, { path })).toBe('free'),
  )

  it.each(['/', '/login', '/wsx', '/ws/a', '/a/assets/b', '/login?/assets/a', undefined])(
    'limits %s',
    (path) => expect(outcomeOf(rule, path === undefined ? {} : { path })).toBe('r'),
  )

  it.each([
    '/WS',
    '/ws/',
    '//ws',
    '/%77s',
    '/ws#/a',
    '/login/../assets/a',
    '/assets/../login',
    '/assets/%2e%2e/login',
    '/assets/..%2flogin',
    '/assets/..%2Flogin',
    '/assets/..%252Flogin',
    '/assets/..;/login',
    '/assets/..\\login',
    '/assets/..%5Clogin',
  ])('limits %s, which some router takes for another path', (path) =>
    expect(outcomeOf(rule, { path })).toBe('r'),
  )

  it('needs no key for a path that it leaves out', () => {
    const one = 'key: "{header.x-api-key}", match: { path: /v1/**, except_path: /v1/health }'
    expect(outcomeOf(one, { path: '/v1/health' })).toBe('free')
    expect(outcomeOf(one, { path: '/v1/items' })).toBe('denied')
  })
})

describe('a rule with two keys', () => {
  const rule = (missing: string) => `key: "{header.x-user}", on_missing_key: ${missing}`

  it('can skip a request that has none of them', () => {
    const skipping = rule('["{header.x-device}", skip]')
    expect(outcomeOf(skipping, { headers: { 'x-user': 'ann', 'x-device': 'd' } })).toBe('ann')
    expect(outcomeOf(skipping, { headers: { 'x-device': 'd' } })).toBe('~else:d')
    expect(outcomeOf(skipping, {})).toBe('free')
    expect(outcomeOf(rule('"{header.x-device}"'), {})).toBe('denied')
  })

  it.each(['[]', '[skip]', '[skip, skip]', '["{ip}", deny]', '["{ip}", "{host}", skip]'])(
    'refuses the list %s',
    (list) => expect(() => bookOf(rule(list))).toThrow('one template and then skip'),
  )

  it('names a wrong template in the list', () =>
    expect(() => bookOf(rule('["{cokie.sid}", skip]'))).toThrow('did you mean "cookie.sid"'))
})

it.each([
  ['pro', 'PRO'],
  ['Pro', ' pro\t'],
  ['true', 'True'],
  ['café-*', 'CAFÉ-1'.normalize('NFD')],
])('the descriptor %j of a rule also selects %j, and the key stays exact', (written, plan) => {
  const rule = `key: "{descriptor.plan}", match: { descriptor: { plan: "${written}" } }`
  expect(outcomeOf(rule, { descriptors: { plan } })).toBe(plan)
  expect(outcomeOf(rule, { descriptors: { plan: `x${plan}` } })).toBe('free')
})
