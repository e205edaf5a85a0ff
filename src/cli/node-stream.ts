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
    })
    const { statusCode: status, headers: fields, body } = response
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
