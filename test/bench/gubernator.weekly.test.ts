import { describe, expect, test } from 'vitest'
import type { CheckCost } from '../../bench/peers/gubernator/check-cost.ts'
import { deathOf, type Lifetime } from '../../bench/peers/gubernator/lifetime.ts'
import { PROTOCOLS } from '../../bench/peers/gubernator/protocol.ts'
import { checkCostTable, lifetimeTable } from '../../bench/peers/gubernator/table.ts'
import type { ClusterLoadResult } from '../../bench/processes/cluster-load.ts'

const RESULT: ClusterLoadResult = {
  allowed: 1_000,
  refused: 0,
  failed: 0,
  cpuSeconds: 0.5,
  p50Us: 1_000,
  p99Us: 4_000,
  lastFailedMs: 0,
}

describe('an answer of gubernator', () => {
  const outcomeOf = (status: number, answer: object) => {
    const body = JSON.stringify({ responses: [{ error: '', metadata: null, ...answer }] })
    return PROTOCOLS.gubernator.outcomeOf(status, Buffer.from(`HTTP/1.1 ${status} \r\n\r\n${body}`))
  }

  test('allows or refuses by its text', () => {
    expect(outcomeOf(200, { status: 'UNDER_LIMIT' })).toBe('allowed')
    expect(outcomeOf(200, { status: 'OVER_LIMIT' })).toBe('refused')
  })

  test('has failed if it has an error, also with status 200', () => {
    expect(outcomeOf(200, { status: 'UNDER_LIMIT', error: 'no connection' })).toBe('failed')
    expect(outcomeOf(500, { status: 'UNDER_LIMIT' })).toBe('failed')
    expect(PROTOCOLS.gubernator.outcomeOf(0, Buffer.alloc(0))).toBe('failed')
  })

  test('over gRPC is read from its first field', () => {
    const outcomeOf = (...message: number[]) => {
      const answer = Buffer.from([0, 0, 0, 0, message.length + 2, 10, message.length, ...message])
      return PROTOCOLS['gubernator-grpc'].outcomeOf(200, answer)
    }
    // The limit is 12.
    expect(outcomeOf(0x10, 12)).toBe('allowed')
    expect(outcomeOf(0x08, 1, 0x10, 12)).toBe('refused')
    expect(outcomeOf(0x2a, 2, 0x6e, 0x6f)).toBe('failed')
    expect(PROTOCOLS['gubernator-grpc'].outcomeOf(0, Buffer.alloc(0))).toBe('failed')
  })
})

describe('after the owner of keys is killed', () => {
  const offered = { ...RESULT, allowed: 300, refused: 600 }

  test('the time until checks succeed again is counted from the kill', () => {
    expect(deathOf({ ...offered, failed: 100, lastFailedMs: 7_000 }, 5_000, 50_000)).toMatchObject({
      requests: 1_000,
      failed: 100,
      failedForMs: 2_000,
      isLasting: false,
    })
    expect(deathOf(offered, 5_000, 50_000).failedForMs).toBe(0)
  })

  test('a cluster that fails until the end has not recovered', () => {
    const death = deathOf({ ...offered, failed: 100, lastFailedMs: 49_900 }, 5_000, 50_000)
    expect(death.isLasting).toBe(true)
  })
})

test('the cost of a check is compared with gubernator, asked in the same way', () => {
  const cost = (title: string, cpuSeconds: number, failed = 0): CheckCost => {
    const results = [{ ...RESULT, cpuSeconds, failed }]
    return {
      title,
      way: 'to the owner',
      fullSpeed: results,
      mediumRate: results,
      lowRate: results,
    }
  }
  const [, , weir, other] = checkCostTable([cost('Weir', 0.25), cost('gubernator', 0.5, 1)])
  expect(weir).toBe(
    '| Weir | 4,000 (2.00×) | 250 µs (0.50×) | 1 ms (1.00×) | 4 ms (1.00×) | 250 µs (0.50×) | 0 of 3,000 |',
  )
  expect(other).toMatch(/^\| gubernator \| 2,002 \(1\.00×\).* 3 of 3,003 \|$/)
})

test('the row of a cluster has medians, and the kill after which most checks failed', () => {
  const lifetime = (factor: number): Lifetime => ({
    firstAnswerMs: 100 * factor,
    cpuSeconds: 0.02 * factor,
    idleShare: 0.001 * factor,
    megabytes: 5 * factor,
    death: {
      requests: 50_000,
      failed: 1_000 * factor,
      failedForMs: 9_000 * factor,
      isLasting: factor === 5,
      admitted: 0.5,
    },
  })
  const table = lifetimeTable(
    new Map([
      ['Weir', [lifetime(6)]],
      ['gubernator', [1, 5, 2].map(lifetime)],
    ]),
  )
  expect(table.slice(2)).toEqual([
    '| Weir | 3 | 0.12 s | 0.6 s | 3 | 6,000 of 50,000 | 54 s | 0.50 |',
    '| gubernator | 1 | 0.04 s | 0.2 s | 1 | 5,000 of 50,000 | more than 45 s | 0.50 |',
  ])
})
