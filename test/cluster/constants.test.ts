import { expect, test } from 'vitest'
import {
  DIAL_TIMEOUT_MS,
  EAGER_CONNECTION_DELAY_MS,
  REDIAL_JITTER,
  REDIAL_MS_MAX,
} from '../../cluster/libp2p/resource-limits.ts'
import { JOIN_SETTLE_MS, SEED_JOIN_TIMEOUT_MS } from '../../cluster/membership/join-barrier.ts'
import { ALLOTMENT_MS, ALLOTMENT_RENEWAL_MS } from '../../cluster/regions/resource-limits.ts'
import { AWAITED_KEY_MS } from '../../cluster/routing/request-router.ts'
import {
  FORWARD_ATTEMPTS_MAX,
  FORWARD_STALE_MS,
  FORWARD_TIMEOUT_MS_MAX,
  OWNERSHIP_TRANSFER_MS_MAX,
} from '../../cluster/routing/resource-limits.ts'
import {
  DELTA_KEYS_PER_TICK,
  deadAfterMs,
  GOSSIP_INTERVAL_MS,
  LARGE_REST_TICK_MS_MAX,
  RESYNC_AFTER_STALL_MS,
  SWEEP_ROWS_PER_TICK,
  SWEEP_TICKS_MIN,
  TICK_MS,
} from '../../cluster/timing.ts'
import {
  FRAME_BYTES_MAX,
  QUERY_BODY_BYTES_MAX,
  QUESTION_SUBJECT_BYTES_MAX,
  SLOT_WAIT_MS_MAX,
} from '../../cluster/wire/resource-limits.ts'
import { MAX_WAIT_MS } from '../../src/core/limiter/check.ts'

// The relations that the comments of constants state.

test('the longest rest does not look like a stall that needs a resync', () => {
  expect(LARGE_REST_TICK_MS_MAX).toBeLessThan(RESYNC_AFTER_STALL_MS)
})

test('ticks send 100,000 keys per second', () => {
  expect((1_000 / TICK_MS) * DELTA_KEYS_PER_TICK).toBe(100_000)
})

test('ticks sweep a million rows within two minutes, and a table once in ten seconds', () => {
  expect((1_000_000 / SWEEP_ROWS_PER_TICK) * TICK_MS).toBeLessThanOrEqual(120_000)
  expect(SWEEP_TICKS_MIN * TICK_MS).toBe(10_000)
})

test('a forwarded check is stale only after its sender has given up', () => {
  expect(FORWARD_STALE_MS).toBeGreaterThan(FORWARD_ATTEMPTS_MAX * FORWARD_TIMEOUT_MS_MAX)
})

test('the sender of a check waits for the counts of a key, but not for the end of a transfer', () => {
  expect(FORWARD_TIMEOUT_MS_MAX).toBeGreaterThan(AWAITED_KEY_MS)
  expect(FORWARD_TIMEOUT_MS_MAX).toBeLessThan(OWNERSHIP_TRANSFER_MS_MAX)
})

test.for([false, true])(
  'an allotment lasts until another owner renews it (large: %s)',
  (isLarge) => {
    expect(ALLOTMENT_MS).toBeGreaterThan(
      deadAfterMs(GOSSIP_INTERVAL_MS, isLarge) + ALLOTMENT_RENEWAL_MS,
    )
  },
)

test('a seed waits for a failed dial, the longest pause and a handshake before it continues alone', () => {
  const pauseMs = REDIAL_MS_MAX * (1 + REDIAL_JITTER)
  expect(SEED_JOIN_TIMEOUT_MS).toBeGreaterThanOrEqual(pauseMs + 2 * DIAL_TIMEOUT_MS)
})

test('a question fits into a frame', () => {
  expect(QUERY_BODY_BYTES_MAX + QUESTION_SUBJECT_BYTES_MAX).toBeLessThan(FRAME_BYTES_MAX)
})

test('a forwarded check may wait for its slot as long as any other', () => {
  expect(SLOT_WAIT_MS_MAX).toBe(MAX_WAIT_MS)
})

test('a joiner learns the members before the handshake for gossipsub takes its processor', () => {
  expect(EAGER_CONNECTION_DELAY_MS).toBeGreaterThan(JOIN_SETTLE_MS)
})
