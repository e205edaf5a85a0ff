const MINUTE_MS = 60_000

/**
 * Reports problems to the developers of the app, as warnings of the process: on stderr, and to
 * `process.on('warning')`. Each topic is reported once, or once a minute.
 */
export class Warnings {
  readonly #nextMs = new Map<string, number>()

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
    process.emitWarning(text, 'WeirWarning')
  }
}
