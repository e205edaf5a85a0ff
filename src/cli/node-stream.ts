import type { Readable } from 'node:stream'
import { request } from 'undici'
import { CommandError } from '../base/terminal/exit-code.ts'
import {
  type AccessOptions,
  errorFromResponse,
  openConnection,
  unreachableError,
} from './node-client.ts'

/** A request with contents of any length. */
export interface StreamRequest {
  readonly path: string
  /** Sent with POST. Absent: GET. */
  readonly content?: Readable | Uint8Array
  /** The request fails if the node sends nothing for this long. Default: it waits for ever. */
  readonly silenceMs?: number
}

const NO_LIMIT = -1

/** No node has begun to answer, for a reason that may pass. An invalid certificate is no such reason. */
export class NotReachedError extends CommandError {
  constructor(address: string, cause: unknown) {
    super(unreachableError(address, cause).message, { cause, exit: 'unreachable' })
  }
}

const NETWORK_ERRORS = [
  // The name or the Unix socket does not exist yet.
  ...['ENOTFOUND', 'EAI_AGAIN', 'ENOENT'],
  // No process listens, or a firewall rejects the connection.
  ...['ECONNREFUSED', 'EHOSTUNREACH', 'ENETUNREACH', 'EPERM'],
  // Packets are dropped.
  ...['ETIMEDOUT', 'UND_ERR_CONNECT_TIMEOUT'],
  // A proxy accepts the connection, and then closes it.
  ...['ECONNRESET', 'EPIPE', 'UND_ERR_SOCKET'],
]
/** What a proxy answers if it reaches no node. A node's own errors are JSON. */
const GATEWAY_ERRORS = [502, 503, 504]

/**
 * Sends a request to the admin server at `address`, and calls `read` with the body of the response.
 * The response can begin while the content is still being sent. Throws `CommandError`.
 */
export async function streamRequest<Result>(
  address: string,
  { path, content, silenceMs = 0 }: StreamRequest,
  access: AccessOptions,
  read: (body: Readable) => Promise<Result>,
): Promise<Result> {
  const { origin, headers, agent } = await openConnection(address, access, NO_LIMIT)
  try {
    const response = await request(`${origin}${path}`, {
      dispatcher: agent,
      headers,
      headersTimeout: silenceMs,
      bodyTimeout: silenceMs,
      ...(content !== undefined && { method: 'POST', body: content }),
    }).catch((error: NodeJS.ErrnoException) => {
      throw NETWORK_ERRORS.includes(error.code ?? '') ? new NotReachedError(address, error) : error
    })
    const { statusCode: status, headers: fields, body } = response
    if (GATEWAY_ERRORS.includes(status) && !fields['content-type']?.includes('json')) {
      await body.dump()
      throw new NotReachedError(address, `a proxy has answered ${status}`)
    }
    if (status === 503 && fields['retry-after'] !== undefined) {
      const { message } = errorFromResponse(address, {
        status,
        headers: fields,
        body: await body.json(),
      })
      throw new NotReachedError(address, message)
    }
    if (status !== 200) {
      throw errorFromResponse(address, { status, headers: fields, body: await body.json() })
    }
    return await read(body)
  } catch (error) {
    throw error instanceof CommandError ? error : unreachableError(address, error)
  } finally {
    await agent.destroy()
  }
}
