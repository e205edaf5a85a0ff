import { denialText } from '../../rules/evaluation/denial-text.ts'
import type { ClientAnswer } from '../client/answer.ts'
import type { Check } from '../client/client.ts'

// The same responses as those of the middleware, whose code for them needs Node.

const TYPE_BASE = 'https://iana.org/assignments/http-problem-types#'
const PROBLEMS = {
  key_missing: { type: 'about:blank', title: 'Bad Request', status: 400 },
  quota_exceeded: { type: `${TYPE_BASE}quota-exceeded`, title: 'Quota Exceeded', status: 429 },
  overloaded: {
    type: `${TYPE_BASE}temporary-reduced-capacity`,
    title: 'Temporary Reduced Capacity',
    status: 503,
  },
} as const

export function missingKeyResponse(rule: string): Response {
  const detail = `The request has no key for the limit "${rule}": send what identifies you, such as your API key.`
  return problemResponse('key_missing', { detail })
}

/** For a request that costs more than the limit of its key ever allows. */
export function excessiveCostResponse({ rule, cost }: Check): Response {
  const tokens = cost === undefined ? '' : ` ${cost} tokens,`
  const detail = `The request costs${tokens} more than the limit "${rule}" allows at once: send a smaller request, or ask for a higher limit.`
  return problemResponse('quota_exceeded', { detail, 'violated-policies': [rule] })
}

export function deniedResponse(answer: ClientAnswer): Response {
  const { reason, retryAfterMs } = answer
  const seconds = Math.max(1, Math.ceil(retryAfterMs / 1_000))
  const own = answer.failure === undefined ? answer.headers : undefined
  const headers = { ...own, 'retry-after': `${seconds}` }
  if (reason === 'overloaded') {
    const detail =
      own === undefined
        ? 'Requests cannot be counted at the moment: retry later.'
        : `This node cannot count any more keys at the moment: retry in ${seconds} s.`
    return problemResponse('overloaded', { detail, retryAfterMs }, headers)
  }
  const policy = /^"([^"\\]*)"/.exec(own?.ratelimit ?? '')?.[1] ?? answer.rule
  const detail = denialText(reason, policy, seconds)
  const fields = { detail, 'violated-policies': [policy], retryAfterMs }
  return problemResponse('quota_exceeded', fields, headers)
}

function problemResponse(code: keyof typeof PROBLEMS, fields: object, headers?: object): Response {
  const problem = PROBLEMS[code]
  return new Response(JSON.stringify({ ...problem, code, ...fields }), {
    status: problem.status,
    headers: { ...headers, 'content-type': 'application/problem+json; charset=utf-8' },
  })
}
