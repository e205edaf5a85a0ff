import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { blockCounterName } from '../../../src/rules/book/counter-name.ts'
import type { Matched } from '../../../src/rules/book/find-limits.ts'
import { parseRules } from '../../../src/rules/loading/load.ts'
import { anyCodePoint } from '../../support/any-code-point.ts'
import { sampledRuns } from '../../support/quick-sample.ts'
import { request } from '../request.ts'

const NOON = Date.parse('2026-11-21T12:00:00Z')

const book = parseRules(
  `version: 1
defaults: { algorithm: sliding-window, mode: enforce, on_partition: share, headers: both }
tiers:
  free: { limits: [{ rate: 100/m }] }
  premium: { limits: [{ rate: 1000/m }, { rate: 100000/d }] }
  staff: { limits: unlimited }
rules:
  - name: per-api-key
    description: Every key of the API, by plan.
    match: { method: [GET, POST], path: /v1/** }
    key: "{header.x-api-key}"
    tier: "{descriptor.plan}"
    tier_default: free
    tiers_count: apart
  - name: login
    match: { method: POST, path: /login, host: "*.example.com" }
    key: "{ip/24,64}"
    on_missing_key: skip
    limits: [{ rate: 5/10s, algorithm: token-bucket, burst: 5 }, { rate: 30/h, algorithm: fixed-window, opens: first-hit }]
    mode: shadow
    headers: none
    on_partition: closed
    drain_on_deny: true
    block: 5m
    cost: 2
  - name: reports
    match: { path: /reports/*, descriptor: { region: eu-* } }
    key: "{cookie.user}"
    on_missing_key: "{ip}"
    limits: [{ rate: 1000/month, timezone: Europe/Berlin }, { algorithm: concurrency, count: 10, expires: 30s }]
  - name: jobs
    limits: [{ rate: 1/s, algorithm: leaky-bucket }]
  - name: old
    mode: off
    limits: [{ rate: 1/s }]
overrides:
  - { rule: per-api-key, key: "acme-*", limits: [{ rate: 5000/m }], expires: 2026-12-31T00:00:00Z, reason: launch }
  - { rule: per-api-key, key: "acme-eu-*", limits: [{ rate: 6000/m }] }
  - { rule: per-api-key, key: acme-eu-1, limits: unlimited }
  - { rule: per-api-key, key: "*-1", limits: [{ rate: 1/m }], expires: 2026-11-21T12:00:00Z }
`,
  'rules.yaml',
)

const counters = book.coreRules.map(({ name }) => name)

function names(found: readonly { readonly rule: { readonly name: string } }[]): string[] {
  return found.map(({ rule }) => rule.name)
}

function ofKey(key: string, nowMs = NOON, plan?: string): Partial<Matched> {
  const found = book.named('per-api-key', key, () => plan, nowMs)
  const { rule: _, ...rest } = found ?? { rule: undefined }
  return rest
}

describe('the counters', () => {
  it('are one per rule and tier with limits, one for overrides in a rule with tiers, and one for the blocked keys of a rule', () => {
    expect(counters).toEqual([
      'per-api-key@free',
      'per-api-key@premium',
      'per-api-key',
      'login',
      'reports',
      'jobs',
      expect.stringMatching(/^~block![0-9a-f]{12}$/),
    ])
  })

  it('have the algorithms of the file', () => {
    const limits = (name: string) => book.coreRules.find((rule) => rule.name === name)?.limits
    expect(limits('per-api-key@free')).toEqual([
      {
        rate: { count: 100, periodMs: 60_000 },
        burst: 100,
        algorithm: { type: 'sliding-window' },
      },
    ])
    expect(limits('login')).toEqual([
      { rate: { count: 5, periodMs: 10_000 }, burst: 5 },
      {
        rate: { count: 30, periodMs: 3_600_000 },
        burst: 30,
        algorithm: { type: 'fixed-window', opens: 'first-hit' },
      },
    ])
    expect(limits('reports')).toEqual([
      {
        rate: { count: 1_000, periodMs: 31 * 86_400_000 + 3_600_000 },
        burst: 1_000,
        algorithm: {
          type: 'calendar-window',
          calendar: expect.objectContaining({ name: 'month Europe/Berlin' }),
        },
      },
      {
        rate: { count: 10, periodMs: 30_000 },
        burst: 10,
        algorithm: { type: 'concurrency' },
      },
    ])
    expect(limits('jobs')?.[0]?.algorithm).toEqual({ type: 'leaky-bucket' })
  })

  it('have the partition policy of the file', () => {
    const policies = new Map(book.coreRules.map((rule) => [rule.name, rule.onPartition]))
    expect(policies.get('per-api-key@free')).toBe('share')
    expect(policies.get('login')).toBe('closed')
    expect(policies.get(blockCounterName('login'))).toBe('closed')
  })
})

