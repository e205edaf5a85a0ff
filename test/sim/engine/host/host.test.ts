import { describe, expect, test } from 'vitest'
import { WallClock } from '../../../../sim/engine/host/wall-clock.ts'
import { Simulation, START_MS } from '../../../../sim/engine/simulation.ts'
import { n1 } from '../../../support/core/nodes.ts'

function world(clocks: { clockOffsetsMs?: number[]; clockDriftsPpm?: number[] } = {}) {
  const limit = { rate: { count: 1_000, periodMs: 1_000 }, burst: 1_000 }
  return new Simulation({
    seed: 3,
    nodes: 3,
    rules: [{ name: 'demo', limits: [limit] }],
    ...clocks,
  })
}

describe('a slow host', () => {
  /**
   * Sends a hundred checks within 100 ms to a node that needs `inputMs` for each. Returns the
   * latencies.
   */
  function tookMs(inputMs: number): number[] {
    const made = world()
    made.runUntil(3_000)
    made.host(n1).inputMs = inputMs
    for (let number = 0; number < 100; number++) {
      const ask = () => made.sendRequest(n1, { rule: 'demo', key: `k${number}`, cost: 1 })
      made.scheduleAt(START_MS + 3_000 + number, ask)
    }
    made.runUntil(6_000)
    expect(made.answers).toHaveLength(100)
    return made.answers.map(({ requestedMs, answeredMs }) => answeredMs - requestedMs)
  }

  test('answers later, and more so with more pending checks', () => {
    const quick = tookMs(0)
    const slow = tookMs(3)
    expect(Math.max(...quick)).toBeLessThan(5)
    expect(Math.min(...slow)).toBeGreaterThanOrEqual(3)
    // 100 checks and their replies at 3 ms each take longer than 100 ms.
    expect(Math.max(...slow)).toBeGreaterThan(50)
  })

  test('has only its own latency without load', () => {
    expect(Math.max(...tookMs(0.1))).toBeLessThan(10)
  })
})

describe('a host with a CPU limit', () => {
  test('answers later only while the fault lasts', () => {
    const made = world()
    made.scheduleFaults([
      { atMs: 3_000, type: 'slow', node: n1, inputMs: 0, cores: 0.1, forMs: 2_000 },
    ])
    const [limited, free] = [3_100, 6_000].map((atMs) => {
      made.runUntil(atMs)
      for (let number = 0; number < 20; number++)
        made.sendRequest(n1, { rule: 'demo', key: `k${number}`, cost: 1 })
      made.runFor(1_000)
      return Math.max(...made.answers.slice(-20).map((seen) => seen.answeredMs - seen.requestedMs))
    })
    expect(limited).toBeGreaterThan(150)
    expect(free).toBeLessThan(5)
  })
})

describe('a grace period', () => {
  const leave = { atMs: 3_000, type: 'leave', node: n1, gracePeriodMs: 2_000 } as const

  test('ends a leaver that still runs', () => {
    const made = world()
    made.scheduleFaults([{ ...leave, drainMs: 5_000 }])
    made.runUntil(4_999)
    expect(made.host(n1).isAlive).toBe(true)
    made.runUntil(5_001)
    expect(made.host(n1).isAlive).toBe(false)
  })

  test('does not end the next process', () => {
    const made = world()
    made.scheduleFaults([
      { ...leave, drainMs: 0 },
      { atMs: 4_500, type: 'start', node: n1 },
    ])
    made.runUntil(6_000)
    expect(made.host(n1).isAlive).toBe(true)
  })
})

describe("a host's clock", () => {
  test('has an offset and a drift', () => {
    const clock = new WallClock(1_000, 50, 100)
    expect(clock.timeAt(1_000)).toBe(1_050)
    // 100 ppm of 10 s are a millisecond.
    expect(clock.timeAt(11_000)).toBe(11_051)
  })

  test('is followed by a running process within two comparisons', () => {
    const clock = new WallClock(0, 0, 100)
    let worldMs = 10_000
    const running = clock.processClock(worldMs, () => worldMs)
    expect(running.nowMs()).toBe(10_001)
    clock.step(5_000)
    const confirmed = () => true
    expect([running.follow(confirmed), running.follow(confirmed)]).toEqual([0, 5_000])
    worldMs = 20_000
    expect(running.nowMs()).toBe(25_002)
  })

  test('is stepped by a fault, which affects the next process', () => {
    const made = world({ clockOffsetsMs: [40] })
    made.scheduleFaults([
      { atMs: 1_000, type: 'clock-step', node: n1, byMs: 3_600_000 },
      { atMs: 2_000, type: 'kill', node: n1 },
      { atMs: 3_000, type: 'start', node: n1 },
    ])
    made.runUntil(1_500)
    expect(made.host(n1).nowMs).toBe(START_MS + 1_540)
    made.runUntil(3_500)
    expect(made.host(n1).nowMs).toBe(START_MS + 3_540 + 3_600_000)
  })
})
