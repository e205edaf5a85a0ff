import { type TProperties, type TSchema, Type } from 'typebox'
import { COST_MAX, RULE_LIMITS_MAX } from '../../../cluster/wire/resource-limits.ts'
import type { Rate } from '../../core/limiter/policy.ts'
import { DURATION_PATTERN } from '../values/duration.ts'
import { RATE_NUMBER_MAX, RATE_PATTERN } from '../values/rate.ts'

/** A single check can take a complete burst, and its cost must fit in a message between nodes. */
export const BURST_MAX = COST_MAX

/** The algorithms in a rules file. A rate such as `1000/month` implies a calendar window. */
export const ALGORITHMS = [
  'token-bucket',
  'leaky-bucket',
  'sliding-window',
  'fixed-window',
  'calendar-window',
  'concurrency',
] as const
export type AlgorithmName = (typeof ALGORITHMS)[number]

export const RateTextSchema = Type.String({
  title: 'a rate such as 100/s, 5000/10s, 7/m, 30/h, 100000/d or 1000/month',
  description:
    'Tokens per period, in whole numbers. 0 blocks. Time units: ms, s, m, h, d. Calendar units: minute, hour, day, week, month, year.',
  pattern: RATE_PATTERN,
  examples: ['100/s'],
})

const rateNumberSchema = (minimum: number) =>
  Type.Integer({
    title: `a whole number from ${minimum} to ${RATE_NUMBER_MAX}`,
    minimum,
    maximum: RATE_NUMBER_MAX,
  })

/** A rate as text or as a `Rate`. Each keyword of JSON Schema applies only to its own type. */
export const RateValueSchema = Type.Unsafe<string | Rate>({
  ...RateTextSchema,
  title: 'a rate such as "100/s" or { count: 100, periodMs: 1000 }',
  type: ['string', 'object'],
  properties: { count: rateNumberSchema(0), periodMs: rateNumberSchema(1) },
  required: ['count', 'periodMs'],
  additionalProperties: false,
})

const countSchema = (description: string) =>
  Type.Integer({
    title: `a whole number from 0 to ${BURST_MAX}, such as 20`,
    description,
    minimum: 0,
    maximum: BURST_MAX,
  })

/** Only the limits of a rule itself have this field. */
export const PER_REGION = {
  per: Type.Optional(
    Type.Enum(['region'], {
      type: 'string',
      title: 'the word region',
      description:
        'Each region has this limit and counts by itself. Default: all regions together.',
    }),
  ),
}

/** A list of limits, or `unlimited`. Each keyword of JSON Schema applies only to its own type. */
export function limitsSchema<R extends TSchema, More extends TProperties>(rate: R, more: More) {
  const list = Type.Array(limitSchema(rate, more), {
    minItems: 1,
    maxItems: RULE_LIMITS_MAX,
    examples: [[{ rate: '100/s' }]],
  })
  return Type.Unsafe<Type.Static<typeof list> | string>({
    ...list,
    type: ['array', 'string'],
    pattern: '^unlimited$',
    title: `a list of 1 to ${RULE_LIMITS_MAX} limits, or the word unlimited`,
    description: 'All limits must allow a check, which then takes tokens from each.',
  })
}

/** `limit-errors.ts` checks which fields can be combined. */
function limitSchema<R extends TSchema, More extends TProperties>(rate: R, more: More) {
  return Type.Object(
    {
      rate: Type.Optional(rate),
      burst: Type.Optional(
        countSchema(
          'Maximum number of tokens that can be taken at once. Default: the count of the rate.',
        ),
      ),
      algorithm: Type.Optional(
        Type.Enum([...ALGORITHMS], {
          type: 'string',
          title: `one of ${ALGORITHMS.slice(0, -1).join(', ')} and ${ALGORITHMS.at(-1)}`,
          description:
            'How tokens are counted. Default: the algorithm in `defaults`, otherwise token-bucket.',
        }),
      ),
      opens: Type.Optional(
        Type.Enum(['aligned', 'first-hit'], {
          type: 'string',
          title: 'one of aligned and first-hit',
          description:
            'For fixed windows: aligned windows follow each other from 1970 on (the default); a first-hit window starts with the first admission of the key, and a refund of all its tokens closes it.',
          default: 'aligned',
        }),
      ),
      timezone: Type.Optional(
        Type.String({
          title: 'a time zone such as Europe/Berlin',
          description:
            'For calendar windows. Days with a clock change have 23 or 25 hours, and hours follow the standard time of the zone. Default: UTC.',
          default: 'UTC',
        }),
      ),
      count: Type.Optional(
        countSchema('For concurrency: maximum number of permits that can be held at once.'),
      ),
      expires: Type.Optional(
        Type.String({
          title: 'a duration such as 30s, 5m or 1h',
          description: 'For concurrency: a permit that is not returned in this time expires.',
          pattern: DURATION_PATTERN,
          examples: ['30s'],
        }),
      ),
      ...more,
    },
    {
      title: 'a mapping with rate and burst',
      description: 'The number of tokens that are allowed per period.',
      additionalProperties: false,
      examples: [{ rate: '100/s', burst: 20 }],
    },
  )
}
