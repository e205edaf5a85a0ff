import { suggestion } from '../../base/documents/suggestion.ts'
import { STEPS_MAX } from '../../rules/evaluation/rule-answer.ts'
import { parseNetwork } from '../../rules/matching/ip-network.ts'
import { assertRules, limiterOf, type RuleNames } from '../guard/limiter-source.ts'
import {
  assertValue,
  GUARD_OPTIONS,
  type OptionCheck,
  OptionError,
  oneOf,
  STEP_OPTIONS,
  wholeNumber,
} from '../guard/option-values.ts'
import type { Limiter, Source } from './limiter-adapter.ts'

const WAITING_MAX = 1_000_000

/** The options of both frameworks. */
export const LIMIT_OPTIONS = {
  ...GUARD_OPTIONS,
  all: {
    expected: `a list of 1 to ${STEPS_MAX} steps, such as [{ rule: "per-user", key }, { rule: "per-team", key }]`,
    accepts: (value) =>
      Array.isArray(value) &&
      value.length >= 1 &&
      value.length <= STEPS_MAX &&
      value.every((step) => typeof step === 'object' && step !== null),
  },
  maxWaiting: wholeNumber(WAITING_MAX),
  allowList: {
    expected: 'a list of addresses and networks, such as "10.0.0.0/8" (for other conditions: skip)',
    accepts: (value) =>
      Array.isArray(value) &&
      value.every((entry) => typeof entry === 'string' && parseNetwork(entry) !== undefined),
  },
  compare: {
    expected: 'the status with which the other limiter denies requests, such as 429',
    accepts: (value) => Number.isInteger(value) && Number(value) >= 400 && Number(value) < 600,
  },
  headers: oneOf('draft-11', 'draft-12', 'legacy', 'both', 'none'),
} as const satisfies Record<string, OptionCheck>

/** Fastify passes its own options of `register` on to plugins. */
const REGISTER_OPTIONS = ['prefix', 'logLevel', 'logSerializers']

export const FASTIFY_OPTIONS = { ...LIMIT_OPTIONS, hook: oneOf('onRequest', 'preHandler') }

/**
 * Finds errors in options, for callers without a type checker. Returns those that have a value.
 *
 * @throws OptionError for an unknown option or an invalid value. `owner` names what the options belong to.
 */
export function validOptions<Options extends object>(
  owner: string,
  options: Options,
  known: Readonly<Record<string, OptionCheck>>,
): Options {
  const given = Object.entries(options).filter(
    ([name, value]) => value !== undefined && value !== null && !REGISTER_OPTIONS.includes(name),
  )
  const unknown: string[] = []
  for (const [name, value] of given) {
    const check = Object.hasOwn(known, name) ? known[name] : undefined
    if (check === undefined) unknown.push(`"${name}" ${adviceFor(name, Object.keys(known))}`)
    else assertValue(owner, name, value, check)
  }
  if (unknown.length > 0) throw new OptionError(`${owner}: unknown option ${unknown.join(', ')}`)
  return Object.fromEntries(given) as Options
}

function adviceFor(name: string, known: readonly string[]): string {
  const advice = Object.hasOwn(OTHER_LIBRARIES, name) ? OTHER_LIBRARIES[name] : undefined
  return advice === undefined ? suggestion(name, known) : `(${advice})`
}

type Rules = RuleNames & { readonly compare?: number | undefined }

/**
 * Returns the client or node of the options.
 *
 * @throws OptionError if there is none, `all` is not valid, or a node lacks a rule.
 */
export function checkedLimiter(owner: string, options: Source & Rules): Limiter {
  const limiter = limiterOf(owner, options)
  checkSteps(owner, options)
  assertRules(owner, limiter, options)
  return limiter
}

function checkSteps(owner: string, { rule, all, compare }: Rules): void {
  if (all === undefined) return
  if (rule !== undefined) {
    throw new OptionError(`${owner}: "rule" and "all" are both set: move the rule into "all"`)
  }
  if (compare !== undefined) {
    throw new OptionError(`${owner}: "compare" needs a single rule: set "rule" instead of "all"`)
  }
  for (const [index, step] of all.entries()) {
    const place = `${owner}: all[${index}]`
    if (validOptions(place, step, STEP_OPTIONS).rule === undefined) {
      throw new OptionError(`${place}: missing option "rule"`)
    }
  }
}

const LIMIT = 'set `limits` of the rule in the rules file'
const DENIAL = 'use `onDenied`'
const HEADERS = 'use `headers`'
const STORE = 'remove it, nodes need no store'

/** What replaces the options of express-rate-limit, @fastify/rate-limit and rate-limiter-flexible. */
export const OTHER_LIBRARIES: Readonly<Record<string, string>> = {
  windowMs: LIMIT,
  timeWindow: LIMIT,
  duration: LIMIT,
  limit: LIMIT,
  max: LIMIT,
  points: LIMIT,
  execEvenly: 'use `maxWaitMs`, with `algorithm: leaky-bucket` in the rules file',
  execEvenlyMinDelayMs: 'use `maxWaitMs`, with `algorithm: leaky-bucket` in the rules file',
  ban: 'set `block` of the rule in the rules file',
  blockDuration: 'set `block` of the rule in the rules file',
  blockOnConsumed: 'set `block` of the rule in the rules file',
  continueExceeding: 'set `block` of the rule in the rules file',
  exponentialBackoff: 'set `block` of the rule in the rules file',
  keyGenerator: 'use `key`',
  groupId: 'use one `rule` for all routes of the group',
  identifier: 'the name of the rule is used',
  ipv6Subnet: 'use `key`; the default is a /64',
  whitelist: 'use `allowList`',
  whiteList: 'use `allowList`',
  skipFailedRequests: "use `count: 'successful'`",
  skipSuccessfulRequests: "use `count: 'failed'`",
  requestWasSuccessful: 'use a function for `count`',
  handler: DENIAL,
  message: DENIAL,
  statusCode: DENIAL,
  errorResponseBuilder: DENIAL,
  onLimitReached: DENIAL,
  onExceeded: DENIAL,
  onBanReach: DENIAL,
  onExceeding: 'use `answerOf(request)`',
  requestPropertyName: 'use `answerOf(request)`',
  retryAfter: 'the limit determines `Retry-After`',
  standardHeaders: HEADERS,
  legacyHeaders: HEADERS,
  draft_polli_ratelimit_headers: HEADERS,
  enableDraftSpec: HEADERS,
  addHeaders: HEADERS,
  addHeadersOnExceeding: HEADERS,
  passOnStoreError: 'use `onFailure` of the client',
  skipOnError: 'use `onFailure` of the client',
  insuranceLimiter: 'use `onFailure` of the client',
  global: 'without `rule`, only routes that set one are limited',
  store: STORE,
  storeClient: STORE,
  storeType: STORE,
  redis: STORE,
  cache: STORE,
  nameSpace: STORE,
  keyPrefix: STORE,
  inMemoryBlockOnConsumed: STORE,
  inMemoryBlockDuration: STORE,
  validate: 'remove it, options are always checked',
  logger: "remove it, warnings go to `process.on('warning')`",
}
