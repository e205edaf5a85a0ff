import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers/promises'
import { vi } from 'vitest'
import { seededRandom } from '../../../cluster/random.ts'
import { seededFractions } from '../seeded-fractions.ts'

/**
 * Replaces the clocks, timers and random numbers of this process, so that the seed determines what
 * complete nodes do. Returns the function that restores them.
 */
export function useVirtualProcess(nowMs: number, seed: number): () => void {
  const random = seededRandom(seed)
  const { randomInt, randomBytes } = crypto
  const { setTimeout: delay, setImmediate: nextTurn } = timers
  const { random: unseeded } = Math
  vi.useFakeTimers({ now: nowMs })
  Object.assign(Math, { random: seededFractions(seed) })
  Object.assign(crypto, {
    randomInt: (max: number) => random.nextInt(Math.min(max, 2 ** 30)),
    randomBytes: (length: number) => Buffer.from(Array.from({ length }, () => random.nextInt(256))),
  })
  Object.assign(timers, {
    setTimeout: (ms: number) => new Promise((resolve) => setTimeout(resolve, ms)),
    setImmediate: () => new Promise((resolve) => setImmediate(resolve)),
  })
  syncBuiltinESMExports()
  return () => {
    vi.useRealTimers()
    Object.assign(Math, { random: unseeded })
    Object.assign(crypto, { randomInt, randomBytes })
    Object.assign(timers, { setTimeout: delay, setImmediate: nextTurn })
    syncBuiltinESMExports()
  }
}
