import { describe, expect, it } from 'vitest'
import { parseRules } from '../../../src/rules/loading/load.ts'
import { RulesError } from '../../../src/rules/loading/rules-error.ts'

// Messages beside those in test/base/documents/diagnostics.test.ts, which has one for each code.

function problemsOf(text: string): string {
  try {
    parseRules(text, 'rules.yaml')
  } catch (error) {
    if (error instanceof RulesError) return error.message
    throw error
  }
  return ''
}

/** A file of one rule `a`, its fields from line 4 column 5 on. */
function rule(fields: string, rest = ''): string {
  return `version: 1\nrules:\n  - name: a\n    ${fields}\n${rest}`
}

function limit(fields: string): string {
  return rule(`limits: [${fields}]`)
}

const ONE = 'limits: [{ rate: 1/s }]'
const PLACE = 'rules.yaml:4:'

describe('the error messages of limits', () => {
  it.each([
    [
      '{ rate: 5/s, algorithm: sliding-window, burst: 5 }',
      `${PLACE}54 burst is not possible with sliding-window: the count of its rate is already the maximum: remove the burst, or choose algorithm: token-bucket`,
    ],
    ['{ rate: 5/s, opens: aligned }', 'choose algorithm: fixed-window'],
    ['{ rate: 5/s, timezone: Europe/Berlin }', 'only calendar windows have it'],
    ['{ rate: 5/s, count: 5 }', 'write the count in the rate'],
    ['{ rate: 5/s, expires: 5s }', 'choose algorithm: concurrency'],
    ['{ algorithm: concurrency, rate: 5/s }', 'remove the rate, and set count and expires'],
    ['{ algorithm: concurrency }', 'missing property "count", such as {"count":10}'],
    [
      '{ algorithm: concurrency, count: 1 }',
      'missing property "expires", such as {"expires":"30s"}',
    ],
    ['{ algorithm: concurrency, count: 1, expires: 9999d }', '"9999d" is longer than 366d'],
    ['{ algorithm: concurrency, count: 1, expires: 5 }', 'expires must be a duration such as 30s'],
    ['{ rate: 5/day, algorithm: token-bucket }', 'remove the algorithm, or write 5/d'],
    ['{ rate: 5/s, algorithm: sliding }', 'algorithm must be one of token-bucket'],
    ['{ rate: 5/s, algorithm: token_bucket }', '(did you mean "token-bucket"?)'],
    ['{ rate: 5/day, timezone: Europe/Berlln }', '(did you mean "Europe/Berlin"?)'],
    ['{ rate: 5/day, timezone: "+02:00" }', 'an offset has no summer time'],
    [
      '{ rate: 5/9999d, algorithm: fixed-window }',
      'the period is longer than ten years: shorten it',
    ],
  ])('%s', (fields, message) => {
    expect(problemsOf(limit(fields))).toContain(message)
  })

  it('have no objection to a large sliding window', () => {
    expect(problemsOf(limit('{ rate: 4294967295/3660d, algorithm: sliding-window }'))).toBe('')
  })

  it('use the default algorithm', () => {
    const defaults = 'defaults: { algorithm: sliding-window }\n'
    const text = limit('{ rate: 5/s, burst: 5 }') + defaults
    expect(problemsOf(text)).toContain('burst is not possible with sliding-window')
  })

  it.each([
    ['limits: 5/s', 'not "5/s" (write it like [{"rate":"100/s"}])'],
    ['limits: { rate: 5/s }', 'not a mapping (write it like [{"rate":"100/s"}])'],
    ['limits: [5/s]', 'not "5/s" (write it like {"rate":"100/s","burst":20})'],
    ['limits: [{ rate:5/s }]', 'unknown property "rate:5/s" (write a space after the colon)'],
    ['burst: 5', 'unknown property "burst" (it belongs in "limits")'],
    ['key: {ip}', 'not a mapping (put text with braces in quotes)'],
  ])('%s', (fields, message) => {
    expect(problemsOf(rule(fields))).toContain(message)
  })

  it('accept only unlimited for no limit', () => {
    expect(problemsOf(rule('limits: unlimited'))).toBe('')
    expect(problemsOf(rule('limits: infinite'))).toContain(
      `${PLACE}13 limits must be a list of 1 to 8 limits, or the word unlimited, not "infinite"`,
    )
  })
})

describe('the error messages of keys', () => {
  it.each([
    ['key: "ip}"', 'has a "}" without a "{" before it'],
    ['key: "{}"', 'unknown variable ""'],
    ['key: "{user}"', 'unknown variable "user" (known: method, path, host, ip, rule, header.…'],
    [
      'key: "{headers.x-api-key}"',
      'unknown variable "headers.x-api-key" (did you mean "header.x-api-key"?)',
    ],
    ['key: "{header}"', 'has no name: write for example {header.x-api-key}'],
    ['key: "{ip/24}"', 'write {ip/24,64}'],
    ['key: "{ip/33,64}"', 'an IPv4 prefix has at most 32 bits'],
    ['key: "{ip/24,129}"', 'an IPv6 prefix has at most 128 bits'],
    ['key: "{method.x}"', 'takes no name: write {method}'],
    ['key: header.x', 'all requests would share one limit: write "{header.x}" if it is a variable'],
    ['on_missing_key: deny', 'on_missing_key without key: add a key'],
    ['match: { path: /x }', 'missing property "key" of a rule with match'],
    ['key: "{ip}"\n    match: { path: x }', 'path must be a path such as /v1/**, not "x"'],
    ['key: "{ip}"\n    match: { method: get }', 'method must be an HTTP method such as GET'],
    [
      'key: "{ip}"\n    match: { methods: GET }',
      'unknown property "methods" (did you mean "method"?)',
    ],
  ])('%s', (fields, message) => {
    expect(problemsOf(rule(`${ONE}\n    ${fields}`))).toContain(message)
  })
})

