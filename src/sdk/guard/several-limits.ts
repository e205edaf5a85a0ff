import type { Step } from '../client/client.ts'
import type { WarningLog } from '../client/warning-log.ts'
import type { HeaderOf } from './cors-headers.ts'

const REMAINING = 'x-ratelimit-remaining'

/**
 * The fields of a limit for a response that may have those of another limit. Lists are joined.
 * `X-RateLimit-*` describe the limit that refuses, or else the one with the fewest remaining.
 */
export function mergedFields(
  fields: Readonly<Record<string, string>>,
  header: HeaderOf,
  refusedBy?: 'this' | 'other',
): [string, string][] {
  const other = refusedBy !== 'this' && REMAINING in fields ? header(REMAINING) : undefined
  const otherRemaining = Number(other ?? Number.NaN)
  const isOtherTighter =
    refusedBy === 'other' ? otherRemaining >= 0 : otherRemaining < Number(fields[REMAINING])
  const entries = Object.entries(fields)
  for (const entry of entries) {
    const [name, value] = entry
    const list = name === 'ratelimit' || name === 'ratelimit-policy' ? header(name) : undefined
    if (typeof list === 'string') entry[1] = `${list}, ${value}`
  }
  return isOtherTighter ? entries.filter(([name]) => !name.startsWith('x-ratelimit-')) : entries
}

/** When this many keys are remembered, all are forgotten. */
const KEYS_MAX = 1_000

const byLimiter = new WeakMap<object, GivenLimits>()

/** Warns if two limits of one client or node give different `limits` to the same rule and key. */
export class GivenLimits {
  readonly #last = new Map<string, { readonly giver: object; readonly limits: Step['limits'] }>()
  readonly #reportedRules = new Set<string>()

  static of(limiter: object): GivenLimits {
    const given = byLimiter.get(limiter) ?? new GivenLimits()
    byLimiter.set(limiter, given)
    return given
  }

  /** Call it for a step that has `limits`. `giver` is the limit that has checked it. */
  note(giver: object, { rule, key, limits }: Step, warnings: WarningLog): void {
    if (this.#reportedRules.has(rule)) return
    const id = `${rule} ${key}`
    const last = this.#last.get(id)
    if (last === undefined && this.#last.size >= KEYS_MAX) this.#last.clear()
    this.#last.set(id, { giver, limits })
    if (last === undefined || last.giver === giver || textOf(last.limits) === textOf(limits)) return
    this.#reportedRules.add(rule)
    warnings.once(
      `Two limits give different "limits" to one key of the rule "${rule}", so the requests of each use up the other: give each a rule of its own, or put the route in the key.`,
    )
  }
}

/** The order of properties does not matter. */
function textOf(limits: Step['limits']): string {
  return JSON.stringify(limits, Object.keys(Object.assign({}, ...[limits].flat())).sort())
}
