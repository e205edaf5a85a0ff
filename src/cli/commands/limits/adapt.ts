import { CommandError, type ExitCode } from '../../../base/terminal/exit-code.ts'
import type { Terminal } from '../../../base/terminal/terminal.ts'
import type { AdaptiveRuleStatus } from '../../../control/adaptive/adaptive-limits.ts'
import { notAdaptiveText } from '../../../control/adaptive/not-adaptive-text.ts'
import type { AdminCommandOptions } from '../../node-client.ts'
import { requestObject } from '../../node-requests.ts'
import { printTable, printUnanswered } from '../../print-list.ts'

interface AdaptOptions extends AdminCommandOptions {
  readonly order?: string
  readonly rule?: string
  readonly for?: string
}

interface AdaptAnswer {
  readonly rules: readonly AdaptiveRuleStatus[]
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
  const answer = await requestObject<AdaptAnswer>(admin, request, options, 'rules')
  const { missing = [] } = answer
  const rules = answer.rules.filter((one) => rule === undefined || one.rule === rule)
  if (rule !== undefined && rules.length === 0) {
    const known = answer.rules.map((one) => one.rule)
    throw new CommandError(notAdaptiveText(rule, known), { exit: 'usage' })
  }
  if (output === 'json') terminal.print(JSON.stringify({ ...answer, rules }))
  else if (rules.length === 0) terminal.print('no rule has adapt')
  else {
    const rows = rules.map((one) => [one.rule, `${one.percent} %`, one.text ?? 'the full limit'])
    printTable(['RULE', 'LIMIT', 'STATE'], rows, terminal)
  }
  printUnanswered(missing, terminal)
  return 'ok'
}
