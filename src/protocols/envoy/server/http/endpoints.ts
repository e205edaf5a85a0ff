import { decodeBytes } from '../../../../base/byte-text.ts'
import type { Head } from '../../../server/auth/browsers.ts'
import type { DataAuth, Refusal } from '../../../server/auth/data-auth.ts'
import type { DescriptorStatus, RateLimitResponse, RateLimitService } from '../../protocol.ts'
import { MESSAGE_BYTES_MAX } from '../resource-limits.ts'
import { JsonFormError, parseRequest } from './request-json.ts'

export interface HttpAnswer {
  readonly status: number
  readonly headers: Readonly<Record<string, string | number>>
  readonly body: string
}

export interface EndpointRequest {
  readonly method: string | undefined
  readonly path: string | undefined
  readonly head: Head
  readonly body: AsyncIterable<Buffer> | Iterable<Buffer>
}

const CODE_STATUSES = { OK: 200, OVER_LIMIT: 429 } as const
const ERROR_STATUSES = {
  UNKNOWN: 400,
  INVALID_ARGUMENT: 400,
  INTERNAL: 500,
  UNAVAILABLE: 503,
} as const

/**
 * Answers the requests that are not gRPC: `/json`, which takes the call as JSON, and
 * `/healthcheck`.
 */
export async function answerHttp(
  { method, path = '', head, body }: EndpointRequest,
  service: RateLimitService,
  isServing: () => boolean,
  auth: DataAuth | undefined,
): Promise<HttpAnswer> {
  const [pathname] = path.split('?')
  if (pathname === '/healthcheck') return answerHealth(isServing())
  if (pathname !== '/json')
    return text(404, 'not found: the paths for gateways are /json and /healthcheck\n')
  const refusal = auth?.refusalOf(head, 'client')
  if (refusal !== undefined) return answerRefusal(refusal)
  if (method !== 'POST') return text(400, 'the method must be POST\n')
  const content = await readBody(body)
  if (content === undefined)
    return text(413, `the body is longer than ${MESSAGE_BYTES_MAX} bytes\n`)
  return answerJson(content, service)
}

function answerRefusal({ problem, challenge }: Refusal): HttpAnswer {
  const { status, headers, body } = text(problem.status, `${problem.detail}\n`)
  return {
    status,
    headers: { ...headers, ...(challenge && { 'www-authenticate': challenge }) },
    body,
  }
}

export function answerHealth(isServing: boolean): HttpAnswer {
  return isServing ? text(200, 'OK') : text(500, '')
}

async function answerJson(content: string, service: RateLimitService): Promise<HttpAnswer> {
  let response: Awaited<ReturnType<RateLimitService['shouldRateLimit']>>
  try {
    response = await service.shouldRateLimit(parseRequest(content))
  } catch (error) {
    if (error instanceof JsonFormError) return text(400, `${error.message}\n`)
    throw error
  }
  if ('error' in response) return text(ERROR_STATUSES[response.error], `${response.message}\n`)
  return json(response)
}

async function readBody(body: EndpointRequest['body']): Promise<string | undefined> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of body) {
    bytes += chunk.length
    if (bytes > MESSAGE_BYTES_MAX) return undefined
    chunks.push(chunk)
  }
  return decodeBytes(Buffer.concat(chunks))
}

function json(response: RateLimitResponse): HttpAnswer {
  const body = renderResponse(response)
  return answer(CODE_STATUSES[response.overallCode], 'application/json', body)
}

export function text(status: number, body: string): HttpAnswer {
  return answer(status, 'text/plain; charset=utf-8', body)
}

export function answer(status: number, type: string, body: string): HttpAnswer {
  return {
    status,
    headers: {
      ...(body !== '' && { 'content-type': type }),
      'content-length': Buffer.byteLength(body),
    },
    body,
  }
}

/** The JSON form of a `RateLimitResponse`, as protobuf defines it: without zeros and empty lists. */
function renderResponse(response: RateLimitResponse): string {
  const { overallCode, statuses, responseHeadersToAdd, dynamicMetadata } = response
  return JSON.stringify({
    overallCode,
    statuses: statuses.length === 0 ? undefined : statuses.map(toJson),
    responseHeadersToAdd: responseHeadersToAdd.length === 0 ? undefined : responseHeadersToAdd,
    dynamicMetadata,
  })
}

function toJson({ code, currentLimit, limitRemaining, durationUntilResetMs }: DescriptorStatus) {
  return {
    code,
    currentLimit: currentLimit && {
      name: currentLimit.name || undefined,
      requestsPerUnit: currentLimit.requestsPerUnit || undefined,
      unit: currentLimit.unit === 'UNKNOWN' ? undefined : currentLimit.unit,
      unitMultiplier: currentLimit.unitMultiplier,
    },
    limitRemaining: limitRemaining || undefined,
    durationUntilReset:
      durationUntilResetMs === undefined ? undefined : `${durationUntilResetMs / 1_000}s`,
  }
}
