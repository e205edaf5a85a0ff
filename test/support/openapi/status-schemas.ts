import { type Static, type TSchema, Type } from 'typebox'
import { MEMBER_STATES } from '../../../cluster/message.ts'
import { AnswerBody } from '../../../src/protocols/http/routes/check/check-schema.ts'
import type { ClusterStatus, KeyInspection, NodeStatus } from '../../../src/runtime/node-api.ts'

// The node writes these answers without a schema. The compiler compares their fields: see the end.

const orNull = <Schema extends TSchema>(schema: Schema) => Type.Union([schema, Type.Null()])
const texts = Type.Array(Type.String())
const View = Type.Number({ description: 'fingerprint of the ring; equal on nodes that agree' })

export const Member = Type.Object({
  id: Type.String(),
  name: Type.String(),
  state: Type.Enum(MEMBER_STATES, { type: 'string' }),
  incarnation: Type.Integer(),
  self: Type.Boolean(),
  linked: Type.Boolean(),
  heardMsAgo: orNull(Type.Number()),
  addresses: texts,
  release: Type.Optional(orNull(Type.String())),
  protocolVersion: Type.Optional(orNull(Type.Integer())),
  region: Type.Optional(Type.String()),
  zone: Type.Optional(Type.String()),
  capacity: Type.Optional(Type.Integer({ description: 'absent if it is 1' })),
})

export const ClusterBody = Type.Object({
  node: Type.String(),
  id: Type.String(),
  view: View,
  members: Type.Array(Member),
  isRefused: Type.Optional(Type.Boolean({ description: 'other nodes refuse this one' })),
})

export const Settings = Type.Object({
  rules: Type.String({ description: 'the version of the rules' }),
  gossipIntervalMs: Type.Number(),
  fanout: Type.Integer(),
  copies: Type.Optional(Type.String()),
  forgetAfterMs: Type.Optional(Type.Number()),
})

export const MemberReport = Type.Object({
  ...Member.properties,
  view: orNull(View),
  clockOffsetMs: orNull(Type.Number()),
  settings: orNull(Settings),
})

const optionalList = <Item extends TSchema>(item: Item) => Type.Optional(Type.Array(item))

export const StatusBody = Type.Object({
  node: Type.String(),
  id: Type.String(),
  ready: Type.Boolean(),
  state: Type.Enum(['joining', 'active', 'leaving'], { type: 'string' }),
  rules: Type.Object({ version: Type.String(), refused: orNull(Type.String()) }),
  keys: orNull(Type.Object({ rule: Type.String(), rows: Type.Integer(), rowsMax: Type.Integer() })),
  lagMs: Type.Number(),
  clockErrorMs: Type.Optional(Type.Number()),
  partition: Type.Object({ reached: Type.Integer(), members: Type.Integer() }),
  view: View,
  settings: orNull(Settings),
  members: Type.Array(MemberReport),
  incompatiblePeers: optionalList(
    Type.Object({ id: Type.String(), release: orNull(Type.String()) }),
  ),
  isRefused: Type.Optional(Type.Boolean()),
  refusals: optionalList(
    Type.Object({ node: Type.String(), reason: Type.String(), detail: Type.String() }),
  ),
  joinProblems: optionalList(Type.Object({ address: Type.String(), detail: Type.String() })),
  overloaded: Type.Optional(Type.Integer()),
  isLarge: Type.Optional(Type.Boolean()),
  lostCopies: optionalList(Type.String()),
  startProblem: Type.Optional(Type.Object({ cause: Type.String(), detail: Type.String() })),
  restartsAlone: Type.Optional(Type.Boolean()),
  damagedFiles: Type.Optional(Type.Array(Type.String())),
  overshootForwards: optionalList(
    Type.Object({
      rule: Type.String(),
      checks: Type.Integer(),
      forwarded: Type.Record(Type.String(), Type.Integer()),
    }),
  ),
  noticeableOvershoots: optionalList(
    Type.Object({
      rule: Type.String(),
      tier: Type.Optional(Type.String()),
      nodes: Type.Integer(),
      bound: Type.Integer(),
      burst: Type.Integer(),
      cost: Type.Number(),
    }),
  ),
  unknownRules: optionalList(Type.String()),
  missing: optionalList(
    Type.Object({ id: Type.String(), name: Type.String(), since: Type.String() }),
  ),
  leasedRules: Type.Optional(texts),
  adaptiveLimits: optionalList(
    Type.Object({
      rule: Type.String(),
      percent: Type.Integer(),
      text: Type.Optional(Type.String()),
    }),
  ),
  keyrings: optionalList(
    Type.Object({
      id: Type.String({ description: 'the member' }),
      keys: Type.Array(Type.String(), { description: 'ids of keys; the primary one is first' }),
      refused: Type.Optional(Type.String({ description: 'why its secret file is not applied' })),
    }),
  ),
  nodeProblems: optionalList(
    Type.Object({
      node: Type.String(),
      check: Type.String(),
      result: Type.Enum(['pass', 'warn', 'fail'], { type: 'string' }),
      detail: Type.String(),
      mend: Type.Optional(Type.String({ description: 'how to fix it' })),
    }),
  ),
  managedLimits: Type.Optional(
    Type.Object({
      count: Type.Integer(),
      complete: Type.Boolean(),
      withoutEffect: Type.Optional(texts),
    }),
  ),
})

