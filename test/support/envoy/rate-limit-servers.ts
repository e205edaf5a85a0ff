import type {
  RateLimitError,
  RateLimitRequest,
  RateLimitResponse,
  RateLimitService,
} from '../../../src/protocols/envoy/protocol.ts'
import type { QuotaService } from '../../../src/protocols/envoy/quota-protocol.ts'
import type { ConnectionAge } from '../../../src/protocols/envoy/server/http2/http2-connections.ts'
import { RateLimitServer } from '../../../src/protocols/envoy/server/rate-limit-server.ts'
import type { Certificate } from '../../../src/protocols/server/auth/certificate.ts'
import { listen } from '../../../src/protocols/server/listen-address.ts'
import type { Priority } from '../../../src/rules/priority.ts'

/** Answers each descriptor with the limit 5 a minute. The domain `slow` waits for `release`. */
export class ScriptedService implements RateLimitService {
  isServing = true
  readonly requests: {
    readonly request: RateLimitRequest
    readonly timeoutMs?: number
    readonly priority?: Priority | undefined
  }[] = []
  #waiting: (() => void)[] = []

  get waiting(): number {
    return this.#waiting.length
  }

  release(): void {
    for (const resolve of this.#waiting.splice(0)) resolve()
  }

  shouldRateLimit(
    request: RateLimitRequest,
    timeoutMs?: number,
    priority?: Priority,
  ): RateLimitResponse | RateLimitError | Promise<RateLimitResponse> {
    this.requests.push({ request, ...(timeoutMs !== undefined && { timeoutMs }), priority })
    if (request.domain === '') return { error: 'UNKNOWN', message: 'the domain is empty – 100 %' }
    if (request.domain === 'defect') throw new Error('a defect')
    const response: RateLimitResponse = {
      overallCode: request.domain === 'over' ? 'OVER_LIMIT' : 'OK',
      statuses: request.descriptors.map(() => ({
        code: request.domain === 'over' ? 'OVER_LIMIT' : 'OK',
        currentLimit: { requestsPerUnit: 5, unit: 'MINUTE' },
        limitRemaining: request.domain === 'over' ? 0 : 4,
        durationUntilResetMs: 7_000,
      })),
      responseHeadersToAdd: [],
    }
    if (request.domain !== 'slow') return response
    return new Promise((resolve) => this.#waiting.push(() => resolve(response)))
  }
}

/** A server on a free port of this machine. */
export async function startRateLimitServer(
  certificate?: Certificate,
  address = '127.0.0.1:0',
  quotas?: QuotaService,
  connectionAge?: ConnectionAge,
) {
  const service = new ScriptedService()
  const draining = { active: false }
  const defects: unknown[] = []
  const server = new RateLimitServer(
    {
      service,
      quotas,
      connectionAge,
      isDraining: () => draining.active,
      onInternalError: (error) => defects.push(error),
    },
    certificate,
  )
  const url = await listen(server, address)
  return { server, service, draining, defects, url }
}
