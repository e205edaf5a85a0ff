import { COUNT_MAX } from '../../crdt/sliced-counter.ts'
import type { OutputFormat } from '../base/terminal/output.ts'
import type { Terminal } from '../base/terminal/terminal.ts'

/** The fields of an answer that are printed, in this order. */
const ANSWER_FIELDS = [
  'limit',
  'remaining',
  'retryAfterMs',
  'resetMs',
  'delayMs',
  'reason',
  'decidedBy',
  'consistency',
  'overshootBound',
  'weight',
  'owner',
  'node',
] as const

/** The fields of a node's answer that commands use. */
export interface CheckAnswer extends Readonly<Record<(typeof ANSWER_FIELDS)[number], unknown>> {
  readonly allowed: boolean
  readonly adapt?: { readonly text?: string }
}

export function printAnswer(
  answer: CheckAnswer,
  heading: string,
  output: OutputFormat,
  terminal: Terminal,
): void {
  if (output === 'json') {
    terminal.print(JSON.stringify(answer))
    return
  }
  const width = Math.max(...ANSWER_FIELDS.map((field) => field.length))
  terminal.print(terminal.bold(heading))
  for (const field of ANSWER_FIELDS) {
    const value = answer[field]
    if (value !== undefined) terminal.print(`  ${field.padEnd(width)}  ${value}`)
  }
  if (answer.adapt?.text) terminal.print(`  ${'adapt'.padEnd(width)}  ${answer.adapt.text}`)
}

/** The remaining tokens of a key as text. */
export function remainingText({ limit, remaining }: CheckAnswer): string {
  return limit === COUNT_MAX ? 'not limited' : `${remaining} of ${limit} left`
}
