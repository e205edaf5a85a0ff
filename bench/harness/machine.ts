import { arch, cpus, loadavg, platform, release, totalmem } from 'node:os'
import type { Rounds } from '../results/interleave.ts'
import { BACKGROUND_SHARE_MAX } from './background-load.ts'
import { cores } from './cores.ts'

const GIB = 2 ** 30

/** What the figures belong to: command, machine, runtime, date, and how long was looked. */
export function reportHeading(
  command: string,
  args: readonly string[],
  /** Undefined if the subjects have their own durations, and give no process its own core. */
  turns: Rounds | undefined,
): string {
  const words = args.length === 0 ? '' : ` -- ${args.join(' ')}`
  const load = loadavg().map((average) => average.toFixed(2))
  return [
    `npm run ${command}${words}`,
    `${machineText()}; kernel ${release()}; ${new Date().toISOString()}`,
    `load average before: ${load.join(' ')}`,
    ...(turns === undefined
      ? []
      : [
          cores().description,
          `medians of ${turns.rounds} interleaved rounds of ${turns.roundMs / 1_000} s`,
        ]),
  ].join('\n')
}

/** The kind of machine and its runtime. */
export function machineText(): string {
  const processors = cpus()
  return `${processors[0]?.model ?? 'unknown processor'}, ${processors.length} processors, ${Math.round(totalmem() / GIB)} GiB; ${platform()} ${arch()}; Node ${process.version}`
}

/** In words, how far the figures are to be relied on. */
export function backgroundLoadText(share: number | undefined): string {
  if (share === undefined) return 'it is not known what other programs did'
  const used = `other programs used ${Math.round(share * 100)} % of the machine`
  return share <= BACKGROUND_SHARE_MAX ? used : `${used}: measure again when it is quiet`
}
