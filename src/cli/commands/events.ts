import type { ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import type { EventList } from '../../insight/cluster-timeline.ts'
import { withUnreachableNodes } from '../../telemetry/timeline/unreachable-nodes.ts'
import type { AdminCommandOptions } from '../node-client.ts'
import { readAdmin } from '../node-requests.ts'
import { printTable, printUnanswered } from '../print-list.ts'

interface EventsOptions extends AdminCommandOptions {
  readonly limit: number
  readonly since: string
}

/** `weir events` */
export async function showEvents(options: EventsOptions, terminal: Terminal): Promise<ExitCode> {
  const { limit, since, output } = options
  const list = await readAdmin<EventList>(options, '/api/v1/events', { limit, since }, 'events')
  if (output === 'json') terminal.print(JSON.stringify(list))
  else {
    const rows = withUnreachableNodes(list.events).map(({ time, text }) => [time, text])
    printTable(['TIME', 'EVENT'], rows, terminal)
    printUnanswered(list.missing, terminal)
  }
  return 'ok'
}
