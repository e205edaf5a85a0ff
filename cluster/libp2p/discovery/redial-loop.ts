import {
  DISCOVERY_INTERVAL_MS,
  RATIONED_TARGETS_MIN,
  RECHECK_MS,
  REDIAL_BACKOFF_FACTOR,
  REDIAL_JITTER,
  REDIAL_MS,
  REDIAL_MS_MAX,
  REDIALS_PER_S,
} from '../resource-limits.ts'

/**
 * What to do after an attempt. `done`: connected; wait for `retry`. `retry`: not connected yet, or
 * unknown. `poll`: connected, but the target may soon have further addresses. `recheck`: the same, and
 * its addresses are needed again soon.
 */
export type AttemptOutcome = 'done' | 'retry' | 'poll' | 'recheck'

/** One attempt to reach a target. The signal aborts when the result is no longer needed. */
export type Attempt = (signal: AbortSignal) => Promise<AttemptOutcome>

interface Target {
  readonly attempt: Attempt
  readonly isUrgent: () => boolean
  readonly abort: AbortController
  failures: number
  isRunning: boolean
  /** Set if `retry` was called during an attempt, whose result may be outdated. */
  retryAfterMs: number | undefined
  timer: NodeJS.Timeout | undefined
}

/**
 * Keeps dialling peers and seeds. libp2p dials once and does not reconnect after a failure. This
 * loop does, with one attempt at a time for each target, and with growing, jittered delays.
 * Targets that fail repeatedly share `REDIALS_PER_S`.
 */
export class RedialLoop {
  readonly #targets = new Map<string, Target>()
  readonly #onError: (error: unknown) => void
  readonly #pollMs: number
  /** The target that is tried before its turn, because another one has answered again. */
  #hurried: Target | undefined

  /** `pollMs`: the delay after the outcome `poll`. */
  constructor(onError: (error: unknown) => void, pollMs: number = DISCOVERY_INTERVAL_MS) {
    this.#onError = onError
    this.#pollMs = pollMs
  }

  /** Keeps trying to reach `key` from now on. While `isUrgent`, it does not wait for other targets. */
  add(key: string, attempt: Attempt, afterMs: number, isUrgent = () => false): void {
    this.remove(key)
    const target: Target = {
      attempt,
      isUrgent,
      abort: new AbortController(),
      failures: 0,
      isRunning: false,
      retryAfterMs: undefined,
      timer: undefined,
    }
    this.#targets.set(key, target)
    this.#schedule(target, afterMs)
  }

  has(key: string): boolean {
    return this.#targets.has(key)
  }

  /** The target was lost or may have another address: try again, starting with short delays. */
  retry(key: string, afterMs: number): void {
    const target = this.#targets.get(key)
    if (target === undefined) return
    target.failures = 0
    if (target.isRunning) target.retryAfterMs = afterMs
    else this.#schedule(target, afterMs)
  }

  /** The target is connected, perhaps by its own dial. */
  onConnected(key: string): void {
    const target = this.#targets.get(key)
    if (target === undefined || target.isRunning) return
    if (hasFailedRepeatedly(target)) this.#hurryNext(REDIAL_MS)
    target.failures = 0
  }

  /** A split may have ended. The target that has failed least often is most likely behind it. */
  #hurryNext(afterMs: number): void {
    const waiting = this.#failingTargets().filter(({ isRunning }) => !isRunning)
    if (this.#hurried !== undefined || waiting.length === 0) return
    const fewest = Math.min(...waiting.map(({ failures }) => failures))
    const next = waiting.filter(({ failures }) => failures === fewest)
    this.#hurried = next[Math.floor(Math.random() * next.length)] as Target
    this.#schedule(this.#hurried, afterMs)
  }

  #failingTargets(): Target[] {
    return [...this.#targets.values()].filter(hasFailedRepeatedly)
  }

  remove(key: string): void {
    const target = this.#targets.get(key)
    if (target === undefined) return
    this.#targets.delete(key)
    if (this.#hurried === target) this.#hurried = undefined
    clearTimeout(target.timer)
    target.abort.abort()
  }

  stop(): void {
    for (const key of [...this.#targets.keys()]) this.remove(key)
  }

  #schedule(target: Target, afterMs: number): void {
    clearTimeout(target.timer)
    target.timer = setTimeout(() => {
      this.#run(target).catch(this.#onError)
    }, afterMs)
  }

  async #run(target: Target): Promise<void> {
    target.isRunning = true
    let outcome: AttemptOutcome = 'retry'
    try {
      outcome = await target.attempt(target.abort.signal)
    } finally {
      if (this.#hurried === target) this.#hurried = undefined
      if (outcome === 'done' && hasFailedRepeatedly(target)) this.#hurryNext(0)
      target.isRunning = false
      if (!target.abort.signal.aborted) this.#scheduleNext(target, outcome)
    }
  }

  /** The time in which each failing target has one turn. 0 if this target need not share. */
  #sharingMs(target: Target): number {
    const failing = hasFailedRepeatedly(target) ? this.#failingTargets().length : 0
    return failing < RATIONED_TARGETS_MIN || target.isUrgent()
      ? 0
      : (failing * 1_000) / REDIALS_PER_S
  }

  #scheduleNext(target: Target, outcome: AttemptOutcome): void {
    const { retryAfterMs } = target
    target.retryAfterMs = undefined
    if (retryAfterMs !== undefined) {
      this.#schedule(target, retryAfterMs)
    } else if (outcome === 'done') {
      target.failures = 0
    } else if (outcome !== 'retry') {
      target.failures = 0
      const afterMs = outcome === 'poll' ? this.#pollMs : Math.min(this.#pollMs, RECHECK_MS)
      this.#schedule(target, withJitter(afterMs, Math.random()))
    } else {
      const random = Math.random()
      const delayMs = redialDelayMs(target.failures, random)
      target.failures += 1
      this.#schedule(target, Math.max(delayMs, withJitter(this.#sharingMs(target), random)))
    }
  }
}

function hasFailedRepeatedly({ failures }: Target): boolean {
  return failures > 1
}

/** Delay after this many failures in a row. `random` in [0, 1) determines the jitter. */
export function redialDelayMs(failures: number, random: number): number {
  const pauseMs = Math.min(REDIAL_MS_MAX, REDIAL_MS * REDIAL_BACKOFF_FACTOR ** failures)
  return withJitter(pauseMs, random)
}

function withJitter(pauseMs: number, random: number): number {
  return pauseMs * (1 + REDIAL_JITTER * (2 * random - 1))
}
