import {
  type Algorithm,
  DEFAULT_ON_PARTITION,
  type LimitPolicy,
  type OnPartition,
} from '../../core/limiter/policy.ts'
import {
  type AdaptDefinition,
  type HeaderFamily,
  isZero,
  type LimitSet,
  type Mode,
  type OverrideDefinition,
  type RuleDefinition,
  type RulesDefinition,
  type ZeroQuota,
} from '../definition.ts'
import { type KeyTemplate, parseKeyTemplate, type TemplatePart } from '../matching/key-template.ts'
import {
  clientPattern,
  hostPattern,
  pathPattern,
  type RequestPattern,
} from '../matching/request-pattern.ts'
import { algorithmOf } from '../validation/limit-errors.ts'
import type { LimitsShape, OverrideShape, RuleShape, RulesShape } from '../validation/schema.ts'
import { createCalendar } from '../values/calendar.ts'
import { longestUnitMs, UTC } from '../values/calendar-unit.ts'
import { parseDuration } from '../values/duration.ts'
import { parseOvershoot } from '../values/overshoot.ts'
import { parseRate } from '../values/rate.ts'
import { parseExpiry } from '../values/timestamp.ts'

/** Converts a validated rules file to definitions. */
export function compileRules(shape: RulesShape): RulesDefinition {
  const { definition, compileOverride } = createCompiler(shape)
  return { ...definition, overrides: (shape.overrides ?? []).map(compileOverride) }
}

/** Converts overrides one by one, so that the caller can pause between them. */
export interface RulesCompiler {
  readonly definition: Omit<RulesDefinition, 'overrides'>
  compileOverride(override: OverrideShape): OverrideDefinition
}

export function createCompiler(shape: Omit<RulesShape, 'overrides'>): RulesCompiler {
  const defaults: RuleDefaults = { algorithm: 'token-bucket', ...shape.defaults }
  const compile = createLimitsCompiler(defaults.algorithm)
  return {
    definition: {
      rules: shape.rules.map((rule) => compileRule(rule, defaults, compile)),
      tiers: Object.entries(shape.tiers ?? {}).map(([name, tier]) => ({
        name,
        limits: compile(tier.limits),
        ...compileZeroQuota(tier.limits, defaults.algorithm),
      })),
    },
    compileOverride({ rule, key, limits, expires, reason, billing_day: billingDay }) {
      const override = { rule, key, limits: compile(limits) }
      if ((expires ?? reason ?? billingDay) === undefined) return override
      return {
        ...override,
        ...(billingDay !== undefined && { billingDay }),
        ...(reason !== undefined && { reason }),
        ...(expires !== undefined && { expiresMs: required(parseExpiry(expires)) }),
      }
    },
  }
}

interface RuleDefaults {
  readonly algorithm: string
  readonly mode?: Mode
  readonly on_partition?: OnPartition
  readonly headers?: HeaderFamily
  readonly loose_paths?: boolean
}

type LimitsCompiler = (limits: LimitsShape) => LimitSet

/** Equal limits share one object, because a file can have thousands of overrides. */
function createLimitsCompiler(fallback: string): LimitsCompiler {
  const compiled = new Map<string, LimitSet>()
  return (limits) => {
    const text = JSON.stringify(limits)
    const known = compiled.get(text) ?? compileLimits(limits, fallback)
    compiled.set(text, known)
    return known
  }
}

