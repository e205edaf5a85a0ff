import { expect, it } from 'vitest'
import { SpanClock } from '../../../src/telemetry/tracing/open-telemetry/open-telemetry-tracing.ts'

it('shows fractions of milliseconds, and follows jumps of the wall clock', () => {
  let monotonicMs = 5
  let wallMs = 1_000_000
  const clock = new SpanClock(
    () => monotonicMs,
    () => wallMs,
  )
  monotonicMs += 0.25
  expect(clock.nowMs()).toBe(1_000_000.25)
  monotonicMs += 1
  wallMs += 3_600_000
  expect(clock.nowMs()).toBe(4_600_000)
  monotonicMs += 0.5
  expect(clock.nowMs()).toBe(4_600_000.5)
})
