import { beforeEach, describe, expect, test } from 'vitest'
import { DisciplinedClock } from '../../../src/core/node/disciplined-clock.ts'

const confirmed = () => true
let monotonicMs = 0
let wallMs = 0
let clock: DisciplinedClock

beforeEach(() => {
  monotonicMs = 500
  wallMs = 1_000_000
  clock = new DisciplinedClock({ now: () => monotonicMs }, { now: () => wallMs })
})

function advance(byMs: number, wallByMs = byMs): void {
  monotonicMs += byMs
  wallMs += wallByMs
}

describe('the time of a node', () => {
  test('is that of the wall clock, and small corrections of that do not matter', () => {
    advance(1_000, 1_040)
    expect([clock.follow(confirmed), clock.follow(confirmed), clock.nowMs()]).toEqual([
      0, 0, 1_001_000,
    ])
  })

  test('jumps forward at the second comparison after the machine was suspended', () => {
    advance(10, 3_600_010)
    expect([clock.follow(confirmed), clock.errorMs]).toEqual([0, 3_600_000])
    advance(1_000)
    expect([clock.follow(confirmed), clock.errorMs]).toEqual([3_600_000, 0])
    expect(clock.nowMs()).toBe(wallMs)
  })

  test('jumps after ten seconds if no peer confirms the wall clock', () => {
    advance(0, 60_000)
    const jumps = Array.from({ length: 10 }, () => clock.follow(() => false))
    expect(jumps).toEqual([...Array(9).fill(0), 60_000])
  })

  test('does not follow a wall clock that was wrong for a moment', () => {
    advance(1_000, 61_000)
    expect(clock.follow(confirmed)).toBe(0)
    advance(1_000, -59_000)
    expect([clock.follow(confirmed), clock.nowMs()]).toEqual([0, wallMs])
  })

  test('runs slower while it is ahead, and never goes back', () => {
    advance(1_000, -1_000)
    expect([clock.follow(confirmed), clock.errorMs]).toEqual([0, -2_000])
    let lastMs = clock.nowMs()
    for (let second = 0; second < 120; second++) {
      advance(1_000)
      clock.follow(confirmed)
      expect(clock.nowMs() - lastMs).toBeGreaterThanOrEqual(979)
      lastMs = clock.nowMs()
    }
    expect(Math.abs(lastMs - wallMs)).toBeLessThanOrEqual(50)
  })
})
