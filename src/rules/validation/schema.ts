import { type TSchema, Type } from 'typebox'
import { COST_MAX, RULE_NAME_BYTES_MAX, RULES_MAX } from '../../../cluster/wire/resource-limits.ts'
import { DEFAULT_ON_PARTITION } from '../../core/limiter/policy.ts'
import { HEADER_FAMILIES, MODES, RULE_NAME_PATTERN, RULE_PRIORITIES } from '../definition.ts'
import { DURATION_PATTERN } from '../values/duration.ts'
import { OVERSHOOT_PATTERN } from '../values/overshoot.ts'
import { limitsSchema, PER_REGION, RateTextSchema, RateValueSchema } from './limit-schema.ts'

/**
 * The schema of rules files, for the loader, for editors and for the reference.
 *
 * Each `title` is a noun phrase that completes "must be …" in an error. `validate.ts` and its
 * helpers check what concerns several fields, such as duplicate names or a burst that is too large
 * for its rate.
 */

const METHOD_PATTERN = '^[A-Z][A-Z_-]*$'
const PATH_PATTERN = '^/|^\\*\\*'
/** Each costs a comparison for every request. */
const EXCEPTED_PATHS_MAX = 256
const TEXT_CHARACTERS_MAX = 1_024

const OnPartitionSchema = Type.Enum(['fair', 'share', 'open', 'closed'], {
  type: 'string',
  title: 'one of fair (for APIs), share (for logins), open and closed',
  description:
    'What each side of a network split allows. fair (the default): the full limit, but only its share for a key that has run into the limit. share: its share. open: the full limit. closed: nothing without a majority.',
  default: DEFAULT_ON_PARTITION,
})

const LeasesSchema = Type.Boolean({
  title: 'true or false',
  description:
    'Whether the owner of a hot key grants leases of tokens to other nodes, so that they do not forward each check. Without the property there are only small ones, while a fast limit is far from being reached.',
})

const RegionsSchema = Type.Enum(['owner', 'lease'], {
  type: 'string',
  title: 'one of owner and lease',
  description:
    'owner (the default): one node decides a key for all regions. lease: each region decides by a share of the limits.',
  default: 'owner',
})

const OvershootSchema = Type.Unsafe<number | string>({
  type: ['integer', 'string'],
  title: `a share of the burst from 0% to 100% such as 25%, a whole number of tokens from 0 to ${COST_MAX}, or tokens for each node such as 1/node`,
  description:
    'How many tokens a key may get above its limits. In return, the asked node admits at once while the key is far from them. Customers can notice more than 25%. Default: 0, the owner of the key decides.',
  minimum: 0,
  maximum: COST_MAX,
  pattern: OVERSHOOT_PATTERN,
  default: 0,
  examples: ['25%', 11, '1/node'],
})

const BillingDayTemplateSchema = Type.String({
  title: 'a template such as {descriptor.since}, or a date',
  description:
    'The start of the subscription of a key. Its limits per month and year renew on that day. The date may lie in the future. A clock time that the zone skips is an hour later on that day. Default: they follow the calendar.',
  minLength: 1,
  maxLength: TEXT_CHARACTERS_MAX,
  examples: ['{descriptor.since}'],
})

const TiersCountSchema = Type.Enum(['apart', 'together'], {
  type: 'string',
  title: 'one of apart and together',
  description:
    'What happens when the tier of a key changes. together (the default): the key keeps what it has used. apart: each tier has its own counts.',
  default: 'together',
})

const ModeSchema = Type.Enum([...MODES], {
  type: 'string',
  title: 'one of enforce, shadow and off',
  description:
    'enforce (the default): denies checks above the limit. shadow: counts and reports, but never denies. off: does not count.',
  default: 'enforce',
})

const HeadersSchema = Type.Enum([...HEADER_FAMILIES], {
  type: 'string',
  title: 'one of draft-11, draft-12, legacy, both and none',
  description:
    'The header fields that describe the limit to clients. Default: the option headers of the node.',
})

const PrioritySchema = Type.Enum([...RULE_PRIORITIES], {
  type: 'string',
  title: 'one of low and normal',
  description:
    'The highest priority that checks of the rule have while a node is overloaded. low: they are rejected first. Default: the priority of the request.',
})

const RuleNameSchema = Type.String({
  title: `lower-case letters, digits, ".", "_" and "-", at most ${RULE_NAME_BYTES_MAX}, beginning with a letter or digit`,
  description: 'The name of the rule in checks.',
  pattern: RULE_NAME_PATTERN,
  maxLength: RULE_NAME_BYTES_MAX,
  examples: ['per-user'],
})

