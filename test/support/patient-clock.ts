import { setTimeout as delay } from 'node:timers/promises'
import { onTestFinished, vi } from 'vitest'

// Time that stands still while a busy machine keeps this process waiting. It passes in small steps,
// at most one for each turn of the event loop. So an answer that needs a few turns is never late.

const STEP_MS = 2
/** Timers are a little late on an idle machine, too. */
const STEP_MS_MAX = 3

/** Tests cannot replace this function. */
const realNs = process.hrtime.bigint
let lastNs = realNs()
let passedMs = 0

setInterval(() => {
  const nowNs = realNs()
  passedMs += Math.min(STEP_MS_MAX, Number(nowNs - lastNs) / 1e6)
  lastNs = nowNs
}, STEP_MS).unref()

/** For nodes in this process. With it they shed no requests, and no owner is late for its peers. */
export class PatientClock {
  #startMs = Date.now() - passedMs

  nowMs(): number {
    return this.#startMs + passedMs
  }

  /** Puts the clock forward, instead of waiting. */
  skip(ms: number): void {
    this.#startMs += ms
  }

  async wait(ms: number): Promise<void> {
    const endMs = passedMs + ms
    while (passedMs < endMs) await delay(endMs - passedMs)
  }
}

/** How long work in this process waits for timers. Time for computing hardly counts. */
export async function waitedMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = passedMs
  await work()
  return passedMs - startMs
}

/** `setTimeout` and `performance.now` pass in such steps until the running test ends. */
export function usePatientTimers(): void {
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'performance'],
    shouldAdvanceTime: true,
    advanceTimeDelta: STEP_MS,
  })
  onTestFinished(() => void vi.useRealTimers())
}