const LimitInspection = Type.Object({
  limit: Type.String(),
  sliceMs: Type.Number(),
  level: Type.Number({ description: 'tokens in use' }),
  acting: Type.Boolean({ description: 'whether this node decides the key' }),
  counts: Type.Array(
    Type.Object({
      slice: Type.Integer(),
      node: Type.String(),
      incarnation: Type.Integer(),
      tokens: Type.Number(),
      returned: Type.Optional(Type.Boolean()),
    }),
  ),
})

const optionalText = Type.Optional(Type.String())
const optionalFlag = Type.Optional(Type.Boolean())
const { change, tiers, refusals, parts, refusing, blockedForMs } =
  AnswerBody.properties.explain.properties.rules.items.properties

export const InspectionBody = Type.Object({
  rule: Type.String(),
  key: Type.String(),
  tier: optionalText,
  override: optionalText,
  expires: optionalText,
  blocked: optionalFlag,
  shadow: optionalFlag,
  rollout: Type.Optional(Type.Object({ id: Type.String(), canary: Type.Boolean() })),
  hash: Type.String(),
  owners: texts,
  partition: Type.Optional(Type.Object({ policy: Type.String(), weight: Type.Number() })),
  limits: Type.Array(LimitInspection),
  perRegion: optionalFlag,
  inRegion: Type.Optional(Type.Object({ owners: texts, limits: Type.Array(LimitInspection) })),
  change,
  tiers,
  refusals: Type.Optional(Type.Object({ ...refusals.properties, logHashes: texts })),
  parts,
  refusing,
  blockedForMs,
})

const WrittenLimits = Type.Unknown({ description: 'as `limits` in a rules file' })

export const PresentLimitsBody = Type.Object({
  limits: Type.Optional(WrittenLimits),
  isUnknown: optionalFlag,
  billing_day: optionalText,
  expires: optionalText,
  lasting: Type.Optional(Type.Array(WrittenLimits)),
  tiers: Type.Optional(Type.Array(Type.Object({ tier: Type.String(), limits: WrittenLimits }))),
  tier: optionalText,
})

/** The type of a value after JSON, which has neither `readonly` nor `undefined`. */
type AsJson<Value> = Value extends readonly (infer Item)[]
  ? AsJson<Item>[]
  : Value extends object
    ? { -readonly [Name in keyof Value]: AsJson<Exclude<Value[Name], undefined>> }
    : Value

/** The paths of all fields, such as `members.state`. */
type Paths<Value> = Value extends readonly (infer Item)[]
  ? Paths<Item>
  : Value extends object
    ? { [Name in keyof Value & string]-?: Name | `${Name}.${Paths<Value[Name]>}` }[keyof Value &
        string]
    : never

/** Compiles only if the schema accepts every value of the type, and has all its fields. */
function assertDescribes<
  Described,
  _Value extends Described,
  _Paths extends Paths<Described>,
>(): void {
  // Only the compiler checks it.
}

assertDescribes<Static<typeof ClusterBody>, AsJson<ClusterStatus>, Paths<ClusterStatus>>()
assertDescribes<Static<typeof StatusBody>, AsJson<NodeStatus>, Paths<NodeStatus>>()
assertDescribes<Static<typeof InspectionBody>, AsJson<KeyInspection>, Paths<KeyInspection>>()