describe('leases', () => {
  it('apply to all key tables of a rule, except the one of blocked keys', () => {
    const { coreRules } = parseRules(
      `version: 1
tiers:
  free: { limits: [{ rate: 100/s }] }
rules:
  - { name: hot, tier: "{descriptor.plan}", tier_default: free, tiers_count: apart, leases: true, block: 5m }
  - { name: cold, limits: [{ rate: 100/s }] }
overrides:
  - { rule: hot, key: vip, limits: [{ rate: 500/s }] }
`,
      'rules.yaml',
    )
    const leased = coreRules.filter(({ leases }) => leases).map(({ name }) => name)
    expect(leased).toEqual(['hot@free', 'hot'])
    expect(coreRules.map(({ name }) => name)).toContain(blockCounterName('hot'))
  })
})

describe('the definition of a rule', () => {
  it('has its own values, and defaults for the others', () => {
    expect(book.definitions.find(({ name }) => name === 'login')).toMatchObject({
      mode: 'shadow',
      headers: 'none',
      onPartition: 'closed',
      drainOnDeny: true,
      blockMs: 300_000,
      cost: 2,
      onMissingKey: 'skip',
    })
    expect(book.definitions.find(({ name }) => name === 'jobs')).toMatchObject({
      mode: 'enforce',
      headers: 'both',
      onPartition: 'share',
      drainOnDeny: false,
      cost: 1,
      onMissingKey: 'deny',
    })
  })
})

describe('a request', () => {
  const login = { method: 'POST', path: '/login', host: 'api.example.com', ip: '10.1.2.3' }

  it('matches the rules whose conditions all hold', () => {
    const found = book.resolve(request(login), NOON)
    expect(found.matched).toMatchObject([{ counter: 'login', key: '10.1.2.0/24' }])
    expect(found.unmatched.map(({ rule, why }) => [rule.name, why])).toEqual([
      ['per-api-key', 'path'],
      ['reports', 'path'],
      ['jobs', 'no_key'],
      ['old', 'off'],
    ])
  })

  it.each([
    [{ method: 'GET' }, 'method', 'GET is not POST'],
    [{ path: '/login/a' }, 'path', '/login/a does not match /login'],
    [{ host: 'example.com' }, 'host', 'example.com does not match *.example.com'],
    [{ ip: 'unknown' }, 'key_missing_skip', 'ip/24,64 is missing'],
  ])('with %j does not match, and the reason is given', (change, why, detail) => {
    const { unmatched } = book.resolve(request({ ...login, ...change }), NOON)
    expect(unmatched.find(({ rule }) => rule.name === 'login')).toMatchObject({ why, detail })
  })

  it('without a key is denied, or uses the fallback template', () => {
    const facts = { method: 'GET', path: '/v1/x', ip: '10.1.2.3' }
    expect(book.resolve(request(facts), NOON).missing).toMatchObject([
      { rule: { name: 'per-api-key' }, missing: 'header.x-api-key' },
    ])
    const report = { path: '/reports/7', descriptors: { region: 'eu-1' }, ip: '10.1.2.3' }
    expect(book.resolve(request(report), NOON).matched).toMatchObject([{ key: '~else:10.1.2.3' }])
    const { missing } = book.resolve(request({ ...report, ip: '' }), NOON)
    expect(missing).toMatchObject([{ rule: { name: 'reports' }, missing: 'ip' }])
  })

  it.each([
    '/login',
    '//login',
    '/x/../login',
    '/./login',
    '/%6cogin',
    '/login?a=/b',
    '/../login',
    '/x/%2e%2e/login',
    'http://api.example.com/login',
    'HTTPS://other.example.com:8443/login?x',
  ])('cannot evade a rule with the path %s', (path) => {
    expect(names(book.resolve(request({ ...login, path }), NOON).matched)).toEqual(['login'])
  })

  it.each(['/login/x', '/log%2fin', '/%', '', '/'])(
    'does not match a rule for another path: %s',
    (path) => {
      expect(names(book.resolve(request({ ...login, path }), NOON).matched)).toEqual([])
    },
  )

  it.each(['/v1', '/v1/', '/v1/a', '/v1/a/b/c'])('matches /v1/** with %s', (path) => {
    const facts = { method: 'GET', path, headers: { 'x-api-key': 'k' } }
    expect(names(book.resolve(request(facts), NOON).matched)).toEqual(['per-api-key'])
  })

  it.each(['/reports', '/reports/', '/reports/a/b'])(
    'does not match /reports/* with %s',
    (path) => {
      const facts = { path, descriptors: { region: 'eu-1' }, ip: '::1' }
      expect(names(book.resolve(request(facts), NOON).matched)).toEqual([])
    },
  )

  it('must have the descriptors of a rule', () => {
    const facts = { path: '/reports/7', ip: '::1' }
    expect(names(book.resolve(request(facts), NOON).matched)).toEqual([])
    const elsewhere = { ...facts, descriptors: { region: 'us-1' } }
    expect(book.resolve(request(elsewhere), NOON).unmatched[2]).toMatchObject({
      why: 'descriptor',
      detail: 'region is us-1, not eu-*',
    })
  })
})

