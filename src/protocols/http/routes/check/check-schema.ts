import { type Static, type TObject, type TProperties, Type } from 'typebox'
import {
  type Adaptation,
  type Consistency,
  type DecidedBy,
  KEY_BYTES_MAX,
  MAX_WAIT_MS,
  type RejectionCode,
} from '../../../../core/limiter/check.ts'
import type { OnPartition } from '../../../../core/limiter/policy.ts'
import { MODES, type Mode } from '../../../../rules/definition.ts'
import {
  type AnswerReason,
  type LimitsInput,
  OTHER_DECISIONS,
  type OtherDecision,
  STEPS_MAX,
} from '../../../../rules/evaluation/rule-answer.ts'
import type { LimitUsage } from '../../../../rules/evaluation/usage.ts'
import { PRIORITY_HEADER } from '../../../../rules/priority.ts'
import { BATCH_CHECKS_MAX } from '../../../server/resource-limits.ts'
import { CHECK_ID_HEADER } from '../../check-id.ts'
import { STREAM_HEADER, STREAM_PROTOCOL } from '../../stream/protocol.ts'
import { NoVerdictBody, optionalText, strictObject } from '../shared-schemas.ts'

/**
 * The schemas of the check API. They are used for validation, serialisation and the documentation.
 */

export const KEY_DESCRIPTION = `the client that is limited, a string of 1 to ${KEY_BYTES_MAX} bytes in UTF-8`
export const RULE_DESCRIPTION = 'the name of a rule'

/** An object of strings. It comes from parsed JSON: read only its own properties. */
const StringMap = (description: string) =>
  Type.Unsafe<Readonly<Record<string, string>>>({
    type: 'object',
    additionalProperties: { type: 'string', description },
    description,
  })

const Cost = Type.Integer({
  minimum: 0,
  description:
    "tokens to take, a whole number from 0 (take none, only check) to the rule's smallest burst",
})
export const MaxWait = Type.Integer({
  minimum: 0,
  maximum: MAX_WAIT_MS,
  description: `how long the work may wait for its slot, a whole number of milliseconds from 0 to ${MAX_WAIT_MS}`,
})
const Explain = Type.Boolean({ description: 'whether the answer explains the decision' })
export const Usage = Type.Boolean({
  description: 'whether the answer says what the key has used of each limit',
})
export const Descriptors = StringMap('names and values for the rules')
const Compare = Type.Unsafe<OtherDecision>({
  type: 'string',
  enum: [...OTHER_DECISIONS],
  description:
    'what another limiter decided about the same request; weir compare shows how often both decide equally',
})
/** `RequestLimits` validates them, with the errors of a rules file. */
export const Limits = Type.Unsafe<LimitsInput>({
  description:
    'the limits of the key, as in a rules file: a list such as [{"rate":"5000/m","burst":500}], or "unlimited"; only for rules with limits_from_request',
})

export const CheckBody = strictObject({
  rule: Type.String({ description: RULE_DESCRIPTION }),
  key: Type.String({ description: KEY_DESCRIPTION }),
  cost: Type.Optional(Cost),
  descriptors: Type.Optional(Descriptors),
  limits: Type.Optional(Limits),
})
export type CheckBody = Static<typeof CheckBody>

/** The node checks their number, so that an error in a batch takes only the place of one answer. */
const Steps = Type.Array(CheckBody, {
  description: `in place of rule and key: 1 to ${STEPS_MAX} steps with one verdict, such as [{"rule":"per-user","key":"42"},{"rule":"per-team","key":"7"}]`,
})

/** One rule and key, or the steps of a joint check. */
export type NamedBody = CheckBody | { readonly all: readonly CheckBody[] }

/** A property that cannot be used in this form of a body. `fix` is the text of the error. */
export const excluded = (fix: string) => ({ not: {}, description: fix })

/** A body with either the fields of `CheckBody` or `all`, and with the optional fields in `more`. */
export function namedBody<More extends TProperties>(more: More) {
  const stepFields = Object.keys(CheckBody.properties)
  return Type.Unsafe<NamedBody & Static<TObject<More>>>({
    type: 'object',
    properties: { ...CheckBody.properties, ...more, all: Steps },
    additionalProperties: false,
    if: { type: 'object', required: ['all'] },
    // biome-ignore lint/suspicious/noThenProperty: a keyword of JSON Schema.
    then: {
      type: 'object',
      properties: {
        ...Object.fromEntries(stepFields.map((name) => [name, BELONGS_IN_STEP])),
        ...('compare' in more && { compare: excluded('needs a single rule: remove it or "all"') }),
      },
    },
    else: { required: ['rule', 'key'] },
  })
}

