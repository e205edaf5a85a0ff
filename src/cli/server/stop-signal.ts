import { constants } from 'node:os'
import { releaseSignal } from './early-signals.ts'

const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const

/**
 * A signal that repeats sooner than this counts as one: a terminal signals every process in the
 * foreground, and package managers forward the signal again.
 */
const DUPLICATE_SIGNAL_MS = 100

/** Shells report 128 plus the signal number for a process that a signal has ended. */
const SIGNAL_EXIT_BASE = 128

/**
 * Resolves with the reason when the process must stop: a signal, or the end of the parent that
 * started it with an IPC channel. A second signal calls `onSecondSignal` and ends the process
 * immediately.
 */
export function waitForStopSignal(onSecondSignal: (signal: string) => void): Promise<string> {
  return new Promise((resolve) => {
    let firstSignalAtMs: number | undefined
    for (const signal of STOP_SIGNALS) {
      process.on(signal, () => {
        firstSignalAtMs ??= performance.now()
        resolve(signal)
        const elapsedMs = performance.now() - firstSignalAtMs
        if (elapsedMs < DUPLICATE_SIGNAL_MS) return
        onSecondSignal(signal)
        process.exit(SIGNAL_EXIT_BASE + constants.signals[signal])
      })
      releaseSignal(signal)
    }
    if (process.channel) process.once('disconnect', () => resolve('parent gone'))
  })
}

/** The messages by which the parent of a worker takes it out of service, and stops it. */
export const DRAIN_MESSAGE = 'drain'
export const STOP_MESSAGE = 'stop'
/** The message by which a worker tells its parent that it has joined the others. */
export const JOINED_MESSAGE = 'joined'

/** Resolves when the parent of a worker takes all workers out of service. */
export function waitForDrainMessage(): Promise<void> {
  return waitForMessage(DRAIN_MESSAGE)
}

/**
 * Resolves when the parent of a worker stops it. Signals to all processes of a terminal or service
 * also reach workers. Workers ignore them, so that the parent can stop them one after the other.
 */
export async function waitForStopMessage(): Promise<string> {
  for (const signal of [...STOP_SIGNALS, 'SIGHUP']) process.on(signal, () => undefined)
  await waitForMessage(STOP_MESSAGE)
  return 'stopped by the parent'
}

function waitForMessage(expected: string): Promise<void> {
  return new Promise((resolve) => {
    process.on('message', (message) => {
      if (message === expected) resolve()
    })
  })
}
