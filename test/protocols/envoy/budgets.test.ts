import { describe, expect, test } from 'vitest'
import type { Descriptor, RateLimitResponse } from '../../../src/protocols/envoy/protocol.ts'
import { parseRulesValue } from '../../../src/rules/loading/load.ts'
import { MemoryNode } from '../../support/in-process/memory-node.ts'

const ALGORITHMS = [
  { algorithm: 'token-bucket' },
  { algorithm: 'sliding-window' },
  { algorithm: 'fixed-window' },
  { algorithm: 'fixed-window', opens: 'first-hit' },
]

function bookOf(limit: object, ofAnn?: object) {
  const match = { descriptor: { user: '*' } }
  const rule = { name: 'tokens', match, key: '{descriptor.user}', limits_from_request: true }
  const overrides = ofAnn === undefined ? [] : [{ rule: 'tokens', key: 'ann', limits: [ofAnn] }]
  return parseRulesValue({ version: 1, rules: [{ ...rule, limits: [limit] }], overrides })
}

function start(limit: object) {
  const node = new MemoryNode(bookOf(limit))
  const limits = node.envoyLimits()
  const report = (hitsAddend: number, more?: Partial<Descriptor>) => {
    const descriptors = [{ entries: [{ key: 'user', value: 'ann' }], hitsAddend, ...more }]
    const response = limits.shouldRateLimit({ domain: 'shop', hitsAddend: 0, descriptors })
    const [status] = (response as RateLimitResponse).statuses
    return { code: status?.code, waitMs: status?.durationUntilResetMs ?? 0 }
  }
  return { node, report }
}

describe('a budget that is lowered below its use', () => {
  test.each([
    ...ALGORITHMS.map((algorithm) => ({ ...algorithm, unit: 'h' })),
    { algorithm: 'calendar-window', unit: 'day' },
  ])('answers the same for a key as for its rule: %j', ({ unit, ...algorithm }) => {
    const [high, low] = [100, 40].map((count) => ({ rate: `${count}/${unit}`, ...algorithm }))
    const codes = [bookOf(low as object), bookOf(high as object, low)].map((book) => {
      const { node, report } = start(high as object)
      report(50)
      node.driver.changeRules(book)
      return report(0).code
    })
    expect(codes[1]).toBe(codes[0])
    if (algorithm.algorithm !== 'token-bucket') expect(codes[0]).toBe('OVER_LIMIT')
  })

  test('by the call refuses 0 hits until enough hits are given back', () => {
    const { report } = start({ rate: '100/h', algorithm: 'fixed-window' })
    const limit = { requestsPerUnit: 40, unit: 'HOUR' } as const
    report(50)
    expect(report(0, { limit }).code).toBe('OVER_LIMIT')
    expect(report(9, { limit, isNegativeHits: true }).code).toBe('OVER_LIMIT')
    expect(report(1, { limit, isNegativeHits: true }).code).toBe('OK')
    expect(report(60).code).toBe('OK')
    expect(report(1).code).toBe('OVER_LIMIT')
  })
})

describe.each(ALGORITHMS)('the call that makes a debt under %j', (algorithm) => {
  test.each([
    [0, 250],
    [20, 150],
    [10, 95],
  ])('says when calls pass again, after %d hits and %d more', (used, hits) => {
    const { node, report } = start({ rate: '100/h', ...algorithm })
    report(used)
    node.nowMs += 60_000
    const { code, waitMs } = report(hits)
    expect({ code, waitMs }).toEqual(report(0))
    node.nowMs += waitMs
    expect([code, report(0).code]).toEqual(['OVER_LIMIT', 'OK'])
  })
})
