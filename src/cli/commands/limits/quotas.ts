import type { ExitCode } from '../../../base/terminal/exit-code.ts'
import { perSecondText } from '../../../base/terminal/per-second-text.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import type { ListedQuota, QuotaList } from '../../../insight/allotments/cluster-quotas.ts'
import type { AdminCommandOptions } from '../../node-client.ts'
import { readAdmin } from '../../node-requests.ts'
import { printTable, printUnanswered } from '../../print-list.ts'

interface QuotasOptions extends AdminCommandOptions {
  readonly rule?: string
  readonly key?: string
  readonly limit: number
}

const HEADING = 'RULE KEY ENVOY NODE SHARE RATE/S BURST ALLOWED/S DENIED/S'.split(' ')

/** `weir quotas`: shows what each Envoy may allow by itself, and what it uses. */
export async function showQuotas(options: QuotasOptions, terminal: Terminal): Promise<ExitCode> {
  const { rule, key, limit, output } = options
  const list = await readAdmin<QuotaList>(options, '/api/v1/quotas', { rule, key, limit }, 'quotas')
  if (output === 'json') terminal.print(JSON.stringify(list))
  else printQuotas(list, options, terminal)
  return 'ok'
}

function printQuotas(
  { quotas, more, streams, unlimited, warnings = [], missing }: QuotaList,
  { rule, key }: QuotasOptions,
  terminal: Terminal,
): void {
  if (quotas.length > 0) printTable(HEADING, quotas.map(rowOf), terminal)
  else if (streams === 0) terminal.print('no Envoy is connected for quotas')
  else {
    const selected = key === undefined ? 'rule' : 'key'
    terminal.print(`no Envoy has a quota${(key ?? rule) ? ` of this ${selected}` : ''}`)
  }
  for (const kind of unlimited) terminal.print(`no limit applies to some buckets of ${kind}`)
  for (const warning of warnings) terminal.printError(`warning: ${warning}`)
  if (more) terminal.print('there are more quotas: use --rule, --key or --limit')
  printUnanswered(missing, terminal)
}

function rowOf(quota: ListedQuota): string[] {
  const { rule, key, key_hash: hash = '', gateway, node, share, rate, burst } = quota
  const assigned = [`${(100 * share).toFixed(1)} %`, perSecondText(rate), `${burst}`]
  const used = [quota.allowed, quota.denied].map(perSecondText)
  return [rule, key ?? hash, gateway, node, ...assigned, ...used]
}