describe('any request', () => {
  const text = fc.oneof(
    fc.string({ unit: anyCodePoint, maxLength: 12 }),
    fc
      .array(fc.constantFrom('/', '..', '.', '%2e', '%', 'login', 'v1', '?', '*', ':', '[', '::1'))
      .map((parts) => parts.join('')),
  )
  const values = fc.dictionary(fc.constantFrom('x-api-key', 'user', 'plan', 'region'), text)
  const facts = fc.record(
    {
      method: fc.oneof(fc.constantFrom('GET', 'POST'), text),
      path: text,
      host: text,
      ip: fc.oneof(fc.ipV4(), fc.ipV6(), text),
      headers: values,
      cookies: values,
      descriptors: values,
    },
    { requiredKeys: [] },
  )

  it('gives a match, a reason or a missing value for each rule', async () => {
    await fc.assert(
      fc.property(facts, (facts) => {
        const { matched, missing, unmatched } = book.resolve(request(facts), NOON)
        const resolved = names([...matched, ...missing, ...unmatched]).sort()
        expect(resolved).toEqual(names(book.definitions.map((rule) => ({ rule }))).sort())
        for (const { counter } of matched) {
          if (counter !== undefined) expect(counters).toContain(counter)
        }
      }),
      { numRuns: sampledRuns(2_000) },
    )
  })
})

describe('a tier', () => {
  it('comes from the template, or is the default if it does not exist', () => {
    expect(ofKey('k', NOON, 'premium')).toMatchObject({ tier: 'premium', counter: counters[1] })
    for (const plan of [undefined, '', 'gold', '__proto__']) {
      expect(ofKey('k', NOON, plan)).toMatchObject({ tier: 'free', counter: 'per-api-key@free' })
    }
  })

  it('without limits is not counted', () => {
    expect(ofKey('k', NOON, 'staff')).toEqual({ key: 'k', tier: 'staff' })
  })
})

describe('an override', () => {
  it('for the exact key has precedence, then the longest pattern', () => {
    expect(ofKey('acme-us-2')).toMatchObject({
      counter: 'per-api-key',
      limits: [{ burst: 5_000 }],
      override: { reason: 'launch' },
    })
    expect(ofKey('acme-eu-2')).toMatchObject({ limits: [{ burst: 6_000 }] })
    expect(ofKey('acme-eu-1').override?.key).toBe('acme-eu-1')
    expect(ofKey('acme-eu-1').counter).toBeUndefined()
  })

  it('ends at the moment it expires', () => {
    expect(ofKey('x-1', NOON - 1)).toMatchObject({ limits: [{ burst: 1 }] })
    expect(ofKey('x-1', NOON)).toMatchObject({ tier: 'free' })
    expect(ofKey('acme-us-2', Date.parse('2026-12-31T00:00:00Z'))).toMatchObject({ tier: 'free' })
  })
})

describe('a check that names its rule', () => {
  it('is undefined if the rule does not exist', () => {
    expect(book.named('nobody', 'k', () => undefined, NOON)).toBeUndefined()
  })

  it('is not counted if the rule is off', () => {
    expect(book.named('old', 'k', () => undefined, NOON)).toMatchObject({ key: 'k' })
    expect(book.named('old', 'k', () => undefined, NOON)?.counter).toBeUndefined()
  })
})

describe('the version of rules', () => {
  const text = (limits: string, name = 'a') =>
    `version: 1\nrules: [{ name: ${name}, limits: ${limits} }]`
  const versionOf = (limits: string, name?: string) => parseRules(text(limits, name), 'f').version

  it('is equal for files with the same definitions', () => {
    expect(versionOf('[{ rate: 60/m }]')).toBe(versionOf('[{ burst: 60, rate: 60/60s }]'))
  })

  it('changes with a limit, a name or a time zone', () => {
    const others = [
      versionOf('[{ rate: 60/m }]'),
      versionOf('[{ rate: 61/m }]'),
      versionOf('[{ rate: 60/m }]', 'b'),
      versionOf('[{ rate: 60/day }]'),
      versionOf('[{ rate: 60/day, timezone: Asia/Tokyo }]'),
      versionOf('unlimited'),
    ]
    expect(new Set(others).size).toBe(others.length)
  })
})