const LoosePathsSchema = Type.Boolean({
  title: 'true or false',
  description:
    'Whether a path includes the spellings that routers serve alike: another case, a slash at the end, parameters after a semicolon, and encoded slashes. {path} in a key then has one of them. Default: true.',
  default: true,
})

const KeyTemplateSchema = Type.String({
  title: 'text with variables, such as "{header.x-api-key}"',
  description:
    'Who is limited. Variables: {header.…}, {query.…}, {cookie.…}, {descriptor.…}, {method}, {path}, {host}, {ip}, {ip/24,64}, {rule}. Addresses, hosts, methods and paths are normalised, but headers are not. Different values never give the same key: {query.a}:{query.b} with x:y and z gives x%3Ay:z, and a colon separates adjacent variables. A value is hashed if it is not UTF-8, or looks like ~empty, ~else: or ~sha256:.',
  minLength: 1,
  maxLength: TEXT_CHARACTERS_MAX,
  examples: ['{header.x-api-key}'],
})

const textSchema = (description: string) =>
  Type.String({
    title: `text of at most ${TEXT_CHARACTERS_MAX} characters`,
    description,
    maxLength: TEXT_CHARACTERS_MAX,
  })

const globSchema = (title: string, description: string) =>
  Type.String({ title, description, minLength: 1, maxLength: TEXT_CHARACTERS_MAX })

const MatchSchema = Type.Object(
  {
    method: Type.Optional(
      Type.Unsafe<string | string[]>({
        type: ['string', 'array'],
        title: 'an HTTP method such as GET, or a list of them',
        description: 'In upper case.',
        pattern: METHOD_PATTERN,
        minItems: 1,
        items: { type: 'string', title: 'an HTTP method such as GET', pattern: METHOD_PATTERN },
      }),
    ),
    path: Type.Optional(
      Type.Unsafe<string>({
        ...globSchema(
          'a path such as /v1/**',
          '`*` matches any text within a segment, `**` any number of segments, including none. A `*` alone needs a segment that is not empty. Paths are compared without their query, with `%6c` as `l`, `//` as `/`, and `/./` and `/x/..` resolved.',
        ),
        pattern: PATH_PATTERN,
      }),
    ),
    except_path: Type.Optional(
      Type.Unsafe<string | string[]>({
        type: ['string', 'array'],
        title: 'a path such as /assets/**, or a list of them',
        description:
          'Paths that the rule leaves out, if the request spells them in exactly this way. Other spellings stay limited, because a router may take them for another path.',
        pattern: PATH_PATTERN,
        maxLength: TEXT_CHARACTERS_MAX,
        minItems: 1,
        maxItems: EXCEPTED_PATHS_MAX,
        items: {
          type: 'string',
          title: 'a path such as /assets/**',
          pattern: PATH_PATTERN,
          maxLength: TEXT_CHARACTERS_MAX,
        },
      }),
    ),
    host: Type.Optional(
      globSchema(
        'a host such as *.example.com',
        '`*` matches one label, `**` any number of labels. Port and case are ignored, and an international name equals its `xn--` form.',
      ),
    ),
    ip: Type.Optional(
      Type.Unsafe<string | string[]>({
        type: ['string', 'array'],
        title: 'a network such as 10.0.0.0/8, or a list of them',
        description: "Networks or addresses of clients. The client's address must be in one.",
        minItems: 1,
        items: { type: 'string', title: 'a network such as 10.0.0.0/8' },
      }),
    ),
    domain: Type.Optional(
      Type.String({
        title: 'text',
        description:
          'The domain of an Envoy descriptor. The descriptor must then have exactly the keys under `descriptor`, in this order.',
        minLength: 1,
        maxLength: TEXT_CHARACTERS_MAX,
      }),
    ),
    descriptor: Type.Optional(
      Type.Unsafe<Record<string, string>>({
        type: 'object',
        title: 'a mapping of descriptors to values',
        description:
          'Required values of descriptors, without regard to case and to spaces at the ends. `*` matches any text, and a network such as 10.0.0.0/8 its addresses.',
        additionalProperties: { type: 'string', title: 'text' },
      }),
    ),
  },
  {
    title: 'a mapping with method, path, except_path, host, ip, domain and descriptor',
    description: 'The requests to which the rule applies. All conditions must hold.',
    additionalProperties: false,
  },
)

const durationSchema = (description: string, examples: readonly string[]) =>
  Type.String({
    title: 'a duration such as 30s, 5m or 1h',
    description,
    pattern: DURATION_PATTERN,
    examples: [...examples],
  })

