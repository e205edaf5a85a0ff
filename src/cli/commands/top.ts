import { setTimeout as delay } from 'node:timers/promises'
import type { ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import type { TopKey, TopList, TopOfRule } from '../../insight/keys/top/cluster-top-keys.ts'
import type { AdminCommandOptions } from '../node-client.ts'
import { readAdmin } from '../node-requests.ts'
import { printTable, printUnanswered } from '../print-list.ts'

interface TopOptions extends AdminCommandOptions {
  readonly rule?: string
  readonly used?: boolean
  readonly limit: number
  readonly watch?: boolean
}

const WATCH_INTERVAL_MS = 2_000

/** `weir top`. With `watch`, it continues until the reader of the output has closed it. */
export async function showTopKeys(
  options: TopOptions,
  terminal: Terminal,
  isWanted = () => !process.stdout.destroyed,
): Promise<ExitCode> {
  const { output, watch = false } = options
  for (;;) {
    const list = await requestTop(options)
    if (watch && output === 'table') terminal.clear()
    if (output === 'json') terminal.print(JSON.stringify(list))
    else printTop(list, options, terminal)
    if (!watch || !isWanted()) return 'ok'
    await delay(WATCH_INTERVAL_MS)
  }
}

function requestTop(options: TopOptions): Promise<TopList> {
  const { rule, used = false, limit } = options
  const query = { rule, sort: used ? 'used' : 'refused', limit }
  return readAdmin<TopList>(options, '/api/v1/top', query, 'rules')
}

function printTop(
  { minutes, rules, missing }: TopList,
  { used = false }: TopOptions,
  terminal: Terminal,
): void {
  const heading = ['RULE', 'KEY', used ? 'USED' : 'REFUSED', 'SHARE']
  if (rules.length > 0) {
    printTable(heading, rules.flatMap(rowsOf), terminal)
    terminal.print(`in the last ${minutes} minutes, on all nodes`)
  } else {
    const nothing = used ? 'no key has used tokens' : 'no key was refused'
    terminal.print(`${nothing} in the last ${minutes} minutes`)
  }
  for (const { rule: name, mode } of rules) {
    if (mode !== 'shadow' || used) continue
    terminal.print(`rule ${name} is in shadow mode: these checks were allowed`)
  }
  printUnanswered(missing, terminal)
}

function rowsOf({ rule, total, keys }: TopOfRule): string[][] {
  if (keys.length === 0) return [[rule, 'use --rule to see the keys', `${total}`, '']]
  return keys.map((one) => [rule, nameOf(one), countText(one), shareText(one.count / total)])
}

function nameOf({ key, key_hash: hash = '' }: TopKey): string {
  return key ?? hash
}

function countText({ count, error }: TopKey): string {
  return error === 0 ? `${count}` : `${count} ± ${error}`
}

function shareText(share: number): string {
  return `${Math.min(100, 100 * share).toFixed(share < 0.1 ? 1 : 0)} %`
}
