import { setTimeout as delay } from 'node:timers/promises'
import { CommandError, type ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import type { RefusalList } from '../../insight/keys/refusals/cluster-refusals.ts'
import type { Refusal } from '../../insight/keys/refusals/refusal.ts'
import type { AdminCommandOptions } from '../node-client.ts'
import { readAdmin } from '../node-requests.ts'

interface TailOptions extends AdminCommandOptions {
  readonly rule?: string
}

const POLL_INTERVAL_MS = 1_000
/** Refusals before the start that are shown. */
const FORMER = 10

/**
 * `weir tail`: shows refusals until `isWanted` returns false. By default, that is when the reader
 * of the output has closed it.
 */
export async function followRefusals(
  options: TailOptions,
  terminal: Terminal,
  isWanted = () => !process.stdout.destroyed,
): Promise<ExitCode> {
  const { rule } = options
  const requestRefusals = (after?: string) =>
    readAdmin<RefusalList>(options, '/api/v1/refusals', { rule, after }, 'refusals')
  const first = await requestRefusals()
  printRefusals(first.refusals.slice(-FORMER), options, terminal)
  let after = first.next
  let isReachable = true
  while (isWanted()) {
    await delay(POLL_INTERVAL_MS)
    try {
      const { refusals, next } = await requestRefusals(after)
      printRefusals(refusals, options, terminal)
      after = next
      isReachable = true
    } catch (error) {
      // The node may be restarting.
      if (!(error instanceof CommandError) || error.exit !== 'unreachable') throw error
      if (isReachable) terminal.printError(`${error.message}; trying again`)
      isReachable = false
    }
  }
  return 'ok'
}

function printRefusals(
  refusals: readonly Refusal[],
  { output }: TailOptions,
  terminal: Terminal,
): void {
  for (const refusal of refusals) {
    terminal.print(output === 'json' ? JSON.stringify(refusal) : lineOf(refusal))
  }
}

function lineOf(refusal: Refusal): string {
  const { time, node, rule, key, key_hash: hash, reason, limit, owner, trace_id: trace } = refusal
  const words = [time, rule, key ?? hash ?? '-', reason, `limit=${limit}`]
  const origin = [
    `node=${node}`,
    `owner=${owner}`,
    ...(trace === undefined ? [] : [`trace=${trace}`]),
  ]
  return [...words, ...origin].join('  ')
}
