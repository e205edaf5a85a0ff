import { expect, test } from 'vitest'
import { EventLoopLag } from '../../../src/runtime/timing/event-loop-lag.ts'

test('the worst lag is remembered for ten to twenty seconds', () => {
  const lag = new EventLoopLag()
  expect(lag.maxMs).toBe(0)
  lag.record(300, 100_000)
  for (let atMs = 100_010; atMs <= 110_000; atMs += 10) lag.record(1, atMs)
  expect(lag.maxMs).toBe(300)
  for (let atMs = 110_010; atMs <= 120_000; atMs += 10) lag.record(2, atMs)
  expect(lag.maxMs).toBe(300)
  for (let atMs = 120_010; atMs <= 130_000; atMs += 10) lag.record(1, atMs)
  expect(lag.maxMs).toBe(2)
})
