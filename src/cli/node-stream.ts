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
  readonly content?: Readable
}

const NO_LIMIT = -1

/**
 * Sends a request to the admin server at `address`, and calls `read` with the body of the response.
 * The response can begin while the content is still being sent. Throws `CommandError`.
 */
export async function streamRequest(
  address: string,
  { path, content }: StreamRequest,
  access: AccessOptions,
  read: (body: Readable) => Promise<void>,
): Promise<void> {
  const { origin, headers, agent } = await openConnection(address, access, NO_LIMIT)
  try {
    const response = await request(`${origin}${path}`, {
      dispatcher: agent,
      headers,
      headersTimeout: 0,
      bodyTimeout: 0,
      ...(content !== undefined && { method: 'POST', body: content }),
    })
    const { statusCode: status, headers: fields, body } = response
    if (status !== 200) {
      throw errorFromResponse(address, { status, headers: fields, body: await body.json() })
    }
    await read(body)
  } catch (error) {
    throw error instanceof CommandError ? error : unreachableError(address, error)
  } finally {
    await agent.destroy()
  }
}