const BELONGS_IN_STEP = excluded('cannot be beside "all": move it into a step')

const ExplainableCheckBody = namedBody({
  maxWaitMs: Type.Optional(MaxWait),
  usage: Type.Optional(Usage),
  explain: Type.Optional(Explain),
  compare: Type.Optional(Compare),
})
type ExplainableCheckBody = Static<typeof ExplainableCheckBody>

/** The facts of a request. The rules decide which of them apply to it. */
export const RequestBody = strictObject({
  descriptors: Descriptors,
  method: optionalText('the method, in capitals'),
  path: optionalText('the path, optionally with a query'),
  host: optionalText('the host, optionally with a port'),
  ip: Type.Optional(Type.String({ description: "the client's address" })),
  headers: Type.Optional(StringMap('header fields')),
  domain: optionalText('the domain of an Envoy descriptor, whose entries are `descriptors`'),
  cost: Type.Optional(Cost),
  limits: Type.Optional(Limits),
  maxWaitMs: Type.Optional(MaxWait),
  usage: Type.Optional(Usage),
  explain: Type.Optional(Explain),
  compare: Type.Optional(Compare),
})
export type RequestBody = Static<typeof RequestBody>

export type SingleCheck = ExplainableCheckBody | RequestBody

const SingleBody = {
  if: {
    type: 'object',
    required: ['descriptors'],
    properties: { rule: false, key: false, all: false },
  },
  // biome-ignore lint/suspicious/noThenProperty: a keyword of JSON Schema.
  then: RequestBody,
  else: ExplainableCheckBody,
}

const BatchBody = strictObject({
  checks: Type.Array(Type.Unsafe<SingleCheck>(SingleBody), {
    minItems: 1,
    maxItems: BATCH_CHECKS_MAX,
    description:
      'Checks, decided independently and answered in this order. An invalid check gets an error in its place and does not affect the others.',
  }),
})

export interface BatchRequest {
  readonly checks: readonly SingleCheck[]
}

/** Many keys of one rule, with the same cost and descriptors. */
const KeysBody = strictObject({
  rule: Type.String({ description: RULE_DESCRIPTION }),
  keys: Type.Array(Type.String({ description: KEY_DESCRIPTION }), {
    minItems: 1,
    maxItems: BATCH_CHECKS_MAX,
    description:
      'Keys, decided independently and answered in columns in this order. If one key is invalid, none is counted.',
  }),
  cost: Type.Optional(Cost),
  descriptors: Type.Optional(Descriptors),
  limits: Type.Optional(Limits),
})
export type KeysBody = Static<typeof KeysBody>

export type AnyCheck = SingleCheck | BatchRequest | KeysBody

/** `checks` and `keys` determine the form, so that errors are those of the intended form. */
export const AnyCheckBody = Type.Unsafe<AnyCheck>({
  if: { type: 'object', required: ['checks'] },
  // biome-ignore lint/suspicious/noThenProperty: a keyword of JSON Schema.
  then: BatchBody,
  else: {
    if: { type: 'object', required: ['keys'] },
    // biome-ignore lint/suspicious/noThenProperty: a keyword of JSON Schema.
    then: KeysBody,
    else: SingleBody,
  },
})

/** The header that says how long the client waits. */
export const TIMEOUT_HEADER = 'weir-timeout-ms'
export const TIMEOUT_MS_MAX = 999_999
export const TIMEOUT_PATTERN = /^[1-9][0-9]{0,5}$/

/** The header that asks the node to hold a check until its turn. */
export const WAIT_HEADER = 'weir-wait'

export const CHECK_ID_LENGTH_MAX = 64

export const CheckHeaders = Type.Object({
  [TIMEOUT_HEADER]: Type.Optional(
    Type.String({
      pattern: TIMEOUT_PATTERN.source,
      description: `how long the client waits for the answer: a whole number of milliseconds from 1 to ${TIMEOUT_MS_MAX}`,
    }),
  ),
  [PRIORITY_HEADER]: optionalText(
    'how important the request is while the node is overloaded: low, normal (the default) or high',
  ),
  [STREAM_HEADER]: optionalText(
    `${STREAM_PROTOCOL}: the response has the same header if the node offers a stream of checks`,
  ),
  [CHECK_ID_HEADER]: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: CHECK_ID_LENGTH_MAX,
      description: `a random text of 1 to ${CHECK_ID_LENGTH_MAX} characters: if a single check that does not wait is repeated at once with it, this node counts it once`,
    }),
  ),
  [WAIT_HEADER]: Type.Optional(
    Type.String({
      enum: ['true', 'false'],
      description: 'true: the response comes when the check has its turn, within its maxWaitMs',
    }),
  ),
})

