import type { ExitCode } from '../../base/terminal/exit-code.ts'
import type { OutputFormat } from '../../base/terminal/output.ts'
import type { Terminal } from '../../base/terminal/terminal.ts'
import type { Explanation } from '../../insight/keys/explanation.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import type { Priority } from '../../rules/priority.ts'
import type { AccessOptions } from '../node-client.ts'
import { requestObject } from '../node-requests.ts'
import { type CheckAnswer, printAnswer, remainingText } from '../print-answer.ts'
import { ASSUMED_TIER, noVerdictText } from './explain.ts'

export interface CheckCommandOptions extends AccessOptions {
  readonly url: string
  readonly rule: string
  readonly key: string
  /** Absent: the default cost of the rule. */
  readonly cost?: number
  readonly priority?: Priority
  readonly descriptor: ReadonlyMap<string, string>
  /** Absent: the limits of the rule. */
  readonly limits?: LimitsInput
  readonly output: OutputFormat
}

/** `weir check`: one check over HTTP. The exit code says whether it was allowed. */
export async function check(options: CheckCommandOptions, terminal: Terminal): Promise<ExitCode> {
  const answer = await requestCheck(options)
  printAnswer(answer, answer.allowed ? 'allowed' : 'denied', options.output, terminal)
  return answer.allowed ? 'ok' : 'denied'
}

/** `weir peek`: a check of cost 0, which takes no tokens. The exit code says whether any are left. */
export async function peek(options: CheckCommandOptions, terminal: Terminal): Promise<ExitCode> {
  // With an explanation, the node answers for the tier in which the key has counts.
  const { explain, ...answer } = await requestCheck({ ...options, cost: 0 }, { explain: true })
  const { tier, tiers, noVerdict, lastLimits } = explain?.rules[0] ?? {}
  const doubt = tiers?.[0]?.assumed ? `; ${ASSUMED_TIER}` : ''
  const heading = `${remainingText(answer)}${tier === undefined ? '' : ` in tier ${tier}`}${doubt}`
  printAnswer(answer, heading, options.output, terminal)
  const assumed = `note: this answer assumes ${tier === undefined ? 'the limits of the rule' : `tier ${tier}`}`
  if (noVerdict) {
    const use = noVerdict.use.map((line) => `  ${line}`)
    terminal.printError(`${assumed}, but ${noVerdictText(noVerdict)}`, ...use)
  } else if (lastLimits) {
    terminal.printError(
      `${assumed}, but the last check of this key brought its limits: name them with --limits, or use weir explain`,
    )
  }
  return answer.allowed && answer.remaining !== 0 ? 'ok' : 'denied'
}

function requestCheck(
  options: CheckCommandOptions,
  more: object = {},
): Promise<CheckAnswer & { readonly explain?: Explanation }> {
  const { url, rule, key, cost, descriptor, limits, priority } = options
  const body = { rule, key, cost, descriptors: Object.fromEntries(descriptor), limits, ...more }
  const request = { method: 'POST', path: '/v1/check', body, priority } as const
  return requestObject<CheckAnswer>(url, request, options, 'allowed')
}
