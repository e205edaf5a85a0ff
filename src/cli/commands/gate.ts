import type { ExitCode } from '../../base/terminal/exit-code.ts'
import { alignColumns } from '../../base/terminal/table.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import { isObject, limitHeaders } from '../../sdk/client/answer.ts'
import {
  errorFromResponse,
  type NodeResponse,
  sendRequest,
  unexpectedResponseError,
} from '../node-client.ts'
import { queryText } from '../node-requests.ts'
import type { CheckCommandOptions } from './check.ts'

type GateCommandOptions = Omit<CheckCommandOptions, 'descriptor' | 'limits'>

const ALLOWED_STATUS = 204
const DENIED_STATUS = 429

/**
 * `weir gate`: one check that is answered by a status and header fields. The exit code says whether
 * it was allowed.
 */
export async function gate(options: GateCommandOptions, terminal: Terminal): Promise<ExitCode> {
  const { url, rule, key, cost, priority, output } = options
  const path = `/v1/gate${queryText({ rule, key, cost })}`
  const response = await sendRequest(url, { method: 'GET', path, priority }, options)
  const allowed = isAllowed(url, response)
  const headers = limitHeaders(response.headers)
  if (output === 'json') {
    const { status, body: problem } = response
    terminal.print(JSON.stringify({ allowed, status, headers, ...(!allowed && { problem }) }))
  } else {
    terminal.print(terminal.bold(allowed ? 'allowed' : 'denied'))
    for (const line of alignColumns(Object.entries(headers))) terminal.print(`  ${line}`)
  }
  return allowed ? 'ok' : 'denied'
}

/**
 * Throws `CommandError` if the response is not a decision. A 429 from a proxy in between is not
 * one.
 */
function isAllowed(url: string, response: NodeResponse): boolean {
  const { status, body } = response
  if (status === ALLOWED_STATUS) return true
  if (status === DENIED_STATUS && isObject(body) && body.code === 'quota_exceeded') return false
  throw status < 400 ? unexpectedResponseError(url) : errorFromResponse(url, response)
}
