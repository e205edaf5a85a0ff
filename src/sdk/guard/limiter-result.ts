import type { ClientAnswer, FallbackAnswer, NodeAnswer } from '../client/answer.ts'
import type { Client, Step } from '../client/client.ts'
import { isRuleFailure, ruleNamedIn } from '../client/failure.ts'

/** The answer to the check of a request, from a sidecar or a node in this process. */
export type LimitAnswer = ClientAnswer

/** Tokens that a request has used: one number, or one for each named rule of the option `all`. */
export type UsedTokens = number | Readonly<Record<string, number>>

/** Corrects the cost of a reservation, or throws. */
export type Settle = (used: UsedTokens) => Promise<unknown>

/** Returns or takes tokens without a check, and gives the state of the key. Throws if that fails. */
export type Adjust = (
  action: 'refund' | 'penalty',
  step: Step,
  /** For a permit: the milliseconds since it was taken. */
  ageMs?: number,
) => Promise<Omit<NodeAnswer, 'headers'>>

/** An answer with the header fields for the limited client. */
export interface LimiterResult {
  readonly answer: LimitAnswer
  /** Header fields of the response, in lower case. */
  readonly headers: Readonly<Record<string, string>>
  /** The name of the limit that the numbers of the answer describe. */
  readonly policy: string
  /** Absent if nothing was reserved. */
  readonly settle?: Settle | undefined
}

/** The longest `forMs` that nodes accept. */
export const RESERVATION_MS_MAX = 3_600_000

/** Undefined if nothing was reserved. */
export function settleWith(
  client: Partial<Pick<Client, 'settle'>>,
  reservation: string | undefined,
): Settle | undefined {
  if (reservation === undefined) return undefined
  return async (used) => {
    const settled = await client.settle?.(
      typeof used === 'number' ? { reservation, cost: used } : { reservation, costs: used },
    )
    if (settled?.failure !== undefined) throw new Error(settled.failure.detail)
  }
}

export function adjustWith(client: Partial<Pick<Client, 'refund' | 'penalty'>>): Adjust {
  return async (action, { rule, key, cost, descriptors, limits }, ageMs) => {
    const change = { rule, key, cost, descriptors, limits, ageMs }
    const answer = await client[action]?.(change)
    if (answer === undefined) throw new Error(`The client has no method \`${action}\`.`)
    if (answer.failure !== undefined) throw new Error(answer.failure.detail)
    return answer
  }
}

/** Whether the field `RateLimit-Policy` shows one limit for the rule. Several are `rule/1`, `rule/2`. */
export function hasOneLimit(policies: string | undefined, rule: string): boolean {
  return policies?.includes(`"${rule}"`) === true && !policies.includes(`"${rule}/`)
}

const RETRY_AFTER_FAILURE_MS = 1_000

function fallbackAnswer(
  cause: Pick<FallbackAnswer, 'rule' | 'failure'>,
  onFailure: 'open' | 'closed',
): FallbackAnswer {
  return onFailure === 'open'
    ? { allowed: true, reason: 'fallback_open', retryAfterMs: 0, ...cause }
    : { allowed: false, reason: 'overloaded', retryAfterMs: RETRY_AFTER_FAILURE_MS, ...cause }
}

/** Applies the `onFailure` of one limit, which a client of the app may have ignored. */
export function withOnFailure(
  answer: FallbackAnswer,
  onFailure?: 'open' | 'closed',
): FallbackAnswer {
  if (onFailure !== (answer.allowed ? 'closed' : 'open')) return answer
  // The client may have logged the opposite effect. A copy of the failure is reported again.
  return fallbackAnswer({ rule: answer.rule, failure: { ...answer.failure } }, onFailure)
}

/**
 * What the nodes can still check after a failure. A visitor may be able to add a step or `limits` to
 * its request, and their failure must not switch the other limits off.
 */
export function stepsAfter(
  { code, detail }: FallbackAnswer['failure'],
  steps: readonly Step[],
): Step[] {
  if (!isRuleFailure(code)) return []
  const named = ruleNamedIn(detail)
  const hasLimits = code === 'limits_not_accepted'
  const isCause = ({ rule, limits }: Step) =>
    (named ?? rule) === rule && (!hasLimits || limits !== undefined)
  if (!steps.some(isCause)) return []
  if (!hasLimits) return steps.filter((step) => !isCause(step))
  return steps.map((step) => (isCause(step) ? { ...step, limits: undefined } : step))
}
