import type { IncomingHttpHeaders, ServerResponse } from 'node:http'
import type { RuleCheckResult } from '../../../../rules/evaluation/rule-answer.ts'
import type { Reserved } from '../../../../runtime/checks/reservations.ts'
import type { Status } from '../../../../runtime/status/status.ts'
import { connections } from '../../../server/connections.ts'
import { ProblemError, problem } from '../../../server/problem.ts'
import {
  DRAINING_RETRY_AFTER_S,
  HELD_SHARE_OF_CONNECTIONS,
} from '../../../server/resource-limits.ts'
import { WAIT_HEADER } from './check-schema.ts'

export function asksToWait(headers: IncomingHttpHeaders): boolean {
  return headers[WAIT_HEADER] === 'true'
}

export const SHUTDOWN_PROBLEM = problem(
  'draining',
  'This node is shutting down: let the check wait at another node.',
)

/** Whether a held check may have been refused only because its node shuts down. */
export function isEndedByShutdown(result: HeldResult, status: Pick<Status, 'readiness'>): boolean {
  return isRefusal(result) && status.readiness().state === 'leaving'
}

type HeldResult = RuleCheckResult | Reserved<{ readonly allowed: boolean }>

/**
 * The requests of one server whose checks wait for their turn. The server's time limits do not cut
 * them: these end when a request has arrived completely.
 */
export class HeldRequests {
  readonly #status: Pick<Status, 'readiness'>
  #count = 0

  constructor(status: Pick<Status, 'readiness'>) {
    this.#status = status
  }

  /**
   * Calls `decide` with a signal that aborts when the connection closes. If too many requests are
   * held, there is no signal, and `decide` must not wait.
   *
   * @throws ProblemError in place of a refusal if the node shuts down. The check might still get its
   * turn at another node, and its caller could not tell that from a refusal.
   */
  async hold<Result extends HeldResult>(
    response: ServerResponse,
    decide: (signal?: AbortSignal) => Result | Promise<Result>,
  ): Promise<Result> {
    if (this.#count >= HELD_SHARE_OF_CONNECTIONS * connections.max) return decide()
    const closed = new AbortController()
    const onClose = () => closed.abort()
    // A response that waits behind another one has no socket yet, and would not be closed with it.
    const connection = response.socket === null ? response.req.socket.setMaxListeners(0) : response
    if (connection.destroyed) onClose()
    connection.once('close', onClose)
    this.#count += 1
    try {
      const result = await decide(closed.signal)
      if (!isEndedByShutdown(result, this.#status)) return result
      response.setHeader('retry-after', DRAINING_RETRY_AFTER_S)
      throw new ProblemError(SHUTDOWN_PROBLEM)
    } finally {
      this.#count -= 1
      connection.off('close', onClose)
    }
  }
}

function isRefusal(result: HeldResult): boolean {
  if (result.type === 'rejected') return false
  return !(result.type === 'reserved' ? result.answer : result).allowed
}
