import * as fc from 'fast-check'
import { parseList, serializeList } from 'structured-headers'
import { describe, expect, test } from 'vitest'
import type { Answer } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'
import {
  policyName,
  quotaOf,
  RateLimitHeaders,
  secondsUntilMore,
} from '../../../src/protocols/http/rate-limit-headers.ts'
import { HEADER_FAMILIES, type HeaderFamily } from '../../../src/rules/definition.ts'
import { RULES } from '../../support/http/http-servers.ts'

function headersOf(coreRules: readonly Rule[], family: HeaderFamily): RateLimitHeaders {
  return new RateLimitHeaders({ book: { coreRules, definitions: [] } }, family)
}

const DRAFT = ['ratelimit-policy', 'ratelimit']
const LEGACY = ['x-ratelimit-limit', 'x-ratelimit-remaining', 'x-ratelimit-reset']
const FIELDS: Record<HeaderFamily, string[]> = {
  'draft-11': DRAFT,
  'draft-12': DRAFT,
  legacy: LEGACY,
  both: [...DRAFT, ...LEGACY],
  none: [],
}

const ANSWER: Answer = {
  type: 'answer',
  allowed: true,
  rule: 'per-user',
  limit: 3,
  remaining: 2,
  retryAfterMs: 0,
  resetMs: 600,
  reason: 'under_limit',
  decidedBy: 'owner',
  consistency: 'exact',
  overshootBound: 0,
  weight: 1,
  owner: 'n1',
  node: 'n1',
  limitIndex: 0,
}

/**
 * Names with all characters that a structured field must escape, and positive integers of all
 * sizes.
 */
const count = fc.oneof(fc.integer({ min: 1, max: 1_000 }), fc.maxSafeInteger().map(Math.abs))
const rules = fc
  .record({
    name: fc.string({ unit: fc.constantFrom(...'ab-_/ "\\;=,:'), minLength: 1 }),
    limits: fc.array(
      fc.record({
        rate: fc.record({
          count: count.map((n) => Math.max(1, n)),
          periodMs: fc.oneof(fc.integer({ min: 1, max: 100_000 }), fc.constant(60_000)),
        }),
        burst: fc.integer({ min: 1 }),
      }),
      { minLength: 1, maxLength: 4 },
    ),
  })
  .map((rule): Rule => rule)

const measures = fc.record({
  allowed: fc.boolean(),
  remaining: count,
  retryAfterMs: fc.nat(),
  resetMs: fc.nat(),
  limitIndex: fc.nat(),
})

const INTEGER_MAX = 999_999_999_999_999

describe('the fields of the draft', () => {
  test.each([
    ['draft-11', 'r', 't'],
    ['draft-12', 'a', 'w'],
  ] as const)(
    'are equal to the output of a serialiser for %s',
    async (family, available, window) => {
      await fc.assert(
        fc.property(rules, measures, (rule, measured) => {
          const limitIndex = measured.limitIndex % rule.limits.length
          const answer = { ...ANSWER, ...measured, rule: rule.name, limitIndex }
          const headers = headersOf([rule], family).headersFor(answer)

          const policies = rule.limits.map((limit, i) => {
            const { tokens, seconds } = quotaOf(limit)
            const parameters = new Map([['q', Math.min(tokens, INTEGER_MAX)]])
            if (seconds !== undefined) parameters.set('w', Math.min(seconds, INTEGER_MAX))
            return [policyName(rule, i), parameters] as [string, Map<string, number>]
          })
          expect(headers['ratelimit-policy']).toBe(serializeList(policies))

          const seconds = answer.allowed
            ? secondsUntilMore(answer, rule.limits[limitIndex] as LimitPolicy)
            : Math.max(1, Math.ceil(answer.retryAfterMs / 1_000))
          const state = new Map([
            [available, Math.min(answer.remaining, INTEGER_MAX)],
            [window, Math.min(seconds, INTEGER_MAX)],
          ])
          expect(headers.ratelimit).toBe(serializeList([[policyName(rule, limitIndex), state]]))
        }),
      )
    },
  )

  test('can be parsed, also for rule names that a structured field cannot contain', () => {
    const rule: Rule = { name: 'für-alle', limits: RULES[0]?.limits ?? [] }
    const headers = headersOf([rule], 'draft-11').headersFor({ ...ANSWER, rule: rule.name })
    expect(parseList(headers.ratelimit ?? '')[0]?.[0]).toBe('f%C3%BCr-alle')
    expect(parseList(headers['ratelimit-policy'] ?? '')[0]?.[0]).toBe('f%C3%BCr-alle')
  })

  test('name the limits of a rule in order, and the one that the numbers describe', () => {
    const headers = headersOf(RULES, 'draft-11')
    const answer = { ...ANSWER, rule: 'login', limitIndex: 1, remaining: 4, resetMs: 700_000 }
    expect(headers.headersFor(answer)).toEqual({
      'ratelimit-policy': '"login/1";q=5;w=10, "login/2";q=30;w=3600',
      ratelimit: '"login/2";r=4;t=100',
    })
  })
})

describe('a family', () => {
  test.each(HEADER_FAMILIES)('%s has its own fields, and Retry-After only on denials', (family) => {
    const headers = headersOf(RULES, family)
    expect(Object.keys(headers.headersFor(ANSWER))).toEqual(FIELDS[family])
    const refused = { ...ANSWER, allowed: false, retryAfterMs: 1 }
    expect(Object.keys(headers.headersFor(refused))).toEqual([...FIELDS[family], 'retry-after'])
  })

  test('legacy gives seconds from now, not since 1970', () => {
    const headers = headersOf(RULES, 'legacy')
    expect(headers.headersFor({ ...ANSWER, resetMs: 1_001 })).toEqual({
      'x-ratelimit-limit': '3',
      'x-ratelimit-remaining': '2',
      'x-ratelimit-reset': '2',
    })
  })
})

test.each([
  [0, '1'],
  [1, '1'],
  [1_000, '1'],
  [1_001, '2'],
  [59_999, '60'],
])(
  'Retry-After is in whole seconds, rounded up and at least 1: %i ms is %s s',
  (retryAfterMs, seconds) => {
    const refused = { ...ANSWER, allowed: false, retryAfterMs }
    expect(headersOf(RULES, 'none').headersFor(refused)).toEqual({ 'retry-after': seconds })
  },
)

test('the headers use the current rules after a reload', () => {
  const changed = { rate: { count: 7, periodMs: 1_000 }, burst: 7 }
  const node = { book: { coreRules: RULES, definitions: [] } }
  const headers = new RateLimitHeaders(node, 'draft-11')
  expect(headers.headersFor(ANSWER)['ratelimit-policy']).toContain('q=100')
  node.book = { coreRules: [{ name: 'per-user', limits: [changed] }], definitions: [] }
  expect(headers.headersFor(ANSWER)['ratelimit-policy']).toContain('q=7')
})

test('an answer from before a reload has no fields for a limit that no longer exists', () => {
  const headers = headersOf([{ ...(RULES[0] as Rule), name: 'per-user' }], 'both')
  const former = { ...ANSWER, allowed: false, retryAfterMs: 1, limitIndex: 1 }
  expect(headers.headersFor(former)).toEqual({ 'retry-after': '1' })
  expect(headers.policyNameFor(former)).toBe('per-user')
})
