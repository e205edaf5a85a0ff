import { type Static, Type } from 'typebox'
import { ENTRY_ID_LENGTH } from '../../../../../cluster/entries/entry-id.ts'
import type { LimitPage } from '../../../../control/managed/views/limit-list.ts'
import type { ChangeView, LimitView } from '../../../../control/managed/views/limit-view.ts'
import { optionalText, strictObject } from '../shared-schemas.ts'

/** The schemas of the limits that operators set at run time. */

export const PAGE_LIMITS_MAX = 1_000
const PAGE_LIMITS = 100

export const IdParams = strictObject({
  id: Type.String({ description: `the id, ${ENTRY_ID_LENGTH} characters` }),
})

/**
 * This schema is loose on purpose. The body is then validated like a rules file, which reports all
 * errors together.
 */
export const LimitBody = Type.Unsafe<object>({
  type: 'object',
  description: 'a part of a rules file: the limits of a key, a rule or a tier, or a complete rule',
  properties: {
    rule: { description: 'the rule whose limits change' },
    key: { description: 'who is limited; without it, the limits of the rule change' },
    key_hash: { description: 'what an answer had instead of the key' },
    tier: { description: 'the tier whose limits change, instead of a rule' },
    name: { description: 'of a complete rule, with all its properties as in a rules file' },
    limits: { description: 'such as [{"rate":"5000/m","burst":500}], or "unlimited"' },
    expires: {
      description:
        'when the former limits of the key apply again: a time, or after a day such as 2026-12-31, in UTC',
    },
    billing_day: {
      description:
        'of a key: the start of its subscription, such as 2026-01-31; of a complete rule: a template',
    },
    afterwards: {
      description:
        'what applies after `expires` or a block: a list of limits, expires and billing_day; default: the present limits of the key; []: the rules file',
    },
    reason: { description: 'why it changes, for the history' },
  },
})

const flag = (description: string) =>
  Type.Optional(Type.Enum(['true', 'false'], { type: 'string', description }))
const text = (description: string, maxLength: number) =>
  Type.Optional(Type.String({ description, maxLength }))

export const WARNINGS = {
  warnings: Type.Optional(
    Type.Array(Type.String(), {
      description: 'settings of the rule that have no effect with these limits',
    }),
  ),
}

export const ABOUT_CHANGE = {
  author: text('who makes the change, if the token has no name', 64),
  reason: text('why it changes, for the history', 1_024),
}
const CHANGE = {
  ...ABOUT_CHANGE,
  dry_run: flag('whether to only say what would change'),
}

export const ImportParams = strictObject({
  import: Type.String({ description: 'the name of an import, from its answer' }),
})

export const ImportQuery = strictObject(CHANGE)

/** The options of a single change. */
export const EditQuery = strictObject({
  ...CHANGE,
  wait: Type.Optional(
    Type.Enum(['one', 'all'], {
      type: 'string',
      description:
        'whether the answer waits until one more member has the change (the default), or all members',
    }),
  ),
})
export type EditQuery = Static<typeof EditQuery>

const Limit = Type.Optional(
  Type.String({
    pattern: '^[1-9]\\d{0,3}$',
    description: `the length of the page, from 1 to ${PAGE_LIMITS_MAX}; default ${PAGE_LIMITS}`,
  }),
)

export const ListQuery = strictObject({
  after: text('`next` of the page before', ENTRY_ID_LENGTH),
  limit: Limit,
  origin: Type.Optional(
    Type.Enum(['all'], { type: 'string', description: 'all: also the limits of the rules file' }),
  ),
  rule: text('only the limits of this rule', 1_024),
  key: text('only the limits of this key; empty: only those of the rule itself', 1_024),
  tier: text('only the limits of this tier', 1_024),
})

export const HistoryQuery = strictObject({ limit: Limit })

export function pageLength(limit: string | undefined): number {
  return Math.min(PAGE_LIMITS_MAX, limit === undefined ? PAGE_LIMITS : Number(limit))
}