describe('the error messages of tiers', () => {
  const tiers = 'tiers: { free: { limits: [{ rate: 1/s }] }, premium: { limits: unlimited } }\n'

  it.each([
    [
      'tier: gold\n    tier_default: free',
      `${PLACE}11 tier "gold" is not defined (known: free, premium)`,
    ],
    [
      'tier: "{header.x}"\n    tier_default: fre',
      'rules.yaml:5:19 tier "fre" is not defined (did you mean "free"?)',
    ],
    [
      'tier: "{header.x}"',
      'missing property "tier_default" of a rule with tier, such as {"tier_default":"free"}',
    ],
    [
      `tier: "{header.x}"\n    tier_default: free\n    ${ONE}`,
      'a rule cannot have both tier and limits',
    ],
    ['tier: "{plan}"\n    tier_default: free', 'tier: unknown variable "plan"'],
  ])('%s', (fields, message) => {
    expect(problemsOf(rule(fields, tiers))).toContain(message)
  })

  it('describe a name that is too long for keys with other limits', () => {
    const long = (fields: string, rest = '') =>
      problemsOf(rule(fields, rest).replace(/name: \S+/, `name: ${'r'.repeat(52)}`))
    const message = 'limits_from_request has at most 51 characters'
    const override = `overrides: [{ rule: ${'r'.repeat(52)}, key: a, limits: unlimited }]\n`
    expect(long(ONE)).not.toContain(message)
    expect(long(ONE, override)).toContain(message)
    expect(long(`${ONE}\n    limits_from_request: true`)).toContain(message)
  })

  it('describe an invalid tier name and one that is too long', () => {
    const named = (name: string) => `tiers: { "${name}": { limits: unlimited } }\n`
    expect(problemsOf(rule(ONE, named('Gold!')))).toContain(
      'rules.yaml:5:10 tier name "Gold!" must be',
    )
    const fields = `tier: "{header.x}"\n    tier_default: ${'t'.repeat(63)}`
    expect(problemsOf(rule(fields, named('t'.repeat(63))))).toContain(
      'name is too long by 1 together',
    )
  })
})

describe('the error messages of overrides and other fields', () => {
  it.each([
    ['{ rule: a, key: x, limits: unlimited, expires: 2026-02-30T00:00:00Z }', 'is not a time'],
    [
      '{ rule: a, key: 42, limits: unlimited }',
      'key must be text, in which * matches any characters, not 42 (quote it: "42")',
    ],
    ['{ rule: a, key: x }', 'missing property "limits"'],
    ['{ rule: a, key: x, rate: 5/s }', 'unknown property "rate" (it belongs in "limits")'],
    ['{ rule: a, key: *x, limits: unlimited }', 'put text that begins with * in quotes'],
    ['{ rule: a, key: x, limits: unlimited, expires: 2027-02-29 }', 'like 2026-12-31T00:00:00Z'],
    [
      '{ rule: a, key: x, limits: unlimited, expires: 2027-01-31 12:30 }',
      'like 2027-01-31T12:30:00Z',
    ],
  ])('%s', (override, message) => {
    expect(problemsOf(rule(ONE, `overrides: [${override}]\n`))).toContain(message)
  })

  it('do not suggest quotes for a time in seconds', () => {
    const override = 'overrides: [{ rule: a, key: x, limits: unlimited, expires: 1800000000 }]\n'
    expect(problemsOf(rule(ONE, override))).toContain('00Z, not 1800000000 [wrong_type]')
  })

  it('have the path in a file of one long line', () => {
    const overrides = Array.from({ length: 20 }, (_, index) => {
      return { rule: 'a', key: `key-${index}`, limits: [{ rate: index === 19 ? '1/min' : '1/s' }] }
    })
    const rules = { version: 1, rules: [{ name: 'a', limits: 'unlimited' }], overrides }
    expect(problemsOf(JSON.stringify(rules))).toMatch(
      /^rules.yaml:1:\d+ overrides\[19\].limits\[0\].rate: rate "1\/min" is not/,
    )
  })

  it('describe a cost above the burst of an override', () => {
    const override = 'overrides: [{ rule: a, key: x, limits: [{ rate: 1/s }] }]\n'
    expect(problemsOf(rule('limits: [{ rate: 9/s }]\n    cost: 2', override))).toContain(
      'rules.yaml:6:40 the cost of rule "a" of 2 is above the burst of 1',
    )
  })

  it.each([
    ['block: 5', 'block must be a duration such as 30s'],
    ['drain_on_deny: 1', 'drain_on_deny must be true or false, not 1'],
    ['leases: yes please', 'leases must be true or false, not "yes please"'],
    ['priority: high', 'priority must be one of low and normal, not "high"'],
    ['decided_by: local', 'unknown property "decided_by"'],
    ['cost: 0', 'cost must be a whole number from 1 to'],
    ['headers: draft-10', 'headers must be one of draft-11, draft-12'],
    ['on_partition: majority', 'on_partition must be one of fair (for APIs), share (for logins)'],
    ['partition_weights: demand', 'unknown property "partition_weights"'],
  ])('%s', (fields, message) => {
    expect(problemsOf(rule(`${ONE}\n    ${fields}`))).toContain(message)
  })
})