function compileRule(
  rule: RuleShape,
  defaults: RuleDefaults,
  compile: LimitsCompiler,
): RuleDefinition {
  const { name, description, match, key, block } = rule
  const [missing = 'deny', withoutAnyKey] = [rule.on_missing_key ?? []].flat()
  const headers = rule.headers ?? defaults.headers
  const onPartition = rule.on_partition ?? inheritedPolicy(rule, defaults.on_partition)
  const loosePaths = rule.loose_paths ?? defaults.loose_paths
  const hasLoosePaths = loosePaths ?? true
  const overshoot = parseOvershoot(rule.overshoot)
  return {
    name,
    ...(description !== undefined && { description }),
    mode: rule.mode ?? defaults.mode ?? 'enforce',
    ...(headers !== undefined && { headers }),
    ...(rule.priority !== undefined && { priority: rule.priority }),
    ...(onPartition !== undefined && { onPartition }),
    ...(onPartition && !(rule.on_partition ?? defaults.on_partition) && { isPolicyImplied: true }),
    cost: rule.cost ?? 1,
    ...(overshoot !== undefined && { overshoot }),
    ...(rule.leases !== undefined && { leases: rule.leases }),
    ...(rule.limits_from_request && { limitsFromRequest: { algorithm: defaults.algorithm } }),
    drainOnDeny: rule.drain_on_deny ?? false,
    ...(block !== undefined && { blockMs: required(parseDuration(block)) }),
    ...(rule.adapt !== undefined && { adapt: compileAdapt(rule.adapt) }),
    ...(match !== undefined && { match: compilePattern(match, hasLoosePaths) }),
    ...(loosePaths !== undefined && { loosePaths }),
    ...(key !== undefined && { key: compileKey(key, hasLoosePaths) }),
    onMissingKey:
      missing === 'deny' || missing === 'skip' ? missing : compileKey(missing, hasLoosePaths),
    ...(withoutAnyKey === 'skip' && { skipsWithoutAnyKey: true }),
    ...(rule.billing_day !== undefined && { billingDay: compileTemplate(rule.billing_day) }),
    ...(rule.regions === 'lease' && { regions: rule.regions }),
    ...(rule.tier === undefined
      ? compileOwnLimits(required(rule.limits), compile, defaults.algorithm)
      : {
          limits: {
            template: compileTemplate(rule.tier),
            fallback: required(rule.tier_default),
            ...(rule.tiers_count === 'together' && { countsTogether: true }),
            ...(rule.tiers_count === 'apart' && { countsApart: true }),
          },
        }),
  }
}

/**
 * `fair` needs one owner. Rules with regions get `open` in its place, which has the same bound and also
 * gives no key within its limit a share.
 */
function inheritedPolicy(rule: RuleShape, policy?: OnPartition): OnPartition | undefined {
  if ((policy ?? DEFAULT_ON_PARTITION) !== 'fair') return policy
  return rule.regions === 'lease' || byReach(rule.limits).perRegion.length > 0 ? 'open' : policy
}

function compileOwnLimits(
  limits: NonNullable<RuleShape['limits']>,
  compile: LimitsCompiler,
  fallback: string,
): Pick<RuleDefinition, 'limits' | 'regions' | 'regionLimits' | 'zeroQuota'> {
  const { everywhere, perRegion } = byReach(limits)
  const zeroQuota = compileZeroQuota(everywhere, fallback)
  if (perRegion.length === 0) return { limits: compile(limits), ...zeroQuota }
  if (everywhere.length === 0) return { limits: compile(perRegion), regions: 'each' }
  const regionLimits = compile(perRegion)
  return regionLimits === 'blocked'
    ? { limits: regionLimits }
    : { limits: compile(everywhere), regionLimits, ...zeroQuota }
}

/** Sorts the limits of a rule into those for all regions together and those for each. */
export function byReach(limits: RuleShape['limits']) {
  const list = typeof limits === 'object' ? limits : []
  return {
    everywhere: list.filter(({ per }) => per === undefined),
    perRegion: list.filter(({ per }) => per !== undefined),
  }
}

function compileAdapt({ down_to, when, mode }: NonNullable<RuleShape['adapt']>): AdaptDefinition {
  const { latency_p95: latency, errors } = when
  return {
    downToPercent: Number.parseFloat(down_to),
    latencyP95Ms: latency === undefined ? undefined : required(parseDuration(latency)),
    errorsPercent: errors === undefined ? undefined : Number.parseFloat(errors),
    isShadow: mode === 'shadow',
  }
}

