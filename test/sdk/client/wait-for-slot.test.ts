import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { waitForSlot } from '../../../src/sdk/client/wait-for-slot.ts'

const RETRY_MS = 25

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  vi.spyOn(Math, 'random').mockReturnValue(0.5)
})
afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
})

/** The times at which a call asks a node whose queue is full until `roomAtMs`. */
async function questionsOf(maxWaitMs: number, roomAtMs: number) {
  const startMs = performance.now()
  const timesMs: number[] = []
  const ask = () => {
    const atMs = performance.now() - startMs
    timesMs.push(atMs)
    const allowed = atMs >= roomAtMs
    return { allowed, retryAfterMs: allowed ? 0 : RETRY_MS }
  }
  const waiting = waitForSlot({ maxWaitMs, ask, answerOf: (answer) => answer })
  await vi.runAllTimersAsync()
  return { timesMs, ...(await waiting) }
}

test('a call that a full queue refuses again and again asks less and less often', async () => {
  const { timesMs, allowed } = await questionsOf(60_000, 10_000)
  expect(allowed).toBe(true)
  expect(timesMs[1]).toBe(RETRY_MS)
  expect(timesMs.length).toBeLessThan(40)
})

test('its last question is still within its time', async () => {
  const { timesMs, allowed } = await questionsOf(3_000, 2_950)
  expect(allowed).toBe(true)
  expect(timesMs.at(-1)).toBeLessThanOrEqual(3_000)
})