const STORED_LIMIT = {
  id: Type.String({ description: 'assigned by the node, the same on all nodes' }),
  rule: Type.Optional(Type.String()),
  key: Type.Optional(Type.String()),
  key_hash: optionalText('instead of the key, if only its hash is stored'),
  tier: Type.Optional(Type.String()),
  limits: Type.Optional(Type.Unknown()),
  expires: Type.Optional(Type.String()),
  billing_day: Type.Optional(Type.String()),
  afterwards: Type.Optional(
    Type.Unknown({ description: 'the limits that apply after `expires` or a removal' }),
  ),
  reason: Type.String(),
  author: Type.String({ description: 'the name of the token, or what the request says' }),
  changed: Type.String({ description: 'when it was changed, in UTC' }),
  version: Type.String({ description: 'differs after each change; also in the field ETag' }),
  import: optionalText('the import that has made the last change'),
  problem: optionalText('why these limits have no effect'),
}
/** A complete rule has more properties. */
const OPEN = { additionalProperties: true }

export const StoredLimit = Type.Unsafe<LimitView>(Type.Object(STORED_LIMIT, OPEN))

const LISTED_LIMIT = {
  ...STORED_LIMIT,
  limits: Type.Optional(
    Type.Unknown({
      description: 'a rule of the file with tiers has its tier and tier_default here',
    }),
  ),
  per: Type.Optional(
    Type.Enum(['region'], { type: 'string', description: 'each region has `limits` by itself' }),
  ),
  limits_per_region: Type.Optional(
    Type.Unknown({ description: 'the limits per region of the rule, which apply besides' }),
  ),
  origin: Type.Optional(
    Type.Enum(['file', 'run_time'], {
      type: 'string',
      description: 'only with `origin=all`. Those of a file have no time and no author',
    }),
  ),
}

export const ListBody = Type.Unsafe<LimitPage & { readonly persistent: boolean }>(
  Type.Object({
    limits: Type.Array(Type.Object(LISTED_LIMIT, OPEN)),
    total: Type.Integer({
      description: 'the number of all limits that are set at run time, without a filter',
    }),
    next: optionalText('absent on the last page'),
    id: optionalText(
      'the id of the key, rule or tier that the query selects, also if nothing is set for it',
    ),
    persistent: Type.Boolean({ description: 'whether the node keeps them when it restarts' }),
  }),
)

/** The fields of a response that say which members have received a change. */
export const REPLICATION = {
  replicated: Type.Optional(
    Type.Boolean({ description: 'whether one more member has the change, if there are others' }),
  ),
  missing: Type.Optional(
    Type.Array(Type.String(), { description: 'the members that do not have the change yet' }),
  ),
}

const IMPACT = Type.Object(
  {
    keys: Type.Integer({ description: 'the keys that have used most lately, at most 100' }),
    refused: Type.Integer({ description: 'those of them that the new limits would refuse now' }),
  },
  { description: 'only after a dry run for all keys of a rule' },
)

/** The limits are absent if they are removed, and after a dry run. */
export const EditedBody = Type.Object(
  {
    ...Type.Partial(Type.Object(STORED_LIMIT)).properties,
    changes: Type.Array(Type.String(), { description: 'what changes for clients' }),
    ...WARNINGS,
    impact: Type.Optional(IMPACT),
    ...REPLICATION,
  },
  OPEN,
)

const LimitChange = Type.Object(
  {
    ...STORED_LIMIT,
    removed: Type.Optional(Type.Boolean()),
    outcome: Type.Enum(['applied', 'lost'], {
      type: 'string',
      description: 'lost: another change, made at the same time, counts instead',
    }),
    replaces: optionalText('the version before'),
  },
  OPEN,
)

interface History {
  readonly changes: readonly ChangeView[]
  readonly completeSince: string
}

export const HistoryBody = Type.Unsafe<History>(
  Type.Object({
    changes: Type.Array(LimitChange),
    completeSince: Type.String({ description: 'older changes may be missing' }),
  }),
)
