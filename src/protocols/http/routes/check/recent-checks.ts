import type { IncomingHttpHeaders } from 'node:http'
import type { Checks } from '../../../../runtime/checks/checks.ts'
import { CHECK_ID_LENGTH_MAX } from './check-schema.ts'

/** At least so many results are kept, and at most twice as many. A client repeats a check at once. */
export const RECENT_CHECKS = 10_000

type Result = ReturnType<Checks['check']>

/** Only a proxy breaks connections while the node lives, so other clients need not pay for ids. */
export function isFromProxy(headers: IncomingHttpHeaders): boolean {
  return (headers['x-forwarded-for'] ?? headers.forwarded ?? headers.via) !== undefined
}

/**
 * The results of the last checks that had an id. After a broken connection, a client cannot know which
 * checks were executed. It sends all of them again, and each counts once.
 */
export class RecentChecks {
  #newer = new Map<string, Result>()
  #older = new Map<string, Result>()

  /** Calls `decide` unless the id is known. Anything but a short text is no id. */
  once(id: unknown, decide: () => Result): Result {
    if (typeof id !== 'string' || id === '' || id.length > CHECK_ID_LENGTH_MAX) return decide()
    const known = this.#newer.get(id) ?? this.#older.get(id)
    if (known !== undefined) return known
    if (this.#newer.size >= RECENT_CHECKS) {
      this.#older = this.#newer
      this.#newer = new Map()
    }
    const result = decide()
    this.#newer.set(id, result)
    return result
  }
}
