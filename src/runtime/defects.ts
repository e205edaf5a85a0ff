import type { Logger } from 'pino'

/** Gets an exception that no caller waits for, because a timer or a socket has started the work. */
export type OnDefect = (error: unknown) => void

/** A defect may repeat at every tick. The metric counts all of them. */
const LOG_PAUSE_MS = 10_000

/** Ends the process, so that its supervisor starts a new one. The caller must not take it for a broken link. */
export const throwUncaught: OnDefect = (error) => {
  queueMicrotask(() => {
    throw error
  })
}

/** For a node inside an application, which must go on. */
export function reportDefects(log: Logger, counter: { inc(): void }): OnDefect {
  let loggedMs = Number.NEGATIVE_INFINITY
  return (err) => {
    counter.inc()
    if (performance.now() - loggedMs < LOG_PAUSE_MS) return
    loggedMs = performance.now()
    log.error(
      { event: 'internal_error', err },
      'the node has a defect and goes on, but its limits may be wrong: restart the application if this repeats, and report the error',
    )
  }
}
