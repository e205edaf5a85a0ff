import type { ListedQuota, QuotaList } from '../../../limited-keys/cluster-quotas.ts'
import type { ExitCode } from '../../../terminal/exit-code.ts'
import { perSecondText } from '../../../terminal/per-second-text.ts'
import { renderTable } from '../../../terminal/table.ts'
import type { Terminal } from '../../../terminal/terminal.ts'
import {
  type AdminCommandOptions,
  requestOrFail,
  unexpectedResponseError,
} from '../../node-client.ts'
import { queryText } from './selection.ts'

interface QuotasOptions extends AdminCommandOptions {
  readonly rule?: string
  readonly key?: string
  readonly limit: number
}

const HEADING = 'RULE KEY ENVOY NODE SHARE RATE/S BURST ALLOWED/S DENIED/S'.split(' ')

/** `weir quotas`: shows what each Envoy may allow by itself, and what it uses. */
export async function showQuotas(options: QuotasOptions, terminal: Terminal): Promise<ExitCode> {
  const { admin, rule, key, limit, output } = options
  const path = `/api/v1/quotas${queryText({ rule, key, limit: `${limit}` })}`
  const body = await requestOrFail(admin, { method: 'GET', path }, options)
  if (!('quotas' in Object(body))) throw unexpectedResponseError(admin)
  if (output === 'json') terminal.print(JSON.stringify(body))
  else printQuotas(body as QuotaList, options, terminal)
  return 'ok'
}

function printQuotas(
  { quotas, more, streams, unlimited, missing }: QuotaList,
  { rule, key }: QuotasOptions,
  terminal: Terminal,
): void {
  if (quotas.length > 0) {
    for (const line of renderTable(HEADING, quotas.map(rowOf), terminal)) terminal.print(line)
  } else if (streams === 0) terminal.print('no Envoy is connected for quotas')
  else {
    const selected = key === undefined ? 'rule' : 'key'
    terminal.print(`no Envoy has a quota${(key ?? rule) ? ` of this ${selected}` : ''}`)
  }
  for (const kind of unlimited) terminal.print(`no limit applies to some buckets of ${kind}`)
  if (more) terminal.print('there are more quotas: use --rule, --key or --limit')
  if (missing.length > 0) terminal.printError(`nodes without an answer: ${missing.join(', ')}`)
}

function rowOf(quota: ListedQuota): string[] {
  const { rule, key, key_hash: hash = '', gateway, node, share, rate, burst } = quota
  const assigned = [`${(100 * share).toFixed(1)} %`, perSecondText(rate), `${burst}`]
  const used = [quota.allowed, quota.denied].map(perSecondText)
  return [rule, key ?? hash, gateway, node, ...assigned, ...used]
}
