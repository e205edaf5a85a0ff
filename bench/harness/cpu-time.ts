import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'

const NS_PER_SECOND = 1e9

/**
 * Seconds of processor time a process has used so far, all its threads together. Undefined where
 * the system does not tell: outside Linux, or with a kernel without scheduler statistics.
 */
export function cpuSeconds(pid: number): number | undefined {
  try {
    const threads = readdirSync(`/proc/${pid}/task`)
    return threads.reduce((sum, thread) => {
      return sum + runSecondsIn(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'))
    }, 0)
  } catch (error) {
    // ESRCH: the process has ended while it was read.
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}

/** The sum for several processes. NaN where the system does not tell. */
export function totalCpuSeconds(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + (cpuSeconds(pid) ?? Number.NaN), 0)
}

/** The share of a core that these processes use while the caller waits. */
export async function idleShareOf(pids: readonly number[], forMs: number): Promise<number> {
  const before = totalCpuSeconds(pids)
  const startMs = performance.now()
  await delay(forMs)
  return ((totalCpuSeconds(pids) - before) * 1_000) / (performance.now() - startMs)
}

/** `schedstat` is three numbers: nanoseconds run, nanoseconds waited, times run. */
export function runSecondsIn(schedstat: string): number {
  return Number(schedstat.slice(0, schedstat.indexOf(' '))) / NS_PER_SECOND
}
