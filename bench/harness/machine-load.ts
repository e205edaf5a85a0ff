import { readFileSync } from 'node:fs'

/** How busy all processors of the machine have been, with any program. */
export interface MachineLoad {
  readonly busyPercent: number
  /** The share of the time in which they were full. A calm end hides that from `busyPercent`. */
  readonly fullPercent: number
}

const SAMPLE_MS = 1_000
/** From this share, the processors count as full. */
const FULL_SHARE = 0.95

/** Needs Linux. It compares the kernel's counts with each other, so slow clocks do not matter. */
export async function machineLoadDuring(work: Promise<unknown>): Promise<MachineLoad> {
  const stats: string[] = []
  const sample = () => stats.push(readFileSync('/proc/stat', 'utf8'))
  sample()
  const timer = setInterval(sample, SAMPLE_MS)
  await work.finally(() => clearInterval(timer))
  sample()
  return machineLoadIn(stats)
}

/** @param stats Texts of /proc/stat, in the order of their time. */
export function machineLoadIn(stats: readonly string[]): MachineLoad {
  const sums = { all: 0, busy: 0, full: 0 }
  stats.map(ticksIn).reduce((before, after) => {
    const [all, busy] = [after.all - before.all, after.busy - before.busy]
    sums.all += all
    sums.busy += busy
    if (busy >= FULL_SHARE * all) sums.full += all
    return after
  })
  return { busyPercent: (100 * sums.busy) / sums.all, fullPercent: (100 * sums.full) / sums.all }
}

/** First line: `cpu`, then user, nice, system, idle, waiting, interrupts, soft interrupts, stolen. */
export function ticksIn(stat: string): { readonly all: number; readonly busy: number } {
  const ticks = stat.slice(0, stat.indexOf('\n')).split(/ +/).slice(1, 9).map(Number)
  const all = ticks.reduce((sum, one) => sum + one, 0)
  const [, , , idle = 0, waiting = 0] = ticks
  return { all, busy: all - idle - waiting }
}
