import type { Priority } from './priority.ts'

/**
 * Why the limiter did not answer; docs/reference/client.md explains each:
 * - `unreachable`: no connection, or a broken one.
 * - `deadline`: no response within `deadlineMs`. The check may have been counted.
 * - `unavailable`: 503, the node is overloaded or shuts down.
 * - `server_error`: any other status that the caller did not cause.
 * - `bad_answer`: not the response of a node; perhaps another server uses this address.
 * - `rule_not_loaded`: the node does not have the rule yet, but other nodes have other rules.
 * - `unknown_rule`: no node has the rule.
 * - `limits_not_accepted`: the rule lacks `limits_from_request`.
 * - `circuit_open`: no request was sent, because of recent failures or because the node asked for a
 *   pause.
 */
export const FAILURE_CODES = [
  'unreachable',
  'deadline',
  'unavailable',
  'server_error',
  'bad_answer',
  'rule_not_loaded',
  'unknown_rule',
  'limits_not_accepted',
  'circuit_open',
] as const
export type FailureCode = (typeof FAILURE_CODES)[number]

/** Whether the application and the rules disagree. The node works, and decides other checks. */
export function isRuleFailure(
  code: unknown,
): code is 'rule_not_loaded' | 'unknown_rule' | 'limits_not_accepted' {
  return code === 'rule_not_loaded' || code === 'unknown_rule' || code === 'limits_not_accepted'
}

/** Whether every node would say the same. The failure of a further one would only hide the cause. */
export function isFinal({ code }: LimiterFailure): boolean {
  return code === 'unknown_rule' || code === 'limits_not_accepted'
}

/** The rule that the detail of such a failure is about. A check can have several. */
export function ruleNamedIn(detail: string): string | undefined {
  return /\brule "([^"]*)"/.exec(detail)?.[1]
}

/**
 * A failure of the limiter, not an error of the caller. The option `onFailure` gives the answer.
 */
export class LimiterFailure extends Error {
  readonly code: FailureCode
  /** The pause that the node asked for in milliseconds, or 0. */
  readonly retryAfterMs: number
  /**
   * The node is overloaded, and rejects requests with this priority and lower ones. Undefined: the
   * failure concerns all requests.
   */
  readonly rejectedPriority: Priority | undefined
  /** Whether a node may have executed the request. */
  readonly mayBeCounted: boolean
  /** The cause is in this program or in an old connection, so the node may well be healthy. */
  readonly isLocal: boolean

  constructor(
    detail: string,
    options: {
      code: FailureCode
      mayBeCounted: boolean
      isLocal?: boolean
      retryAfterMs?: number
      rejectedPriority?: Priority | undefined
      cause?: unknown
    },
  ) {
    super(detail, { cause: options.cause })
    this.name = 'LimiterFailure'
    this.code = options.code
    this.mayBeCounted = options.mayBeCounted
    this.isLocal = options.isLocal ?? false
    this.retryAfterMs = options.retryAfterMs ?? 0
    this.rejectedPriority = options.rejectedPriority
  }
}

/** The response is not that of a node. Usually the address is wrong, or a proxy has failed. */
export class ForeignResponse extends LimiterFailure {
  /** Only the sender of the request knows the address. */
  from(address: string, advice?: string): this {
    const remedy = advice === undefined ? ': check which server uses this address.' : `. ${advice}`
    this.message = `The response of ${address} is not from a Weir node (${this.message})${remedy}`
    return this
  }
}

/** The longest pause that is accepted. A longer one would be an error of a proxy, or an attack. */
export const RETRY_AFTER_MS_MAX = 3_600_000

/**
 * Parses `Retry-After`: whole seconds, or an HTTP date (RFC 9110, section 10.2.3). Returns 0 if it
 * is absent or invalid.
 */
export function parseRetryAfterMs(field: string | undefined, wallMs: number): number {
  if (field === undefined) return 0
  const ms = /^\d+$/.test(field) ? Number(field) * 1_000 : parseHttpDate(field, wallMs) - wallMs
  return Number.isNaN(ms) ? 0 : Math.min(Math.max(0, ms), RETRY_AFTER_MS_MAX)
}

/** `Sun Nov  6 08:49:37 1994`, which is GMT */
const ASCTIME = /^[a-z]{3} [a-z]{3} [ \d]\d [\d:]{8} \d{4}$/i
/** `Sunday, 06-Nov-94 08:49:37 GMT` */
const RFC_850 = /^([a-z]+, \d\d-[a-z]{3}-)(\d\d)( [\d:]{8} GMT)$/i
/** A year with two digits is at most so far ahead. */
const YEARS_AHEAD_MAX = 50

/** Reads all forms of a date in HTTP (RFC 9110, section 5.6.7). NaN if it is invalid. */
function parseHttpDate(text: string, wallMs: number): number {
  if (ASCTIME.test(text)) return Date.parse(`${text} GMT`)
  const [, day, digits, time] = RFC_850.exec(text) ?? []
  if (digits === undefined) return Date.parse(text)
  const lastYear = new Date(wallMs).getUTCFullYear() + YEARS_AHEAD_MAX
  return Date.parse(`${day}${lastYear - ((lastYear - Number(digits)) % 100)}${time}`)
}

/** `wasKept`: the connection has carried a request before, so a new one may work. */
export function connectionFailure(
  error: Error,
  mayBeCounted: boolean,
  wasKept = false,
): LimiterFailure {
  const detail = `The connection to the limiter failed: ${errorMessage(error)}.`
  const isLocal = wasKept || isExhaustion(error)
  return new LimiterFailure(detail, { code: 'unreachable', mayBeCounted, isLocal, cause: error })
}

const EXHAUSTION = /^E(?:MFILE|NFILE|NOBUFS|NOMEM|ADDRNOTAVAIL|BUSY)$|Too many open files/

/** Whether this program or its machine has no files, ports or memory for a connection. */
export function isExhaustion(error: Error): boolean {
  return EXHAUSTION.test('code' in error ? String(error.code) : error.message)
}

function errorMessage(error: Error): string {
  // If all addresses of a host name fail, the error of Node has no message, only a code.
  return error.message || ('code' in error ? String(error.code) : error.name)
}
