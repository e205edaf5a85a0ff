import type { IncomingMessage } from 'node:http'
import { timeOfBody, timeOfRequest } from './request-head.ts'
import type { TenantHash, TenantUsage } from './tenant-usage.ts'

/**
 * Counts a request that is going to be answered for its tenant. Its time is estimated from the
 * length of its body, because the head does not say more.
 */
export function countRequest(
  usage: TenantUsage,
  tenant: TenantHash,
  request: IncomingMessage,
): void {
  usage.add(tenant, timeOfRequest(request))
  if (request.headers['transfer-encoding'] === undefined) return
  // A listener for the data would start to read, and the router could miss the beginning.
  request.once('resume', () => {
    request.on('data', ({ length }) => usage.add(tenant, timeOfBody(length)))
  })
}