/** A cost in a query. At most 15 digits, because a number holds these exactly. */
const CostText = Type.String({
  pattern: '^[0-9]{1,15}$',
  description: 'tokens to take, a whole number in decimal digits',
})

export const GateQuery = Type.Object(
  {
    rule: Type.String({ description: RULE_DESCRIPTION }),
    key: Type.String({ description: KEY_DESCRIPTION }),
    cost: Type.Optional(CostText),
  },
  {
    additionalProperties: false,
    patternProperties: {
      '^descriptor\\.': Type.String({
        title: 'descriptor.NAME',
        description: 'one value for the rules',
      }),
    },
  },
)
export type GateQuery = Static<typeof GateQuery>

/** Statuses for denied requests that a proxy can choose. */
export const DENY_STATUSES = ['401', '403', '429'] as const

export const ForwardAuthQuery = Type.Object(
  {
    rule: optionalText(RULE_DESCRIPTION),
    key: optionalText(KEY_DESCRIPTION),
    cost: Type.Optional(CostText),
    deny_status: Type.Optional(
      Type.Unsafe<(typeof DENY_STATUSES)[number]>({
        type: 'string',
        pattern: `^(${DENY_STATUSES.join('|')})$`,
        description: `status of a denied request: ${DENY_STATUSES.join(', ')}`,
      }),
    ),
  },
  { additionalProperties: false, dependencies: { rule: ['key'], key: ['rule'] } },
)
export type ForwardAuthQuery = Static<typeof ForwardAuthQuery>

function oneOf<Value extends string>(...words: readonly Value[]) {
  return Type.Unsafe<Value>({ type: 'string', enum: words })
}

const Reason = oneOf<AnswerReason>(
  'under_limit',
  'over_limit',
  'partition_share',
  'partition_closed',
  'overloaded',
  'shadow',
  'override',
  'no_rule',
  'key_missing',
  'blocked',
)

const AdaptBody = Type.Unsafe<Adaptation | undefined>(
  Type.Object({ percent: Type.Integer(), text: Type.Optional(Type.String()) }),
)

const LimitsBody = Type.Array(
  Type.Object({
    limit: Type.String(),
    inUse: Type.Integer(),
    nodes: Type.Array(
      Type.Object({
        node: Type.String(),
        tokens: Type.Integer(),
        heardMsAgo: Type.Unsafe<number | null>({ type: ['integer', 'null'] }),
      }),
    ),
  }),
)

const ExplanationBody = Type.Object({
  rules: Type.Array(
    Type.Object({
      rule: Type.String(),
      mode: oneOf<Mode>(...MODES),
      allowed: Type.Boolean(),
      reason: Reason,
      key: Type.Optional(Type.String()),
      missing: Type.Optional(Type.String()),
      tier: Type.Optional(Type.String()),
      refusals: Type.Optional(
        Type.Object({
          minutes: Type.Integer(),
          count: Type.Integer(),
          since: Type.Optional(Type.String()),
          last: Type.Optional(Type.String()),
        }),
      ),
      noVerdict: Type.Optional(NoVerdictBody),
      lastLimits: Type.Optional(
        Type.Array(Type.Object({}, { additionalProperties: true }), {
          description:
            'with cost 0 and no limits: those that the last check of the key has brought',
        }),
      ),
      blockedForMs: Type.Optional(Type.Integer()),
      inDebtForMs: Type.Optional(Type.Integer()),
      refusing: Type.Optional(
        Type.Object(
          { rate: Type.String(), waitMs: Type.Integer() },
          {
            description: 'the limit that would refuse the next check, and the longest wait for it',
          },
        ),
      ),
      tiers: Type.Optional(
        Type.Array(
          Type.Object({
            tier: Type.String(),
            limit: Type.Integer(),
            remaining: Type.Integer(),
            assumed: Type.Optional(Type.Boolean()),
          }),
          {
            description:
              'with cost 0 and no value for the tier: all tiers in which the key has counts',
          },
        ),
      ),
      override: Type.Optional(
        Type.Object({
          key: Type.String(),
          expires: Type.Optional(Type.String()),
          reason: Type.Optional(Type.String()),
        }),
      ),
      change: Type.Optional(
        Type.Object({ author: Type.String(), reason: Type.String(), changed: Type.String() }),
      ),
      rollout: Type.Optional(Type.Object({ id: Type.String(), canary: Type.Boolean() })),
      adapt: Type.Optional(AdaptBody),
      owners: Type.Array(Type.String()),
      partition: Type.Optional(
        Type.Object({
          policy: oneOf<OnPartition>('fair', 'share', 'open', 'closed'),
          weight: Type.Number(),
        }),
      ),
      limits: LimitsBody,
      perRegion: Type.Optional(Type.Boolean()),
      inRegion: Type.Optional(
        Type.Object({ owners: Type.Array(Type.String()), limits: LimitsBody }),
      ),
      parts: Type.Optional(
        Type.Array(
          Type.Object({
            region: Type.Optional(Type.String()),
            node: Type.String(),
            percent: Type.Number(),
            proxy: Type.Optional(Type.Integer()),
          }),
        ),
      ),
    }),
  ),
  unmatched: Type.Array(
    Type.Object({ rule: Type.String(), why: Type.String(), detail: Type.String() }),
  ),
})

