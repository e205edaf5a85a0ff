import { expect, test } from 'vitest'
import * as timing from '../../cluster/timing.ts'
import { RESYNC_AFTER_STALL_MS } from '../../cluster/timing.ts'

test.each([50, 500, 2_000, 10_000])(
  'the times keep their order with an interval of %i ms',
  (ms) => {
    for (const isLarge of [false, true]) {
      expect(timing.heartbeatTimeoutMs(ms, isLarge)).toBeLessThan(
        timing.suspectAfterMs(ms, isLarge),
      )
      expect(timing.suspectAfterMs(ms, isLarge)).toBeLessThan(timing.deadAfterMs(ms, isLarge))
    }
    expect(timing.unnoticedStallMs(ms)).toBeLessThan(timing.deadAfterMs(ms, true))
    expect(Math.min(timing.returnMs(ms), timing.sliceSealedAfterMs(ms))).toBeGreaterThan(ms)
    expect(timing.largeRestTickMs(ms)).toBeLessThan(RESYNC_AFTER_STALL_MS)
  },
)
