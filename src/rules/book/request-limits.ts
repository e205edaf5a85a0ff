import { toPrintableError } from '../../base/documents/diagnostic.ts'
import type { Rejection } from '../../core/limiter/check.ts'
import type { LimitSet, RuleDefinition } from '../definition.ts'
import { compileLimits, compileZeroQuota } from '../loading/compile.ts'
import type { LimitsShape } from '../validation/schema.ts'
import { validateLimits } from '../validation/validate.ts'

/** Maximum number of different limits that are kept. One rule can count as many. */
const KEPT_MAX = 65_536
const ERRORS_SHOWN_MAX = 3

/**
 * Reads the limits in checks. Equal limits are validated once, and give the same object each time,
 * so that the limiter finds them without a comparison.
 */
export class RequestLimits {
  readonly #kept = new Map<string, LimitSet>()
  /** By the frozen value that a program sends with many checks. It is not even converted to text. */
  readonly #keptByValue = new WeakMap<object, LimitSet>()

  /** `rules`: one of them must accept limits. The result can be a `ZeroQuota`. */
  read(rules: readonly RuleDefinition[], value: unknown): LimitSet | Rejection {
    const limitsFromRequest = rules.find((rule) => rule.limitsFromRequest)?.limitsFromRequest
    if (limitsFromRequest === undefined) {
      const subject =
        rules.length === 1 ? `rule "${rules[0]?.name}" does not accept` : 'no rule accepts'
      const detail = `${subject} limits in a request: remove them, or set limits_from_request: true in the rule`
      return { type: 'rejected', code: 'limits_not_accepted', detail }
    }
    const known = this.#keptByValue.get(value as object)
    if (known !== undefined) return known
    const limits = this.#readText(toJson(value), value, limitsFromRequest)
    const isValid = typeof limits === 'string' || !('code' in limits)
    if (isValid && isFrozen(value)) this.#keptByValue.set(value, limits)
    return limits
  }

  #readText(
    text: string,
    value: unknown,
    { algorithm }: NonNullable<RuleDefinition['limitsFromRequest']>,
  ): LimitSet | Rejection {
    const kept = this.#kept.get(text)
    if (kept !== undefined) return kept
    const errors = validateLimits(value, algorithm)
    if (errors.length > 0) {
      const shown = errors.slice(0, ERRORS_SHOWN_MAX).map((error) => {
        const { place, message } = toPrintableError('', { ...error, line: 0, column: 0 })
        return `${place}: ${message}`
      })
      return { type: 'rejected', code: 'invalid_limits', detail: shown.join('; ') }
    }
    const shape = value as LimitsShape
    const limits = compileZeroQuota(shape, algorithm).zeroQuota ?? compileLimits(shape, algorithm)
    this.#keep(text, limits)
    return limits
  }

  #keep(text: string, limits: LimitSet): void {
    const [oldest] = this.#kept.size < KEPT_MAX ? [] : this.#kept.keys()
    if (oldest !== undefined) this.#kept.delete(oldest)
    this.#kept.set(text, limits)
  }
}

/** Programs can pass values that JSON does not have. They are invalid. */
function toJson(value: unknown): string {
  try {
    return JSON.stringify(value) ?? ''
  } catch {
    return ''
  }
}

/** Whether neither the value nor anything in it can change. */
function isFrozen(value: unknown): value is object {
  if (typeof value !== 'object' || value === null || !Object.isFrozen(value)) return false
  return Object.values(value).every((item) => typeof item !== 'object' || isFrozen(item))
}
