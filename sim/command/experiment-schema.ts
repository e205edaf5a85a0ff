import { type TSchema, Type } from 'typebox'
import { MAX_WAIT_MS } from '../../src/core/limiter/check.ts'
import type { LimitPolicy, Rule } from '../../src/core/limiter/policy.ts'
import type { EnvoyChange } from '../engine/envoys/envoys.ts'
import { type Experiment, POLICIES } from '../engine/experiment.ts'
import type { Fault } from '../engine/faults/fault.ts'
import type { RolloutStart } from '../engine/host/rollout-runner.ts'
import type { NetworkOptions } from '../engine/network/network.ts'
import type { AdaptiveService, AdaptOrder } from '../engine/workload/adaptive-service.ts'
import type { Correction } from '../engine/workload/corrections.ts'
import type { EntryChange } from '../engine/workload/entry-changes.ts'
import type { LimitChange } from '../engine/workload/individual-limits.ts'
import type { KeyReset, PercentChange, RuleChange } from '../engine/workload/operator-changes.ts'
import type { ArrivalPattern, Flow } from '../engine/workload/workload.ts'

/**
 * The schema of experiment files. The compiler compares it with the types: each field of a type has
 * a schema. Each `title` is a noun phrase that completes "must be …" in an error.
 */

/** A schema for each field of a type. */
type FieldSchemas<Value> = { readonly [Field in keyof Value]-?: TSchema }
/** A schema for each field of each type of a union, by the value of `type`. */
type VariantSchemas<Union extends { readonly type: string }, Common extends string = never> = {
  readonly [Type in Union['type']]: FieldSchemas<
    Omit<Extract<Union, { readonly type: Type }>, 'type' | Common>
  >
}

const { Optional } = Type
const text = Type.String({ title: 'text', minLength: 1 })
const node = Type.String({ title: 'the name of a node, such as n1' })
const flag = Type.Boolean({ title: 'true or false' })
const positive = Type.Integer({ title: 'a whole number from 1', minimum: 1 })
const share = Type.Number({ title: 'a share from 0 to 1', minimum: 0, maximum: 1 })
const cores = Type.Number({ title: 'a number of cores above 0', exclusiveMinimum: 0 })
const signedMs = Type.Number({ title: 'a number of milliseconds' })
const ms = Type.Number({ title: 'a number of milliseconds from 0', minimum: 0 })
const intervalMs = Type.Number({ title: 'a number of milliseconds above 0', exclusiveMinimum: 0 })

function mapping(title: string, properties: Record<string, TSchema>): TSchema {
  return Type.Object(properties, { title, additionalProperties: false })
}

function list(title: string, items: TSchema, minItems = 0): TSchema {
  return Type.Array(items, { title, minItems })
}

function words(...known: string[]): TSchema {
  return Type.Enum(known, { type: 'string', title: `one of ${known.join(', ')}` })
}

/** A mapping whose other fields depend on `type`. */
function variants(
  title: string,
  fields: Readonly<Record<string, object>>,
  common: Record<string, TSchema> = {},
): TSchema {
  return Type.Unsafe({
    type: 'object',
    title,
    discriminator: { propertyName: 'type' },
    oneOf: Object.entries(fields).map(([type, properties]) =>
      mapping(title, { type: Type.Literal(type), ...common, ...properties }),
    ),
  })
}

const range = mapping('a mapping with min and max', { min: ms, max: ms })
const delay = mapping('a mapping with minMs and maxMs', {
  minMs: ms,
  maxMs: ms,
  tail: Optional(mapping('a mapping with share and maxMs', { share, maxMs: ms })),
})

const algorithm = variants('an algorithm with a type', {
  'token-bucket': {},
  'leaky-bucket': {},
  'sliding-window': {},
  concurrency: {},
  'fixed-window': { opens: words('aligned', 'first-hit') },
  'calendar-window': {
    calendar: mapping('a mapping with unitsMs', {
      name: Optional(text),
      unitsMs: list('a list of milliseconds', intervalMs, 1),
    }),
  },
} satisfies VariantSchemas<NonNullable<LimitPolicy['algorithm']>>)

const limit = mapping('a limit with rate and burst', {
  rate: mapping('a mapping such as {"count":10,"periodMs":1000}', {
    count: positive,
    periodMs: positive,
  }),
  burst: positive,
  algorithm: Optional(algorithm),
  keepsWholeSlices: Optional(flag),
} satisfies FieldSchemas<LimitPolicy>)

const limits = list('a list of limits', limit, 1)