const WhenSchema = Type.Object(
  {
    latency_p95: Type.Optional(
      Type.String({
        title: 'a duration such as 500ms or 2s',
        description: 'The service struggles if more than 5 % of the requests take longer.',
        pattern: DURATION_PATTERN,
        examples: ['500ms'],
      }),
    ),
    errors: Type.Optional(
      Type.String({
        title: 'a share from 0% to 99.9%, such as 5%',
        description: 'The service struggles if more requests fail.',
        pattern: '^[0-9]{1,2}(\\.[0-9]{1,3})? ?%$',
        examples: ['5%'],
      }),
    ),
  },
  {
    title: 'a mapping with latency_p95, errors or both',
    description: 'When the service struggles.',
    minProperties: 1,
    additionalProperties: false,
    examples: [{ latency_p95: '500ms' }],
  },
)

const AdaptSchema = Type.Object(
  {
    down_to: Type.String({
      title: 'a whole percent from 1% to 99%, such as 40%',
      description: 'The least share of the limits that applies.',
      pattern: '^[1-9][0-9]? ?%$',
      examples: ['40%'],
    }),
    when: WhenSchema,
    mode: Type.Optional(
      Type.Enum(['enforce', 'shadow'], {
        type: 'string',
        title: 'one of enforce and shadow',
        description:
          'enforce (the default): lowers the limits. shadow: only shows what it would do.',
        default: 'enforce',
      }),
    ),
  },
  {
    title: 'a mapping with down_to and when',
    description: 'Lowers the limits while the service struggles, by the reports of applications.',
    additionalProperties: false,
  },
)

function ruleSchema<L extends TSchema>(limits: L) {
  return Type.Object(
    {
      name: RuleNameSchema,
      description: Type.Optional(textSchema('A note for people.')),
      match: Type.Optional(MatchSchema),
      loose_paths: Type.Optional(LoosePathsSchema),
      key: Type.Optional(KeyTemplateSchema),
      on_missing_key: Type.Optional(
        Type.Unsafe<string | string[]>({
          type: ['string', 'array'],
          title:
            'deny, skip, another template such as "{ip}", or a template and skip, as in ["{cookie.sid}", skip]',
          description:
            'What happens to requests without a value for the key. deny (the default): they are denied. skip: this rule ignores them. A template: it gives the key instead. A request that lacks this key, too, is denied, unless skip follows the template in a list.',
          minLength: 1,
          maxLength: TEXT_CHARACTERS_MAX,
          items: {
            type: 'string',
            title: 'a template or skip',
            minLength: 1,
            maxLength: TEXT_CHARACTERS_MAX,
          },
          default: 'deny',
        }),
      ),
      limits: Type.Optional(limits),
      tier: Type.Optional(
        Type.Unsafe<string>({
          ...KeyTemplateSchema,
          description: 'The name of a tier, instead of limits.',
        }),
      ),
      tier_default: Type.Optional(
        Type.String({
          title: 'the name of a tier',
          description: 'The tier of requests for which `tier` gives no defined tier.',
          examples: ['free'],
        }),
      ),
      tiers_count: Type.Optional(TiersCountSchema),
      billing_day: Type.Optional(BillingDayTemplateSchema),
      limits_from_request: Type.Optional(
        Type.Boolean({
          title: 'true or false',
          description: 'Whether a check can contain the limits of its key. Default: false.',
          default: false,
        }),
      ),
      cost: Type.Optional(
        Type.Integer({
          title: `a whole number from 1 to ${COST_MAX}`,
          description: 'The cost of checks that do not give one, in tokens. Default: 1.',
          minimum: 1,
          maximum: COST_MAX,
          default: 1,
        }),
      ),
      adapt: Type.Optional(AdaptSchema),
      mode: Type.Optional(ModeSchema),
      headers: Type.Optional(HeadersSchema),
      priority: Type.Optional(PrioritySchema),
      on_partition: Type.Optional(OnPartitionSchema),
      overshoot: Type.Optional(OvershootSchema),
      leases: Type.Optional(LeasesSchema),
      regions: Type.Optional(RegionsSchema),
      drain_on_deny: Type.Optional(
        Type.Boolean({
          title: 'true or false',
          description:
            'Whether a denied check empties the limits that have denied it. Default: false.',
          default: false,
        }),
      ),
      block: Type.Optional(
        durationSchema(
          'How long all checks of a key are denied after a denial, in all tiers. Denials during a block do not extend it. Only the owner of the key starts one, if this rule denies a check that costs tokens and cannot wait for them. A waiting check never causes a block or a drain by its place in the queue, or by a lack of permits. Default: no block.',
          ['5m'],
        ),
      ),
    },
    {
      title: 'a mapping with name and limits',
      description: 'A named limit. Every key is counted separately.',
      required: ['name'],
      additionalProperties: false,
    },
  )
}

