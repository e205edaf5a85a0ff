import { describe, expect, test } from 'vitest'
import { Shedding, SheddingLevels } from '../../../../src/protocols/server/overload/shedding.ts'
import {
  LOW_OVERLOAD_INTERVAL_MS,
  LOW_OVERLOAD_LAG_MS,
  OVERLOAD_INTERVAL_MS,
  OVERLOAD_LAG_MS,
  OVERLOAD_REQUESTS_MIN,
  STREAMED_CHECK_REQUESTS,
} from '../../../../src/protocols/server/resource-limits.ts'
import { PRIORITIES, type Priority } from '../../../../src/rules/priority.ts'
import { type Load, OverloadedNode } from '../../../support/in-process/overloaded-node.ts'

const rejected = (levels: SheddingLevels) =>
  PRIORITIES.filter((priority) => levels.active && levels.rejects(priority))

describe('the priorities that a late node rejects', () => {
  test('are none after a single stall, however long', () => {
    const levels = new SheddingLevels()
    levels.observeLag(10_000, 0)
    expect(rejected(levels)).toEqual([])
    levels.observeLag(0, 10)
    levels.observeLag(10_000, 10_010)
    expect(rejected(levels)).toEqual([])
  })

  test('are only low ones if the node is a little late, and none after a turn in time', () => {
    const levels = new SheddingLevels()
    for (let nowMs = 0; nowMs < 60_000; nowMs += OVERLOAD_LAG_MS) {
      levels.observeLag(OVERLOAD_LAG_MS, nowMs)
      expect(rejected(levels)).toEqual(nowMs >= LOW_OVERLOAD_INTERVAL_MS ? ['low'] : [])
    }
    levels.observeLag(LOW_OVERLOAD_LAG_MS, 60_000)
    expect(rejected(levels)).toEqual([])
  })

  test('are low ones, then normal ones, then high ones if the lag does not fall', () => {
    const levels = new SheddingLevels()
    const first = new Map<Priority, number>()
    for (let nowMs = 0; nowMs < 3 * OVERLOAD_INTERVAL_MS; nowMs += 10) {
      levels.observeLag(OVERLOAD_LAG_MS + 1, nowMs)
      for (const priority of rejected(levels)) {
        if (!first.has(priority)) first.set(priority, nowMs)
      }
    }
    expect([...first.keys()]).toEqual(['low', 'normal', 'high'])
    expect(first.get('low')).toBe(LOW_OVERLOAD_INTERVAL_MS)
    expect(first.get('normal')).toBeGreaterThanOrEqual(OVERLOAD_INTERVAL_MS)
    expect(first.get('normal')).toBeLessThanOrEqual(OVERLOAD_INTERVAL_MS + 10)
    expect(first.get('high')).toBeGreaterThan(first.get('normal') ?? 0)
  })
})

test('a node that knows tenants first rejects greedy ones, also when it was never late before', () => {
  for (const knowsTenants of [true, false]) {
    const levels = new SheddingLevels()
    if (knowsTenants) levels.expectTenants()
    levels.observeLag(1_000, 0)
    levels.observeLag(1_000, 1_000)
    expect(levels.rejects('normal', true)).toBe(true)
    expect(levels.rejects('normal')).toBe(!knowsTenants)
  }
})

describe('a node that was late a second ago', () => {
  /** Such a node, in whose last late turn so many of 100 requests had a low priority. */
  function lateAgain(low: number) {
    const levels = new SheddingLevels()
    levels.observeLag(1_000, 0)
    levels.observeLag(1_000, 1_000)
    for (let request = 0; request < 100; request++) levels.rejects(request < low ? 'low' : 'normal')
    levels.observeLag(0, 1_010)
    levels.observeLag(1_000, 2_010)
    return levels
  }

  test('rejects low ones first, and the others if the next turn is not shorter', () => {
    const levels = lateAgain(50)
    expect(rejected(levels)).toEqual(['low'])
    levels.observeLag(900, 2_910)
    expect(rejected(levels)).toEqual(['low'])
    levels.observeLag(900, 3_810)
    expect(rejected(levels)).toEqual(['low', 'normal'])
  })

  test('does not try it with low ones if they are few', () => {
    expect(rejected(lateAgain(5))).toEqual(['low', 'normal'])
  })
})

/** The part of each priority that a node answers in half a minute, after the first ten seconds. */
function answered(demands: Partial<Record<Priority, number>>) {
  const loads = PRIORITIES.flatMap((priority): Load[] => {
    const demand = demands[priority]
    return demand === undefined ? [] : [{ priority, demand }]
  })
  const node = new OverloadedNode()
  node.run(loads, 10_000)
  const { shares, longestTurnMs } = node.run(loads, 30_000)
  const share = (priority: Priority) =>
    shares[loads.findIndex((load) => load.priority === priority)] ?? Number.NaN
  return { low: share('low'), normal: share('normal'), high: share('high'), longestTurnMs }
}

describe('a node with more requests than it can answer', () => {
  test('answers all normal and high ones if there is time for them', () => {
    const { low, normal, high, longestTurnMs } = answered({ low: 1, normal: 0.5, high: 0.2 })
    expect([normal, high]).toEqual([1, 1].map((all) => expect.closeTo(all, 1)))
    expect(low).toBeLessThan(0.5)
    expect(longestTurnMs).toBeLessThan(OVERLOAD_LAG_MS + 10)
  })

  test('uses its time for low ones, too', () => {
    const { low, normal } = answered({ low: 1, normal: 0.2 })
    expect(normal).toBeCloseTo(1, 1)
    expect(low).toBeGreaterThan(0.6)
  })

  test('answers all high ones if there are too many normal ones', () => {
    for (const demands of [
      { normal: 2, high: 0.2 },
      { low: 0.1, normal: 1.5, high: 0.5 },
      { low: 2, normal: 0.5, high: 0.2 },
    ]) {
      const { normal, high } = answered(demands)
      expect(high, JSON.stringify(demands)).toBeCloseTo(1, 1)
      expect(normal).toBeLessThan(0.5)
    }
  })

  test('rejects as many as it must if all have one priority', () => {
    const { normal } = answered({ normal: 1.2 })
    const { high } = answered({ high: 1.2 })
    for (const share of [normal, high]) {
      expect(share).toBeGreaterThan(0.7)
      expect(share).toBeLessThan(0.83)
    }
  })
})

test('a late node with few requests rejects only low priorities, until many requests wait', () => {
  const shedding = new Shedding(
    { countOverload: () => undefined },
    undefined,
    OVERLOAD_REQUESTS_MIN,
  )
  let nowMs = 0
  const lastOfLateTurns = (requests: number, weight = 1) => {
    for (let turn = 0; turn < 10; turn++) {
      nowMs += 1_000
      shedding.observeLag(1_000, nowMs)
      for (let request = 0; request < requests; request++) shedding.rejects('normal', false, weight)
    }
    return [shedding.rejects('low'), shedding.rejects('normal')]
  }
  expect(lastOfLateTurns(256, STREAMED_CHECK_REQUESTS)).toEqual([true, false])
  expect(lastOfLateTurns(OVERLOAD_REQUESTS_MIN - 1)).toEqual([true, false])
  expect(lastOfLateTurns(OVERLOAD_REQUESTS_MIN)).toEqual([true, true])
})
