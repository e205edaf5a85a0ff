import type { ExitCode } from '../../base/terminal/exit-code.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import type { AdminCommandOptions } from '../node-client.ts'
import { requestObject } from '../node-requests.ts'
import { type CheckAnswer, printAnswer, remainingText } from '../print-answer.ts'

interface ResetCommandOptions extends AdminCommandOptions {
  readonly rule: string
  readonly key: string
  readonly descriptor: ReadonlyMap<string, string>
}

interface ResetAnswer extends CheckAnswer {
  readonly counted: boolean
  readonly tiers?: readonly string[]
  readonly missingRegions?: readonly string[]
  readonly hasUnknownLimits?: boolean
  readonly advice?: string
  readonly similarKeys?: readonly string[]
}

/** `weir reset`: resets a key and prints its new state. */
export async function reset(options: ResetCommandOptions, terminal: Terminal): Promise<ExitCode> {
  const { admin, rule, key, descriptor, output } = options
  const body = { rule, key, descriptors: Object.fromEntries(descriptor) }
  const request = { method: 'POST', path: '/v1/reset', body } as const
  const answer = await requestObject<ResetAnswer>(admin, request, options, 'allowed')
  const { counted, similarKeys = [], tiers, missingRegions = [], advice } = answer
  if (answer.hasUnknownLimits && output !== 'json')
    terminal.print(terminal.bold('reset: the key has all its tokens again'))
  // A region that has not answered may have counts.
  else if (counted || missingRegions.length > 0 || output === 'json')
    printAnswer(answer, remainingText(answer), output, terminal)
  else printNothingCounted(similarKeys, terminal)
  if (output === 'json') return 'ok'
  if (tiers !== undefined)
    terminal.print(`reset in ${tiers.map((tier) => `tier ${tier}`).join(', ')}`)
  for (const region of missingRegions) {
    const place = region === '' ? 'the nodes without a region' : `region ${region}`
    terminal.print(`not confirmed by ${place}: repeat the command with --admin of a node there`)
  }
  if (advice !== undefined) terminal.print(advice)
  return 'ok'
}

function printNothingCounted(similarKeys: readonly string[], terminal: Terminal): void {
  terminal.print(terminal.bold('nothing was counted for this key, so nothing has changed'))
  if (similarKeys.length === 0) return
  terminal.print('keys of this rule that contain its text:')
  for (const key of similarKeys) terminal.print(`  ${key}`)
}