function rulesSchema<R extends TSchema>(rate: R) {
  const limits = limitsSchema(rate, {})
  return Type.Object(
    {
      version: Type.Literal(1, {
        title: '1',
        description: 'Version of the file format.',
        examples: [1],
      }),
      defaults: Type.Optional(defaultsSchema()),
      tiers: Type.Optional(tiersSchema(limits)),
      rules: Type.Array(ruleSchema(limitsSchema(rate, PER_REGION)), {
        title: `a list of 1 to ${RULES_MAX} rules`,
        description: 'Names are unique.',
        minItems: 1,
        maxItems: RULES_MAX,
        examples: [[{ name: 'per-user', limits: [{ rate: '100/s' }] }]],
      }),
      overrides: Type.Optional(overridesSchema(limits)),
    },
    { title: 'a mapping with version and rules', additionalProperties: false },
  )
}

function defaultsSchema() {
  return Type.Object(
    {
      algorithm: Type.Optional(
        Type.Enum(['token-bucket', 'leaky-bucket', 'sliding-window', 'fixed-window'], {
          type: 'string',
          title: 'one of token-bucket, leaky-bucket, sliding-window and fixed-window',
          description: 'The algorithm of limits that do not set one. Default: token-bucket.',
        }),
      ),
      mode: Type.Optional(ModeSchema),
      on_partition: Type.Optional(OnPartitionSchema),
      headers: Type.Optional(HeadersSchema),
      loose_paths: Type.Optional(LoosePathsSchema),
    },
    {
      title: 'a mapping with algorithm, mode, on_partition, headers and loose_paths',
      description: 'Defaults for rules and limits that do not set these values.',
      additionalProperties: false,
    },
  )
}

function tiersSchema<L extends TSchema>(limits: L) {
  const tier = Type.Object(
    { limits },
    { title: 'a mapping with limits', required: ['limits'], additionalProperties: false },
  )
  return Type.Unsafe<Record<string, Type.Static<typeof tier>>>({
    type: 'object',
    title: 'a mapping of names to tiers',
    description: 'Named limits, from which rules choose.',
    additionalProperties: tier,
  })
}

function overridesSchema<L extends TSchema>(limits: L) {
  const override = Type.Object(
    {
      rule: Type.String({ title: 'the name of a rule', examples: ['per-user'] }),
      key: Type.String({
        title: 'text, in which * matches any characters',
        description:
          'An exact key has precedence over a network such as 172.16.0.0/12, and a network over a pattern. A smaller network has precedence over a larger one, and a longer pattern over a shorter one.',
        minLength: 1,
        maxLength: TEXT_CHARACTERS_MAX,
        examples: ['acme-*'],
      }),
      limits,
      billing_day: Type.Optional(
        Type.String({
          title: 'a date such as 2026-01-31',
          description:
            'The start of the subscription, for a rule with `billing_day`. Default: that of the check.',
          maxLength: TEXT_CHARACTERS_MAX,
          examples: ['2026-01-31', '2026-01-31T09:30:00Z'],
        }),
      ),
      expires: Type.Optional(
        Type.String({
          title: 'a time such as 2026-12-31T00:00:00Z',
          description:
            'The time at which the override ends, or the last day on which it applies, in UTC. Default: never.',
          examples: ['2026-12-31T00:00:00Z', '2026-12-31'],
        }),
      ),
      reason: Type.Optional(textSchema('A note for people.')),
    },
    { title: 'a mapping with rule, key and limits', additionalProperties: false },
  )
  return Type.Array(override, {
    title: 'a list of overrides',
    description: 'Different limits for some keys of a rule.',
    examples: [[{ rule: 'per-user', key: 'acme', limits: [{ rate: '100/s' }] }]],
  })
}

/** A rules file. */
export const RulesFileSchema = rulesSchema(RateTextSchema)
/** Rules from a program, which can write rates as numbers. */
export const RulesValueSchema = rulesSchema(RateValueSchema)

export type RulesShape = Type.Static<typeof RulesValueSchema>
export type RuleShape = RulesShape['rules'][number]
export type OverrideShape = NonNullable<RulesShape['overrides']>[number]
export type LimitsShape = OverrideShape['limits']

/** The schema for editors: that of the file, with the keywords of a published schema. */
export function editorSchema(): object {
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    ...RulesFileSchema,
    title: 'Weir rules file',
    description: 'The rate limits that a Weir node enforces.',
  }
}
