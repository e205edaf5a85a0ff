import type { EventList } from '../../runtime/timeline/cluster-timeline.ts'
import type { ExitCode } from '../../terminal/exit-code.ts'
import { renderTable } from '../../terminal/table.ts'
import type { Terminal } from '../../terminal/terminal.ts'
import { type AdminCommandOptions, requestOrFail, unexpectedResponseError } from '../node-client.ts'
import { queryText } from './limits/selection.ts'

interface EventsOptions extends AdminCommandOptions {
  readonly limit: number
  readonly since: string
}

/** `weir events` */
export async function showEvents(options: EventsOptions, terminal: Terminal): Promise<ExitCode> {
  const { admin, limit, since, output } = options
  const path = `/api/v1/events${queryText({ limit: `${limit}`, since })}`
  const body = await requestOrFail(admin, { method: 'GET', path }, options)
  if (typeof body !== 'object' || body === null || !('events' in body)) {
    throw unexpectedResponseError(admin)
  }
  const { events, missing } = body as EventList
  if (output === 'json') {
    terminal.print(JSON.stringify(body))
    return 'ok'
  }
  const rows = events.map(({ time, text }) => [time, text])
  for (const line of renderTable(['TIME', 'EVENT'], rows, terminal)) terminal.print(line)
  if (missing.length > 0) terminal.printError(`nodes without an answer: ${missing.join(', ')}`)
  return 'ok'
}
