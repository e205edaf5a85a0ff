import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { missingNetworkTools } from '../../../test/chaos/network-links.ts'
import { reportHeading } from '../../harness/machine.ts'
import { parseArgumentsOrPrintUsage } from '../../harness/parse-arguments.ts'
import { slowClockVariables } from '../../harness/slow-clocks.ts'
import { type DayPlan, playDay } from './day.ts'
import { type DayOptions, parseDayFlags, USAGE } from './day-flags.ts'
import { TABLE_HEAD, tableRow } from './day-table.ts'
import { StartError } from './fleet.ts'

const SIGNALS = ['SIGINT', 'SIGTERM'] as const
const ARP_LIMIT = 'net.ipv4.neigh.default.gc_thresh3'
const args = process.argv.slice(2)

function fail(reason: string): never {
  console.error(reason)
  process.exit(1)
}

/** All namespaces share one ARP table. If it is full, the kernel drops packets between pods. */
function missingArpRoom({ pods, step, endingMs }: DayPlan): string | undefined {
  const file = `/proc/sys/${ARP_LIMIT.replaceAll('.', '/')}`
  const entries = (pods + (endingMs > 0 ? pods : step)) ** 2
  // A container does not show the limit.
  if (!existsSync(file) || Number(readFileSync(file, 'utf8')) >= entries) return undefined
  return `${pods} pods need a larger ARP table: sysctl -w ${ARP_LIMIT}=${4 * entries}`
}

/** The customers need the same time as the pods, and a process gets slow clocks only at its start. */
async function restartSlowly(slowdown: number): Promise<void> {
  const variables = slowClockVariables(slowdown)
  if (typeof variables === 'string') fail(variables)
  const child = spawn(process.execPath, process.argv.slice(1), {
    env: { ...process.env, ...variables, BENCH_CLOCKS_ARE_SLOW: '1' },
    stdio: 'inherit',
  })
  for (const signal of SIGNALS) process.on(signal, () => child.kill(signal))
  const [code] = await once(child, 'exit')
  process.exitCode = code ?? 1
}

async function report({ plan, json }: DayOptions): Promise<void> {
  // `exit` ends the pods and removes their network.
  for (const signal of SIGNALS) process.on(signal, () => process.exit(1))
  const print = json ? console.error : console.log
  print(`${reportHeading('bench:day', args, undefined)}\n\n${TABLE_HEAD}`)
  try {
    const day = await playDay(plan, (name, phase) => print(tableRow(name, phase)))
    if (json) console.log(JSON.stringify(day))
  } catch (error) {
    if (error instanceof StartError) fail(`the cluster has failed: ${error.message}`)
    throw error
  }
}

const options = parseArgumentsOrPrintUsage(parseDayFlags, args, USAGE)
if (options !== undefined) {
  const missing = missingNetworkTools() ?? missingArpRoom(options.plan)
  if (missing !== undefined) fail(missing)
  if (options.slowdown === 1 || process.env.BENCH_CLOCKS_ARE_SLOW) await report(options)
  else await restartSlowly(options.slowdown)
}