const overshoot = Type.Object(
  {
    tokens: Optional(positive),
    isPerNode: Optional(flag),
    percent: Optional(
      Type.Number({ title: 'a percent up to 100', exclusiveMinimum: 0, maximum: 100 }),
    ),
  },
  {
    title: 'a mapping with tokens or percent',
    oneOf: [{ required: ['tokens'] }, { required: ['percent'] }],
    additionalProperties: false,
  },
)

const rule = mapping('a rule with name and limits', {
  name: text,
  limits,
  individualLimits: Optional(list('a list of lists of limits', limits)),
  acceptsLimits: Optional(flag),
  onPartition: Optional(words(...POLICIES)),
  leases: Optional(flag),
  regions: Optional(words('lease', 'each')),
  overshoot: Optional(overshoot),
  hasNoHeaders: Optional(flag),
  tierLimits: Optional(list('a list of lists of limits', limits)),
  isInternal: Optional(flag),
} satisfies FieldSchemas<Omit<Rule, 'isIdle' | 'isMissing' | 'hasUnknownLimits' | 'hasPlans'>>)
const rules = list('a list of rules', rule)

const network = mapping('a mapping of network options', {
  delay: Optional(delay),
  bytesPerMs: Optional(intervalMs),
  fanout: Optional(positive),
  copyLoss: Optional(share),
  gossipLoss: Optional(share),
  gossipDuplicates: Optional(share),
  gossipLate: Optional(mapping('a mapping with share and delay', { share, delay })),
} satisfies FieldSchemas<Omit<NetworkOptions, 'random'>>)

const fault = variants(
  'a fault with atMs and type',
  {
    kill: { node },
    'power-off': { node },
    start: { node, rules: Optional(rules) },
    leave: { node, drainMs: ms, gracePeriodMs: Optional(ms) },
    pause: { node, forMs: ms, suspendsMachine: Optional(flag) },
    slow: { node, inputMs: ms, cores: Optional(cores), forMs: ms },
    clog: { from: node, to: node, forMs: ms },
    split: {
      sides: list('a list of lists of nodes', list('a list of nodes', node)),
      rejectsAfterMs: Optional(ms),
    },
    'cut-one-way': { from: node, to: node },
    cut: { a: node, b: node },
    heal: {},
    'clock-step': { node, byMs: signedMs },
    'disk-hang': { node, forMs: ms },
    'disk-loss': { node, harm: words('lost', 'stale', 'torn') },
    reload: { node },
    'targeted-crash': { node, rule: text, key: text, checks: positive },
    byzantine: { node, lie: words('inflate', 'garble', 'foreign-version') },
  } satisfies VariantSchemas<Fault, 'atMs'>,
  { atMs: ms },
)

const arrivals = variants('an arrival pattern with a type', {
  steady: { everyMs: intervalMs },
  bursts: { checks: positive, everyMs: intervalMs },
  clients: { clients: positive, thinkMs: ms },
  polite: { clients: positive, thinkMs: ms },
} satisfies VariantSchemas<ArrivalPattern>)

const correction = variants(
  'a correction with type and oneIn',
  {
    refund: { afterMs: range, whole: Optional(flag) },
    penalty: { cost: range },
    drain: {},
    settle: { afterMs: range, lapsesMs: ms },
  } satisfies VariantSchemas<Correction, 'oneIn'>,
  { oneIn: positive },
)

const flow = mapping('a flow with rule, keys, times, arrivals and origins', {
  rule: text,
  keys: mapping('a mapping with name and count', {
    name: text,
    count: positive,
    zipf: Optional(flag),
  }),
  fromMs: ms,
  untilMs: ms,
  arrivals,
  origins: Type.Unsafe({
    type: ['string', 'array'],
    title: 'anywhere, sticky or a list of nodes',
    pattern: '^(anywhere|sticky)$',
    items: node,
    minItems: 1,
  }),
  cost: Optional(mapping('a mapping with min and max', { min: positive, max: positive })),
  timeoutMs: Optional(ms),
  maxWaitMs: Optional(
    Type.Integer({
      title: `a whole number from 0 to ${MAX_WAIT_MS}`,
      minimum: 0,
      maximum: MAX_WAIT_MS,
    }),
  ),
  priority: Optional(words('low')),
  corrections: Optional(list('a list of corrections', correction)),
} satisfies FieldSchemas<Flow>)

const limitChange = mapping('a change of limits with atMs, rule, key and limits', {
  atMs: ms,
  rule: text,
  key: text,
  limits: Type.Unsafe({
    type: ['string', 'array'],
    title: 'rule, blocked or a list of limits',
    pattern: '^(rule|blocked)$',
    items: limit,
    minItems: 1,
  }),
} satisfies FieldSchemas<LimitChange>)

