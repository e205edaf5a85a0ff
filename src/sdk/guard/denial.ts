import { deniedCheckProblem } from '../../protocols/http/errors/denial-problem.ts'
import { type Problem, problem } from '../../protocols/server/problem.ts'
import { retryAfterSeconds } from '../../rules/evaluation/denial-text.ts'
import type { Step } from '../client/client.ts'
import { WeirRequestError } from '../client/request-error.ts'
import type { WarningLog } from '../client/warning-log.ts'
import type { LimitAnswer, LimiterResult } from './limiter-result.ts'

/** A denied request and its response. */
export interface Denial {
  readonly allowed: false
  /** 429, or 503 if the limiter cannot count now, or 400 if the key is missing, or 404 for a request to a node. */
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** The body, as RFC 9457 problem details. */
  readonly problem: Problem
  /** Absent if the key is missing, or the cost is above the limit. */
  readonly answer?: LimitAnswer
}

export function limitDenial({ answer, headers, policy }: LimiterResult): Denial {
  const { reason, retryAfterMs, failure } = answer
  const body =
    failure === undefined
      ? deniedCheckProblem({ reason, retryAfterMs, policy, headers })
      : problem('overloaded', 'Requests cannot be counted at the moment: retry later.', {
          retryAfterMs,
        })
  const fields = { ...headers, 'retry-after': `${retryAfterSeconds(answer)}` }
  return { allowed: false, status: body.status, headers: fields, problem: body, answer }
}

/** `isAddress`: the key is the address of the client, which the client cannot send. */
export function missingKeyDenial(rule: string, isAddress = false): Denial {
  const advice = isAddress
    ? 'the server does not know your address'
    : 'send what identifies you, such as your API key'
  const body = problem('key_missing', `The request has no key for the limit "${rule}": ${advice}.`)
  return { allowed: false, status: body.status, headers: {}, problem: body }
}

/** For a request that `isOwnRequest` has found. Anyone can send one, so it must not pass unchecked. */
export function ownRequestDenial(): Denial {
  const body = problem(
    'not_a_node',
    'This is an application: give its client the address of a node.',
  )
  return { allowed: false, status: body.status, headers: {}, problem: body }
}

/**
 * Undefined unless the error says that a valid cost is above the limit of its key. That is no defect
 * of the app: an operator can lower a limit at any time. Waiting does not help, so there is no
 * `Retry-After`.
 */
export function costDenial(
  error: unknown,
  steps: readonly Step[],
  warnings: WarningLog,
): Denial | undefined {
  if (!(error instanceof WeirRequestError) || error.code !== 'invalid_cost') return undefined
  warnings.everyMinute(`A request is denied because of its cost. ${error}`, 'cost')
  const [, index = 0] = /\ball\[(\d+)\]/.exec(error.detail) ?? []
  const { rule, cost } = steps[Number(index)] ?? (steps[0] as Step)
  const tokens = cost === undefined ? '' : ` ${cost} tokens,`
  const body = problem(
    'quota_exceeded',
    `The request costs${tokens} more than the limit "${rule}" allows at once: send a smaller request, or ask for a higher limit.`,
    { 'violated-policies': [rule] },
  )
  return { allowed: false, status: body.status, headers: {}, problem: body }
}
