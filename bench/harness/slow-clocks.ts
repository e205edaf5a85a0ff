import { spawnSync } from 'node:child_process'

/**
 * The variables that make the clocks and timers of a program `factor` times slower, or the reason why
 * that is not possible. All processes that the program starts share its time.
 */
export function slowClockVariables(factor: number): Readonly<Record<string, string>> | string {
  // The command only finds the library: it would pass no signal on to a program. The variant with
  // locks (`-m`) needs over ten times as long to read a clock.
  const found = spawnSync('faketime', ['-f', '+0', 'printenv', 'LD_PRELOAD'], { encoding: 'utf8' })
  if (found.status !== 0)
    return 'slow clocks need the command "faketime" (Debian: apt install faketime)'
  return {
    LD_PRELOAD: found.stdout.trim(),
    FAKETIME: `+0 x${1 / factor}`,
    FAKETIME_DONT_RESET: '1',
    FAKETIME_DONT_FAKE_MONOTONIC: '0',
    // In seconds. Without locks, one thread must not read the setting again while another uses it.
    FAKETIME_CACHE_DURATION: '1000000',
    NO_FAKE_STAT: '1',
  }
}
