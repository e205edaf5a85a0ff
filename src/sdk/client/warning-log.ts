const MINUTE_MS = 60_000
/** Topics can come from requests. Further ones count as one. */
const TOPICS_MAX = 100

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
    if (this.#nextMs.size >= TOPICS_MAX && topic !== '' && !this.#nextMs.has(topic)) {
      this.everyMinute(text, '')
      return
    }
    const nowMs = performance.now()
    if (nowMs < (this.#nextMs.get(topic) ?? 0)) return
    this.#nextMs.set(topic, nowMs + pauseMs)
    this.#write(text)
  }
}
