import type { FallbackAnswer, NodeAnswer } from '../client/answer.ts'
import type { Client, Step } from '../client/client.ts'

/** The answer to the check of a request, from a sidecar or a node in this process. */
export type LimitAnswer = Omit<NodeAnswer, 'headers'> | FallbackAnswer

/** Tokens that a request has used: one number, or one for each named rule of the option `all`. */
export type UsedTokens = number | Readonly<Record<string, number>>

/** Corrects the cost of a reservation, or throws. */
export type Settle = (used: UsedTokens) => Promise<unknown>

/** Returns or takes tokens without a check, and gives the state of the key. Throws if that fails. */
export type Adjust = (
  action: 'refund' | 'penalty',
  step: Step,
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
  return async (action, { rule, key, cost, descriptors, limits }) => {
    const answer = await client[action]?.({ rule, key, cost, descriptors, limits })
    if (answer === undefined) throw new Error(`The client has no method \`${action}\`.`)
    if (answer.failure !== undefined) throw new Error(answer.failure.detail)
    return answer
  }
}

/** Whether the field `RateLimit-Policy` shows one limit for the rule. Several are `rule/1`, `rule/2`. */
export function hasOneLimit(policies: string | undefined, rule: string): boolean {
  return policies?.includes(`"${rule}"`) === true && !policies.includes(`"${rule}/`)
}

/** The field `RateLimit-Policy` of the node. The app may have chosen other fields for its response. */
export function policiesOf(result: Pick<LimiterResult, 'answer' | 'headers'>): string | undefined {
  const { headers = result.headers } = result.answer as Partial<NodeAnswer>
  return headers['ratelimit-policy']
}

const RETRY_AFTER_FAILURE_MS = 1_000

/** Applies the `onFailure` of one limit to the answer of its client. */
export function withOnFailure(
  answer: FallbackAnswer,
  onFailure?: 'open' | 'closed',
): FallbackAnswer {
  if (onFailure !== (answer.allowed ? 'closed' : 'open')) return answer
  // The client has logged the opposite effect. A copy of the failure is reported again.
  const cause = { rule: answer.rule, failure: { ...answer.failure } }
  return onFailure === 'open'
    ? { allowed: true, reason: 'fallback_open', retryAfterMs: 0, ...cause }
    : { allowed: false, reason: 'overloaded', retryAfterMs: RETRY_AFTER_FAILURE_MS, ...cause }
}