function compilePattern(
  {
    method,
    path,
    except_path: exceptions,
    host,
    ip,
    domain,
    descriptor,
  }: NonNullable<RuleShape['match']>,
  hasLoosePaths: boolean,
): RequestPattern {
  return {
    ...(method !== undefined && { methods: typeof method === 'string' ? [method] : method }),
    ...(path !== undefined && { path: pathPattern(path, hasLoosePaths) }),
    ...(exceptions !== undefined && {
      exceptPaths: [exceptions].flat().map((text) => pathPattern(text, false)),
    }),
    ...(host !== undefined && { host: hostPattern(host) }),
    ...(ip !== undefined && { client: clientPattern([ip].flat()) }),
    ...(domain !== undefined && { domain }),
    ...(descriptor !== undefined && { descriptors: new Map(Object.entries(descriptor)) }),
  }
}

/** `fallback` is the algorithm of limits that do not set one. */
export function compileLimits(limits: LimitsShape, fallback: string): LimitSet {
  if (typeof limits === 'string') return 'unlimited'
  const policies = limits.map((limit) => compileLimit(limit, fallback))
  return policies.some(isZero) ? 'blocked' : policies
}

/** Empty for all other limits. */
export function compileZeroQuota(limits: LimitsShape, fallback: string): { zeroQuota?: ZeroQuota } {
  if (typeof limits === 'string') return {}
  const policies = limits.map((limit) => compileLimit(limit, fallback))
  const [zero, other] = policies.filter(isZero)
  const isQuota = zero?.algorithm?.type === 'calendar-window' && other === undefined
  return isQuota ? { zeroQuota: policies } : {}
}

type LimitShape = Exclude<LimitsShape, string>[number]

function compileLimit(limit: LimitShape, fallback: string): LimitPolicy {
  const { rate, burst, timezone = UTC } = limit
  const type = algorithmOf({ ...limit }, fallback) as Algorithm['type']
  if (type === 'concurrency') {
    const count = required(limit.count)
    const periodMs = required(parseDuration(required(limit.expires)))
    return { rate: { count, periodMs }, burst: count, algorithm: { type } }
  }
  const parsed = typeof rate === 'string' ? parseRate(rate) : required(rate)
  if ('code' in parsed) throw new Error(`the rate was not validated: ${parsed.message}`)
  const { count } = parsed
  if ('unit' in parsed) {
    const periodMs = longestUnitMs(parsed.unit, timezone)
    const calendar = createCalendar(parsed.unit, timezone)
    return {
      rate: { count, periodMs },
      burst: count,
      algorithm: { type: 'calendar-window', calendar },
    }
  }
  const policy = { rate: { count, periodMs: parsed.periodMs }, burst: burst ?? count }
  switch (type) {
    case 'token-bucket':
      return policy
    case 'fixed-window':
      return { ...policy, algorithm: { type, opens: limit.opens ?? 'aligned' } }
    case 'leaky-bucket':
    case 'sliding-window':
      return { ...policy, algorithm: { type } }
    case 'calendar-window':
      throw new Error('the rate of a calendar window was not validated')
  }
}

/** With loose paths, all paths that the rule takes for one also have one key. */
function compileKey(text: string, hasLoosePaths: boolean): KeyTemplate {
  const template = compileTemplate(text)
  if (!hasLoosePaths) return template
  const parts = template.parts.map((part): TemplatePart => {
    return typeof part === 'object' && part.type === 'path' ? { type: 'path', isLoose: true } : part
  })
  return { text, parts }
}

function compileTemplate(text: string): KeyTemplate {
  const template = parseKeyTemplate(text)
  if (typeof template === 'string') throw new Error(`the template was not validated: ${template}`)
  return template
}

/** Returns a value that validation guarantees. */
function required<T>(value: T | undefined): T {
  if (value === undefined) throw new Error('the rules were not validated')
  return value
}
