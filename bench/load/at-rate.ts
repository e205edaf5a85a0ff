import { setTimeout as delay } from 'node:timers/promises'

export function requestsIn(durationMs: number, perSecond: number): number {
  return Math.round((perSecond * durationMs) / 1_000)
}

/** Calls `send` each millisecond for the requests that are due. Their numbers start at 0. */
export async function sendAtRate(
  durationMs: number,
  perSecond: number,
  send: (number: number, nowMs: number) => void,
): Promise<void> {
  const total = requestsIn(durationMs, perSecond)
  const startMs = performance.now()
  for (let sent = 0; sent < total; await delay(1)) {
    const nowMs = performance.now()
    const due = Math.min(total, Math.ceil(((nowMs - startMs) * perSecond) / 1_000))
    while (sent < due) send(sent++, nowMs)
  }
}