const ruleChange = mapping('a change of a rule with atMs and rule', {
  atMs: ms,
  node: Optional(node),
  rule,
} satisfies FieldSchemas<RuleChange>)

const percent = Type.Integer({ title: 'a whole number from 1 to 100', minimum: 1, maximum: 100 })

const percentChange = mapping('a change of a percent with atMs, rule and percent', {
  atMs: ms,
  node: Optional(node),
  rule: text,
  percent,
} satisfies FieldSchemas<PercentChange>)

const count = Type.Integer({ title: 'a whole number from 0', minimum: 0 })

const service = mapping('a service with rule, downToPercent and capacities', {
  rule: text,
  downToPercent: percent,
  latencyP95Ms: Optional(intervalMs),
  errorsPercent: Optional(percent),
  capacities: list(
    'a list of capacities',
    mapping('a mapping with atMs and perS', { atMs: ms, perS: positive }),
    1,
  ),
  reportLateMs: Optional(count),
  lostShare: Optional(share),
  falseReport: Optional(
    mapping('a mapping with everyMs and latencyMs', {
      everyMs: intervalMs,
      latencyMs: ms,
      count: Optional(count),
      errors: Optional(count),
    }),
  ),
  orders: Optional(
    list(
      'a list of orders',
      mapping('an order with atMs, node, type and forMs', {
        atMs: ms,
        node,
        type: words('frozen', 'ended'),
        forMs: ms,
      } satisfies FieldSchemas<AdaptOrder>),
    ),
  ),
} satisfies FieldSchemas<AdaptiveService>)

const reset = mapping('a reset with atMs, node, rule and key', {
  atMs: ms,
  node,
  rule: text,
  key: text,
} satisfies FieldSchemas<KeyReset>)

const entryChange = mapping('a change of an entry with atMs, node, entry and value', {
  atMs: ms,
  node,
  entry: text,
  value: Type.Unsafe({ type: ['string', 'null'], title: 'text or null', minLength: 1 }),
} satisfies FieldSchemas<EntryChange>)

const rollout = mapping('a rollout with atMs, node, rule, limits, share and observeMs', {
  atMs: ms,
  node,
  rule: text,
  limits,
  share,
  observeMs: intervalMs,
  expects: Optional(words('promoted', 'reverted')),
} satisfies FieldSchemas<RolloutStart>)

const envoyChange = mapping('a change of an Envoy with atMs, envoy, rule, key and perSecond', {
  atMs: ms,
  envoy: text,
  rule: text,
  key: text,
  perSecond: Type.Number({ title: 'a number of requests from 0', minimum: 0, maximum: 100_000 }),
  node: Optional(node),
  event: Optional(words('restart', 'reconnect')),
} satisfies FieldSchemas<EnvoyChange>)

export const ExperimentSchema = mapping(
  'a mapping with seed, nodes, rules, faults, workload, safetyMs',
  {
    seed: Type.Integer({ title: 'a whole number from 0', minimum: 0 }),
    nodes: positive,
    rules,
    network: Optional(network),
    keysMax: Optional(positive),
    compactAfterMs: Optional(positive),
    forwardTimeoutMs: Optional(positive),
    gossipIntervalMs: Optional(intervalMs),
    copies: Optional(
      Type.Unsafe({
        type: ['string', 'integer'],
        title: 'auto, all or a whole number from 1',
        pattern: '^(auto|all)$',
        minimum: 1,
      }),
    ),
    regions: Optional(
      mapping('a mapping with names and delay', { names: list('a list of names', text), delay }),
    ),
    zones: Type.Optional(Type.Integer({ minimum: 1 })),
    capacities: Optional(list('a list of whole numbers', positive)),
    clockOffsetsMs: Optional(list('a list of milliseconds', signedMs)),
    clockDriftsPpm: Optional(list('a list of numbers', Type.Number({ title: 'a number' }))),
    faults: list('a list of faults', fault),
    workload: list('a list of flows', flow),
    limitChanges: Optional(list('a list of changes of limits', limitChange)),
    entryChanges: Optional(list('a list of changes of entries', entryChange)),
    ruleChanges: Optional(list('a list of changes of rules', ruleChange)),
    percentChanges: Optional(list('a list of changes of percents', percentChange)),
    services: Optional(list('a list of services', service)),
    resets: Optional(list('a list of resets', reset)),
    rollouts: Optional(list('a list of rollouts', rollout)),
    envoyChanges: Optional(list('a list of changes of Envoys', envoyChange)),
    hasAutomaticLeases: Optional(flag),
    safetyMs: ms,
  } satisfies FieldSchemas<Experiment>,
)
