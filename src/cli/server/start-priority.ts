import { readdirSync } from 'node:fs'
import { constants, getPriority, setPriority } from 'node:os'

/** On busy cores, a program with the usual priority gets about nine times as much time. */
const LOWER_BY = 10

/** A busy machine must not delay the start for longer. */
const LOW_PRIORITY_MS_MAX = 3_000

/**
 * Lowers the priority of this process while it starts and joins the others. This needs more than a
 * second of processor time, and nodes on the same machine must still answer in time. Returns how to
 * restore it, which happens by itself after `forMsMax`.
 *
 * Only a process that may raise its priority can restore it. Others keep theirs.
 */
export function lowerPriority(forMsMax = LOW_PRIORITY_MS_MAX): () => void {
  const usual = getPriority()
  if (!canRaisePriority(usual)) return () => undefined
  setPriorityOfThreads(below(usual))
  const timer = setTimeout(() => setPriorityOfThreads(usual), forMsMax).unref()
  return () => {
    clearTimeout(timer)
    setPriorityOfThreads(usual)
  }
}

function below(priority: number): number {
  return Math.min(constants.priority.PRIORITY_LOW, priority + LOWER_BY)
}

function canRaisePriority(usual: number): boolean {
  try {
    setPriority(Math.max(constants.priority.PRIORITY_HIGHEST, usual - 1))
    setPriority(usual)
    return true
  } catch {
    return false
  }
}

/**
 * On Linux, each thread has its own priority. All need the same one: those of V8 do a fifth of the work,
 * and the main thread waits for them when it collects garbage.
 */
function setPriorityOfThreads(priority: number): void {
  setPriority(priority)
  for (const thread of threadIds()) {
    try {
      setPriority(thread, priority)
    } catch {
      // The thread has ended.
    }
  }
}

function threadIds(): readonly number[] {
  try {
    return readdirSync('/proc/self/task').map(Number)
  } catch {
    return []
  }
}
