import { COUNT_MAX } from '../../crdt/sliced-counter.ts'
import type { OutputFormat } from '../base/terminal/output.ts'
import type { Terminal } from '../base/terminal/terminal.ts'
import type { LimitUsage } from '../rules/evaluation/usage.ts'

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
  readonly used?: number
  readonly usage?: readonly LimitUsage[]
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
  for (const usage of answer.usage ?? [])
    terminal.print(`  ${'usage'.padEnd(width)}  ${usageText(usage)}`)
}

/** `1000/month: 621 used, 379 left, renews 2026-02-28T00:00:00.000Z` */
export function usageText({ rate, used, remaining, renews, assumed }: LimitUsage): string {
  const doubt = assumed ? ' (the billing day is assumed)' : ''
  return `${rate}: ${used} used, ${remaining} left, renews ${renews}${doubt}`
}

/** The remaining tokens of a key as text. In a split, `remaining` is only the share of one side. */
export function remainingText(answer: CheckAnswer): string {
  const { allowed, limit, remaining, used, weight, decidedBy, consistency } = answer
  if (decidedBy === 'at_once') return `${remaining} of ${limit} left by an estimate`
  if (limit === COUNT_MAX) return 'not limited'
  const left = Math.max(0, Number(limit) - (used ?? 0))
  // Under `on_partition: fair`, a key with a share has the weight 1 while it is admitted.
  const isShare =
    weight !== 1 || (allowed && consistency === 'partitioned' && Number(remaining) < left)
  if (!isShare || used === undefined) return `${remaining} of ${limit} left`
  return `${left} of ${limit} left; this side of a split may admit ${remaining}`
}
