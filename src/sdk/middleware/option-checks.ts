import { suggestion } from '../../base/documents/suggestion.ts'
import { MAX_WAIT_MS } from '../../core/limiter/check.ts'
import { STEPS_MAX } from '../../rules/evaluation/rule-answer.ts'
import { parseNetwork } from '../../rules/matching/ip-network.ts'
import { ORIGINS_OPTION } from '../guard/cors-headers.ts'
import { hasRuleBook } from './limiter-adapter.ts'
import type { Warnings } from './warnings.ts'

/** An error in the code of the app. It can name rules, so clients must not see its message. */
export class OptionError extends Error {}

/** The valid values of an option. */
interface OptionCheck {
  readonly expected: string
  accepts(value: unknown): boolean
  /** Release 0.1.0 ignored invalid values, so they only cause a warning. */
  readonly isIgnored?: true
}

const isFunction = (value: unknown) => typeof value === 'function'
const FUNCTION: OptionCheck = { expected: 'a function', accepts: isFunction }

function oneOf(...values: readonly string[]): OptionCheck {
  const expected = values.map((value) => `"${value}"`).join(' or ')
  return { expected, accepts: (value) => values.includes(value as string), isIgnored: true }
}

const WAITING_MAX = 1_000_000

function wholeNumber(max: number): OptionCheck {
  const accepts = (value: unknown) =>
    Number.isInteger(value) && Number(value) >= 0 && Number(value) <= max
  return { expected: `a whole number from 0 to ${max}`, accepts }
}

function hasMethod(name: string) {
  return (value: unknown) => isFunction((value as Record<string, unknown> | null)?.[name])
}

/** The options that each step of `all` can have, too. */
const STEP_OPTIONS = {
  rule: {
    expected: 'the name of a rule',
    accepts: (value) => typeof value === 'string' && value !== '',
  },
  key: FUNCTION,
  cost: {
    expected: 'a whole number or a function',
    accepts: (value) => isFunction(value) || (Number.isInteger(value) && Number(value) >= 0),
  },
  descriptors: FUNCTION,
  limits: {
    expected: 'a list such as [{ rate: "5000/m" }], "unlimited" or a function',
    accepts: (value) => isFunction(value) || Array.isArray(value) || value === 'unlimited',
  },
} as const satisfies Record<string, OptionCheck>

/** The options of both frameworks. */
export const LIMIT_OPTIONS = {
  client: { expected: 'a client from `createClient`', accepts: hasMethod('check') },
  node: { expected: 'a node from `createNode`', accepts: hasRuleBook },
  ...STEP_OPTIONS,
  all: {
    expected: `a list of 1 to ${STEPS_MAX} steps, such as [{ rule: "per-user", key }, { rule: "per-team", key }]`,
    accepts: (value) =>
      Array.isArray(value) &&
      value.length >= 1 &&
      value.length <= STEPS_MAX &&
      value.every((step) => typeof step === 'object' && step !== null),
  },
  priority: oneOf('low', 'normal', 'high'),
  maxWaitMs: wholeNumber(MAX_WAIT_MS),
  maxWaiting: wholeNumber(WAITING_MAX),
  usage: { expected: 'true or false', accepts: (value) => typeof value === 'boolean' },
  skip: FUNCTION,
  allowList: {
    expected: 'a list of addresses and networks, such as "10.0.0.0/8" (for other conditions: skip)',
    accepts: (value) =>
      Array.isArray(value) &&
      value.every((entry) => typeof entry === 'string' && parseNetwork(entry) !== undefined),
    isIgnored: true,
  },
  count: {
    expected: '"all", "failed", "successful" or a function',
    accepts: (value) => isFunction(value) || /^(all|failed|successful)$/.test(`${value}`),
  },
  compare: {
    expected: 'the status with which the other limiter denies requests, such as 429',
    accepts: (value) => Number.isInteger(value) && Number(value) >= 400 && Number(value) < 600,
  },
  onMissingKey: oneOf('deny', 'skip'),
  onFailure: oneOf('open', 'closed'),
  origins: ORIGINS_OPTION,
  onUnavailable: FUNCTION,
  onDenied: FUNCTION,
  headers: oneOf('draft-11', 'draft-12', 'legacy', 'both', 'none'),
} as const satisfies Record<string, OptionCheck>

