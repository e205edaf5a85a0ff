const RUNS = 3

/**
 * The processor time of the work, which other programs do not change. It is the least of a few runs,
 * because the time of the compiler and of the garbage collector counts, too.
 */
export async function processorMs(work: () => unknown): Promise<number> {
  let leastMs = Number.POSITIVE_INFINITY
  for (let run = 0; run < RUNS; run++) {
    const before = process.cpuUsage()
    await work()
    const { user, system } = process.cpuUsage(before)
    leastMs = Math.min(leastMs, (user + system) / 1_000)
  }
  return leastMs
}
