import { setTimeout as delay } from 'node:timers/promises'

const READY_MS_MAX = 30_000
const READY_POLL_MS = 200

/** A monotonic clock that all processes share, unlike `performance.now`. */
export function sharedNowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

export function sleepUntil(sharedMs: number): Promise<void> {
  return delay(Math.max(0, sharedMs - sharedNowMs()))
}

/** @throws Error that names `what` if the condition does not become true. */
export async function waitFor(what: string, condition: () => Promise<boolean>): Promise<void> {
  const endMs = sharedNowMs() + READY_MS_MAX
  while (!(await condition())) {
    if (sharedNowMs() > endMs) throw new Error(`waited ${READY_MS_MAX / 1_000} s for ${what}`)
    await delay(READY_POLL_MS)
  }
}
