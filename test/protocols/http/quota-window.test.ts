import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { RateLimitHeaders } from '../../../src/protocols/http/rate-limit-headers.ts'
import type { RuleAnswer } from '../../../src/rules/evaluation/rule-answer.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'
import { sampledRuns } from '../../support/quick-sample.ts'

function start(limit: object) {
  const node = new MemoryNode(parseRulesValue([{ name: 'a', limits: [limit] }]))
  const headers = new RateLimitHeaders(node, 'draft-11')
  const check = (cost: number) => node.check({ rule: 'a', key: 'k', cost }) as RuleAnswer
  return { node, check, fieldsFor: (cost: number) => headers.headersFor(check(cost)) }
}

test.each([
  [{ rate: '5/m' }, 'q=5;w=60'],
  [{ rate: '1/s', burst: 100 }, 'q=100;w=100'],
  [{ rate: '100/m', burst: 20 }, 'q=100;w=60'],
  [{ rate: '7/m', burst: 10 }, 'q=10;w=86'],
  [{ rate: '3/500ms' }, 'q=3'],
  [{ rate: '5/day' }, 'q=5;w=86400'],
  [{ rate: '5/day', timezone: 'Etc/UTC' }, 'q=5;w=86400'],
  [{ rate: '5/day', timezone: 'GMT' }, 'q=5;w=86400'],
  [{ rate: '5/week', timezone: 'Asia/Tokyo' }, 'q=5;w=604800'],
  [{ rate: '5/day', timezone: 'Europe/Berlin' }, 'q=5;w=90000'],
])('RateLimit-Policy has the quota and its window: %j', (limit, parameters) => {
  expect(start(limit).fieldsFor(1)['ratelimit-policy']).toBe(`"a";${parameters}`)
})

test.each([
  [{ rate: '5/m' }, 5, 'r=0;t=12'],
  [{ rate: '5/m' }, 1, 'r=4;t=12'],
  [{ rate: '5/m' }, 0, 'r=5;t=0'],
  [{ rate: '1/s', burst: 100 }, 1, 'r=99;t=1'],
  [{ rate: '1000/s' }, 1, 'r=999;t=1'],
  [{ rate: '5/m', algorithm: 'sliding-window' }, 5, 'r=0;t=60'],
  [{ rate: '5/m', algorithm: 'fixed-window', opens: 'first-hit' }, 5, 'r=0;t=60'],
])('RateLimit has the time until more is available: %j after %i', (limit, cost, parameters) => {
  expect(start(limit).fieldsFor(cost).ratelimit).toBe(`"a";${parameters}`)
})

test('a bucket has another token after this time, and not a second before', async () => {
  const limit = fc.record({
    rate: fc.tuple(fc.integer({ min: 1, max: 30 }), fc.constantFrom('m', 'h', '7s')),
    burst: fc.integer({ min: 1, max: 50 }),
    algorithm: fc.constantFrom('token-bucket', 'leaky-bucket'),
  })
  const taken = fc.tuple(fc.nat(50), fc.nat(60_000))
  await fc.assert(
    fc.property(limit, taken, ({ rate, ...rest }, [cost, passedMs]) => {
      const { node, check, fieldsFor } = start({ rate: rate.join('/'), ...rest })
      check(Math.min(cost, rest.burst))
      node.nowMs += passedMs
      const { remaining } = check(0)
      fc.pre(remaining < rest.burst)
      const seconds = Number(/t=(\d+)$/.exec(fieldsFor(0).ratelimit ?? '')?.[1])
      node.nowMs += (seconds - 1) * 1_000
      expect(check(0).remaining).toBe(remaining)
      // The field is computed from whole milliseconds, so the token may come one of them later.
      node.nowMs += 1_001
      expect(check(0).remaining).toBeGreaterThan(remaining)
    }),
    { numRuns: sampledRuns(100) },
  )
})