export const UsageBody = Type.Unsafe<readonly LimitUsage[] | undefined>(
  Type.Array(
    Type.Object({
      rule: Type.String(),
      rate: Type.String({ description: 'as in the rules file, such as 1000/month' }),
      limit: Type.Integer(),
      used: Type.Integer(),
      remaining: Type.Integer(),
      renews: Type.String({
        description: 'when the period ends, or else when all used tokens are back, in UTC',
      }),
      assumed: Type.Optional(
        Type.Boolean({ description: 'the limit follows a billing day, and the request had none' }),
      ),
      granted: Type.Optional(
        Type.Integer({ description: 'extra tokens for the running period, included in limit' }),
      ),
      billingDayChanged: Type.Optional(
        Type.Boolean({ description: 'previous began or ended on another billing day' }),
      ),
      tableWasFull: Type.Optional(
        Type.Boolean({ description: 'previous may lack counts that a full table has dropped' }),
      ),
      previous: Type.Optional(
        Type.Object(
          { used: Type.Integer(), start: Type.String(), end: Type.String() },
          { description: 'for a limit of a calendar: the period that has ended, in UTC' },
        ),
      ),
    }),
  ),
)

export const ConsistencyBody = oneOf<Consistency>('exact', 'degraded', 'partitioned', 'bounded')

/** The fields of `Answer`, without those for internal use. */
const DecisionBody = Type.Object({
  allowed: Type.Boolean(),
  rule: Type.String(),
  limit: Type.Integer(),
  remaining: Type.Integer(),
  retryAfterMs: Type.Integer(),
  resetMs: Type.Integer(),
  reason: Reason,
  decidedBy: oneOf<DecidedBy>('owner', 'lease', 'replica', 'cache', 'local', 'region', 'at_once'),
  consistency: ConsistencyBody,
  overshootBound: Type.Integer(),
  weight: Type.Number(),
  owner: Type.String(),
  node: Type.String(),
  delayMs: Type.Optional(Type.Unsafe<number | undefined>({ type: 'integer' })),
  adapt: Type.Optional(AdaptBody),
  permit: Type.Optional(Type.Unsafe<boolean | undefined>({ type: 'boolean' })),
  blockedByPlan: Type.Optional(Type.Unsafe<boolean | undefined>({ type: 'boolean' })),
  used: Type.Optional(Type.Unsafe<number | undefined>({ type: 'integer' })),
  usage: Type.Optional(UsageBody),
})

/** An answer as JSON. */
export const AnswerBody = Type.Object({
  ...DecisionBody.properties,
  explain: Type.Optional(ExplanationBody),
})

/** The answer to a request that can have `all`. */
export const JointAnswerBody = Type.Object({
  ...AnswerBody.properties,
  steps: Type.Optional(Type.Array(DecisionBody)),
})

/** Takes the place of the answer of an invalid check in a batch. */
export const RejectionBody = Type.Object({
  error: Type.Object({
    code: oneOf<RejectionCode>(
      'unknown_rule',
      'rule_not_loaded',
      'overloaded',
      'invalid_cost',
      'invalid_key',
      'invalid_wait',
      'invalid_steps',
      'limits_not_accepted',
      'invalid_limits',
      'too_many_limits',
      'invalid_billing_day',
    ),
    detail: Type.String(),
  }),
})
