import type { Step } from '../client/client.ts'
import type { HeaderOf } from './cors-headers.ts'
import { RecentMap } from './recent-map.ts'

/** Call it when the app has answered a preflight. It never rejects. */
export type EndPreflight = (status: number, header: HeaderOf, hasContent: boolean) => Promise<void>

/** How long the preflights of a key count, after the app has handled one like any other request. */
const COUNTED_MS = 3_600_000
/** A handler of CORS answers sooner. */
const ANSWER_MS_MAX = 2_000
const COUNTED_IF_SLOW_MS = 60_000
const KEYS_MAX = 10_000
/** Clients can choose their keys, so longer ones are not kept. Their preflights are checked. */
const KEY_LENGTH_MAX = 1_024

interface KeyState {
  countedUntilMs: number
  /** Resolves when the last preflight that has arrived is answered. */
  last: Promise<unknown>
}

/**
 * CORS preflights do not count, and pass also if the limit is used up: otherwise a browser could not
 * read the denial. But any client can send their header fields to a handler that takes all methods. So
 * the preflights of a key pass one at a time, and only while the app answers them as preflights.
 */
export class Preflights {
  readonly #keys = new RecentMap<KeyState>(KEYS_MAX)

  /** Undefined if the request must be checked. `charge` counts it afterwards. */
  async admit({ rule, key }: Step, charge: () => unknown): Promise<EndPreflight | undefined> {
    if (key.length > KEY_LENGTH_MAX) return undefined
    const id = `${rule} ${key}`
    const state = this.#keys.get(id) ?? { countedUntilMs: 0, last: Promise.resolve() }
    this.#keys.set(id, state)
    const before = state.last
    let next = (): void => undefined
    state.last = new Promise<void>((resolve) => {
      next = resolve
    })
    const isCounted = () => performance.now() < state.countedUntilMs
    if (!isCounted() && !(await settlesInTime(before))) {
      state.countedUntilMs = Math.max(state.countedUntilMs, performance.now() + COUNTED_IF_SLOW_MS)
    }
    if (isCounted()) {
      next()
      return undefined
    }
    return async (status, header, hasContent) => {
      try {
        if (isPreflightResponse(status, header, hasContent)) return
        state.countedUntilMs = performance.now() + COUNTED_MS
        await charge()
      } catch {
        // The next request is checked, and reports the error.
      } finally {
        next()
      }
    }
  }
}

/** It has no content, except for the list of methods that a router sends. */
function isPreflightResponse(status: number, header: HeaderOf, hasContent: boolean): boolean {
  const has = (name: string) => (header(name) ?? undefined) !== undefined
  const isCors = has('access-control-allow-origin') || has('access-control-allow-methods')
  const isEmpty = has('content-length')
    ? `${header('content-length')}` === '0'
    : !has('content-type') && !hasContent
  return isCors && status < 300 && (status === 204 || isEmpty || has('allow'))
}

function settlesInTime(promise: Promise<unknown>): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ANSWER_MS_MAX, false)
    void promise.then(() => {
      clearTimeout(timer)
      resolve(true)
    })
  })
}
