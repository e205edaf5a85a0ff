import type { AdaptiveRuleStatus } from '../../../adaptive-limits/adaptive-limits.ts'
import { CommandError, type ExitCode } from '../../../terminal/exit-code.ts'
import { renderTable } from '../../../terminal/table.ts'
import type { Terminal } from '../../../terminal/terminal.ts'
import {
  type AdminCommandOptions,
  requestOrFail,
  unexpectedResponseError,
} from '../../node-client.ts'

interface AdaptOptions extends AdminCommandOptions {
  readonly order?: string
  readonly rule?: string
  readonly for?: string
}

interface AdaptAnswer {
  readonly rules?: readonly AdaptiveRuleStatus[]
  readonly missing?: readonly string[]
}

const PATH = '/api/v1/adaptive-limits'

/** `weir adapt`: shows the adaptive limits, or gives an order for one. */
export async function adapt(options: AdaptOptions, terminal: Terminal): Promise<ExitCode> {
  const { admin, order, rule, output } = options
  if (order !== undefined && rule === undefined) {
    throw new CommandError(`${order} needs --rule`, { exit: 'usage' })
  }
  if (options.for !== undefined && (order === undefined || order === 'resume')) {
    throw new CommandError('--for needs the order freeze or end', { exit: 'usage' })
  }
  const request =
    order === undefined
      ? ({ method: 'GET', path: PATH } as const)
      : ({ method: 'POST', path: PATH, body: { rule, order, for: options.for } } as const)
  const answer = Object(await requestOrFail(admin, request, options)) as AdaptAnswer
  const { missing = [] } = answer
  const rules = answer.rules?.filter((one) => rule === undefined || one.rule === rule)
  if (rules === undefined) throw unexpectedResponseError(admin)
  if (rule !== undefined && rules.length === 0) {
    const known = answer.rules?.map((one) => one.rule).join(', ') || 'none'
    const message = `there is no rule ${JSON.stringify(rule)} with adapt (known: ${known})`
    throw new CommandError(message, { exit: 'usage' })
  }
  if (output === 'json') terminal.print(JSON.stringify({ ...answer, rules }))
  else if (rules.length === 0) terminal.print('no rule has adapt')
  else {
    const rows = rules.map((one) => [one.rule, `${one.percent} %`, one.text ?? 'the full limit'])
    for (const line of renderTable(['RULE', 'LIMIT', 'STATE'], rows, terminal)) terminal.print(line)
  }
  if (missing.length > 0) terminal.printError(`nodes without an answer: ${missing.join(', ')}`)
  return 'ok'
}