/** Fastify passes its own options of `register` on to plugins. */
const REGISTER_OPTIONS = ['prefix', 'logLevel', 'logSerializers']

export const FASTIFY_OPTIONS = { ...LIMIT_OPTIONS, hook: oneOf('onRequest', 'preHandler') }

/**
 * Finds errors in options, for callers without a type checker. Returns the valid ones. Options and
 * values that release 0.1.0 ignored cause only a warning.
 *
 * @throws OptionError for another invalid value. `owner` names what the options belong to.
 */
export function validOptions<Options extends object>(
  owner: string,
  options: Options,
  known: Readonly<Record<string, OptionCheck>>,
  warnings: Warnings,
): Options {
  const valid: [string, unknown][] = []
  const unknown: string[] = []
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || value === null || REGISTER_OPTIONS.includes(name)) continue
    const check = Object.hasOwn(known, name) ? known[name] : undefined
    if (check === undefined) unknown.push(`"${name}" ${adviceFor(name, Object.keys(known))}`)
    else if (check.accepts(value)) valid.push([name, value])
    else {
      const text = `${owner}: the option "${name}" must be ${check.expected}`
      if (check.isIgnored !== true) throw new OptionError(text)
      warnings.once(`${text}. The present value has no effect.`)
    }
  }
  if (unknown.length > 0) {
    warnings.once(`${owner}: unknown options have no effect: ${unknown.join(', ')}`)
  }
  return Object.fromEntries(valid) as Options
}

function adviceFor(name: string, known: readonly string[]): string {
  const advice = Object.hasOwn(OTHER_LIBRARIES, name) ? OTHER_LIBRARIES[name] : undefined
  return advice === undefined ? suggestion(name, known) : `(${advice})`
}

interface SourceAndRules {
  readonly client?: unknown
  readonly node?: unknown
  readonly rule?: string | undefined
  readonly all?: readonly { readonly rule: string }[] | undefined
  readonly compare?: number | undefined
}

/**
 * Warns if the node in this process does not have a rule. This is no error, because a reload of the
 * rules may add it.
 *
 * @throws OptionError if neither a client nor a node is given, or `all` is not valid.
 */
export function checkSourceAndRules(
  owner: string,
  options: SourceAndRules,
  warnings: Warnings,
): void {
  const { client, node, all = [options] } = options
  if (client === undefined && node === undefined) {
    throw new OptionError(
      `${owner}: missing option "client" or "node": set a client from \`createClient\`, or a node from \`createNode\``,
    )
  }
  checkSteps(owner, options, warnings)
  if (client !== undefined || !hasRuleBook(node)) return
  const names = node.book.definitions.map(({ name }) => name)
  for (const { rule } of all) {
    if (rule === undefined || names.includes(rule)) continue
    const text = `${owner}: the node has no rule "${rule}" ${suggestion(rule, names)}`
    warnings.once(`${text}. Until it has one, these requests are answered with an error.`)
  }
}

function checkSteps(owner: string, { rule, all, compare }: SourceAndRules, warnings: Warnings) {
  if (all === undefined) return
  if (rule !== undefined) {
    throw new OptionError(`${owner}: "rule" and "all" are both set: move the rule into "all"`)
  }
  if (compare !== undefined) {
    throw new OptionError(`${owner}: "compare" needs a single rule: set "rule" instead of "all"`)
  }
  for (const [index, step] of all.entries()) {
    const place = `${owner}: all[${index}]`
    if (validOptions(place, step, STEP_OPTIONS, warnings).rule === undefined) {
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
