import { MAX_WAIT_MS } from '../../core/limiter/check.ts'
import { ORIGINS_OPTION } from './cors-headers.ts'

/** The valid values of an option. */
export interface OptionCheck {
  readonly expected: string
  accepts(value: unknown): boolean
}

const isFunction = (value: unknown) => typeof value === 'function'
const FUNCTION: OptionCheck = { expected: 'a function', accepts: isFunction }

export function oneOf(...values: readonly string[]): OptionCheck {
  const expected = values.map((value) => `"${value}"`).join(' or ')
  return { expected, accepts: (value) => values.includes(value as string) }
}

export function wholeNumber(max: number): OptionCheck {
  const accepts = (value: unknown) =>
    Number.isInteger(value) && Number(value) >= 0 && Number(value) <= max
  return { expected: `a whole number from 0 to ${max}`, accepts }
}

function hasMethod(name: string) {
  return (value: unknown) => isFunction((value as Record<string, unknown> | null)?.[name])
}

/** The options that each step of `all` can have, too. */
export const STEP_OPTIONS = {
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

/** The options of Express, Fastify and `weir/fetch`. */
export const GUARD_OPTIONS = {
  client: { expected: 'a client from `createClient`', accepts: hasMethod('check') },
  node: { expected: 'a node from `await createNode`', accepts: hasMethod('check') },
  ...STEP_OPTIONS,
  priority: oneOf('low', 'normal', 'high'),
  maxWaitMs: wholeNumber(MAX_WAIT_MS),
  usage: { expected: 'true or false', accepts: (value) => typeof value === 'boolean' },
  skip: FUNCTION,
  count: {
    expected: '"all", "failed", "successful" or a function',
    accepts: (value) => isFunction(value) || oneOf('all', 'failed', 'successful').accepts(value),
  },
  onMissingKey: oneOf('deny', 'skip'),
  onFailure: oneOf('open', 'closed'),
  origins: ORIGINS_OPTION,
  onUnavailable: FUNCTION,
  onDenied: FUNCTION,
} as const satisfies Record<string, OptionCheck>

/** An error in the code of the app. It can name rules, so clients must not see its message. */
export class OptionError extends Error {}

/** @throws OptionError for an invalid value. `owner` names what the option belongs to. */
export function assertValue(owner: string, name: string, value: unknown, check: OptionCheck): void {
  if (check.accepts(value)) return
  throw new OptionError(`${owner}: the option "${name}" must be ${check.expected}`)
}
