import type { Rejection } from '../../../core/limiter/check.ts'
import type { RuleBook } from '../../../rules/book/rule-book.ts'
import type { LimitsInput, RuleAnswer, RuleCheck } from '../../../rules/evaluation/rule-answer.ts'
import { keyOfBytes } from '../../../rules/matching/key-template.ts'
import type { Checks } from '../../../runtime/checks/checks.ts'
import type { Status } from '../../../runtime/status/status.ts'
import type { RequestShedding } from '../../server/overload/shedding.ts'
import { tenantFacts } from '../../server/overload/tenant-key.ts'
import type { TenantHash } from '../../server/overload/tenant-usage.ts'
import { TENANT_CHECK_TIME } from '../../server/resource-limits.ts'
import type { CommandParser } from '../protocol/command-parser.ts'
import { error } from '../protocol/reply.ts'
import { LIMITS_KEPT_MAX } from '../resource-limits.ts'
import { wrongWordCount } from './command-definition.ts'
import { findThrottleRule, type NoThrottleRule } from './throttle-rule.ts'

export const THROTTLE = 'CL.THROTTLE'
export const THROTTLE_SYNTAX = 'key max_burst count period [quantity]'

const KEY = 1
const QUANTITY = 5
const WORDS_MIN = 5

const MS_PER_SECOND = 1_000

export const OVERLOADED = error(
  'BUSY this node receives more commands than it can answer in time: retry in 1 s',
)

export interface ThrottleDependencies {
  readonly checks: Pick<Checks, 'peek'>
  readonly status: Pick<Status, 'book'>
  readonly shedding: RequestShedding
  /** The rule that counts the keys. Default: the only one that accepts limits. */
  readonly rule: string | undefined
}

/** Converts CL.THROTTLE to checks, and their results to replies. */
export class Throttle {
  readonly #checks: ThrottleDependencies['checks']
  readonly #status: ThrottleDependencies['status']
  readonly #ruleName: string | undefined
  readonly #shedding: RequestShedding
  readonly #limits = new ThrottleLimits()
  #book: RuleBook | undefined
  #rule: string | NoThrottleRule = ''

  constructor({ checks, status, shedding, rule }: ThrottleDependencies) {
    this.#checks = checks
    this.#status = status
    this.#ruleName = rule
    this.#shedding = shedding
  }

  /** The rule that counts the keys at present. */
  get rule(): string | NoThrottleRule {
    const { book } = this.#status
    if (book !== this.#book) {
      this.#book = book
      this.#rule = findThrottleRule(book, this.#ruleName)
    }
    return this.#rule
  }

  /**
   * The tenant of a client, if the node has tenants. Redis has no headers, so every header in the
   * template has the name of the connection as its value.
   */
  tenantOf(name: string, address: string | undefined): TenantHash | undefined {
    return this.#shedding.tenants?.identify(tenantFacts(() => name || undefined, address))
  }

  /**
   * Whether the check is rejected because of overload. Otherwise its time is charged to its tenant.
   */
  isShed(tenant: TenantHash | undefined): boolean {
    return this.#shedding.rejectsOrCharges('normal', tenant, TENANT_CHECK_TIME)
  }

  /** Returns the check for a command, or the reply to one that is not valid. */
  prepare(command: CommandParser): RuleCheck | string {
    const { wordCount } = command
    if (wordCount !== WORDS_MIN && wordCount !== QUANTITY + 1) {
      return wrongWordCount(THROTTLE, THROTTLE_SYNTAX)
    }
    const { rule } = this
    if (typeof rule !== 'string') return error(`ERR ${rule.error}`)
    const limits = this.#limits.read(command)
    if (typeof limits === 'string') return error(`ERR ${limits}`)
    const cost = wordCount === WORDS_MIN ? 1 : (command.integer(QUANTITY) ?? -1)
    if (cost < 0) return error(`ERR ${notAnInteger('quantity', 0)}`)
    return { rule, key: keyOfBytes(command.text(KEY)), cost, limits }
  }

  /** The reply to a check, from its result. */
  reply(check: RuleCheck, result: RuleAnswer | Rejection): string | Promise<string> {
    if (result.type === 'answer') return replyTo(result)
    if (result.code === 'overloaded') return OVERLOADED
    if (result.code !== 'invalid_cost') return refusal(result)
    // A quantity above the limit is never allowed. The reply has the state of the key.
    const state = this.#checks.peek(check)
    return state instanceof Promise ? state.then(replyToExcess) : replyToExcess(state)
  }
}

function replyToExcess(state: RuleAnswer | Rejection): string {
  if (state.type === 'rejected') return refusal(state)
  return fiveIntegers(1, state.limit, state.remaining, -1, toSeconds(state.resetMs))
}

/**
 * The error for a rejected check. It omits a prefix such as `limits[0].rate: `, because Redis
 * clients send plain numbers and do not know these fields.
 */
function refusal({ detail }: Rejection): string {
  return error(`ERR ${detail.replace(PLACE, '')}`)
}

const PLACE = /^limits\[0\]\.\w+: /

function replyTo({ allowed, limit, remaining, retryAfterMs, resetMs }: RuleAnswer): string {
  const retryAfter = allowed ? -1 : toSeconds(retryAfterMs)
  return fiveIntegers(allowed ? 0 : 1, limit, remaining, retryAfter, toSeconds(resetMs))
}

function fiveIntegers(a: number, b: number, c: number, d: number, e: number): string {
  return `*5\r\n:${a}\r\n:${b}\r\n:${c}\r\n:${d}\r\n:${e}\r\n`
}

function toSeconds(ms: number): number {
  return Math.ceil(ms / MS_PER_SECOND)
}

/** Where the numbers are in CL.THROTTLE. */
const MAX_BURST = 2
const COUNT = 3
const PERIOD = 4

/**
 * Reads the limits in CL.THROTTLE. Equal words give the same frozen object, which a node validates
 * only once.
 */
class ThrottleLimits {
  readonly #kept = new Map<string, LimitsInput>()

  /** Returns the limits, or what is wrong with the numbers. */
  read(command: CommandParser): LimitsInput | string {
    const words = command.sequence(MAX_BURST, PERIOD)
    const kept = this.#kept.get(words)
    if (kept !== undefined) return kept
    const limits = readLimits(command)
    if (typeof limits === 'string') return limits
    if (this.#kept.size >= LIMITS_KEPT_MAX) this.#kept.clear()
    this.#kept.set(words, limits)
    return limits
  }
}

function readLimits(command: CommandParser): LimitsInput | string {
  const maxBurst = command.integer(MAX_BURST) ?? -1
  const count = command.integer(COUNT) ?? 0
  const period = command.integer(PERIOD) ?? 0
  if (maxBurst < 0) return notAnInteger('max_burst', 0)
  if (count < 1) return notAnInteger('count', 1)
  if (period < 1) return notAnInteger('period', 1)
  const rate = Object.freeze({ count, periodMs: period * MS_PER_SECOND })
  return Object.freeze([Object.freeze({ rate, burst: maxBurst + 1, algorithm: 'token-bucket' })])
}

/** Begins like the error of Redis, which some clients compare. */
function notAnInteger(name: string, minimum: number): string {
  return `value is not an integer or out of range: ${name} is a whole number from ${minimum} on`
}
