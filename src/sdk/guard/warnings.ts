const MINUTE_MS = 60_000

/** Reports problems to the developers of the app. Each topic is reported once, or once a minute. */
export class WarningLog {
  readonly #nextMs = new Map<string, number>()
  readonly #write: (text: string) => void

  constructor(write: (text: string) => void) {
    this.#write = write
  }

  once(text: string, topic = text): void {
    this.#warn(text, topic, Number.POSITIVE_INFINITY)
  }

  everyMinute(text: string, topic: string): void {
    this.#warn(text, topic, MINUTE_MS)
  }

  #warn(text: string, topic: string, pauseMs: number): void {
    const nowMs = performance.now()
    if (nowMs < (this.#nextMs.get(topic) ?? 0)) return
    this.#nextMs.set(topic, nowMs + pauseMs)
    this.#write(text)
  }
}
