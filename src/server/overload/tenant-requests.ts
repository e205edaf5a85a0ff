import type { IncomingMessage } from 'node:http'
import type { ClientAddressReader } from '../auth/client-address.ts'
import { BATCH_BODY_BYTES_MAX, BODY_BYTES_PER_REQUEST } from '../resource-limits.ts'
import { RequestHead, type Tenants } from './tenant-key.ts'
import type { TenantHash, TenantUsage } from './tenant-usage.ts'

/**
 * Counts the requests of one server for their tenants. The time of a request is estimated from the
 * length of its body, because the head does not say more.
 */
export class TenantRequests {
  readonly #usage: TenantUsage
  readonly #tenantOf: (request: IncomingMessage) => TenantHash

  constructor(tenants: Tenants, clientAddress: ClientAddressReader) {
    this.#usage = tenants.usage
    this.#tenantOf = (request) => tenants.identify(new RequestHead(request, clientAddress))
  }

  isAboveShare(request: IncomingMessage): boolean {
    return this.#usage.isAboveShare(this.#tenantOf(request))
  }

  /** Call it when a request is going to be answered. */
  count(request: IncomingMessage): void {
    const { headers } = request
    const tenant = this.#tenantOf(request)
    this.#usage.add(tenant, 1 + timeOf(Number(headers['content-length'] ?? 0)))
    if (headers['transfer-encoding'] === undefined) return
    // A listener for the data would start to read, and the router could miss the beginning.
    request.once('resume', () => {
      request.on('data', ({ length }) => this.#usage.add(tenant, timeOf(length)))
    })
  }
}

/** Longer bodies are refused. */
function timeOf(bodyBytes: number): number {
  return Math.min(bodyBytes, BATCH_BODY_BYTES_MAX) / BODY_BYTES_PER_REQUEST
}
