import { readdirSync, readFileSync } from 'node:fs'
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

/**
 * Lowers the priority of the threads in which V8 optimises code and marks garbage, for good. In the
 * first minutes of a node they use a fifth of its processor time, and on a full machine its checks
 * would wait for them. Has an effect only on Linux, with a version of Node that names its threads.
 */
export function lowerBackgroundThreads(): void {
  const priority = below(getPriority())
  for (const thread of threadIds()) {
    try {
      const name = readFileSync(`/proc/self/task/${thread}/comm`, 'utf8')
      if (name.includes('V8Worker')) setPriority(thread, priority)
    } catch {
      // The thread has ended.
    }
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

/** On Linux, each thread has its own priority. Those of V8 compile code, a fifth of the work. */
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
