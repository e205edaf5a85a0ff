import { DEFAULT_ON_PARTITION } from '../core/limiter/policy.ts'
import {
  countsTiersApart,
  isTiered,
  type LimitSet,
  type OverrideDefinition,
  type RuleDefinition,
  type RulesDefinition,
  type TierDefinition,
} from './definition.ts'
import { renderLimits } from './render-limit.ts'
import { renderDuration } from './values/duration.ts'
import { renderOvershoot } from './values/overshoot.ts'

/** Describes what changes for clients between two rules files, in one line per change. */
export function differences(before: RulesDefinition, after: RulesDefinition): string[] {
  return [
    ...describeChanges(before.rules, after.rules, {
      idOf: ({ name }) => name,
      title: ({ name }) => `rule ${name}`,
      describe: describeRule,
    }),
    ...describeChanges(before.tiers, after.tiers, {
      idOf: ({ name }) => name,
      title: ({ name }) => `tier ${name}`,
      describe: describeLimits,
    }),
    ...describeChanges(before.overrides, after.overrides, {
      idOf: ({ rule, key }) => `${rule} ${key}`,
      title: ({ rule, key }) => `override of ${rule} for ${JSON.stringify(key)}`,
      describe: overrideDescriber(),
    }),
  ]
}

/** The expiry of most overrides. */
const NEVER = 'never'

/** Texts by the name of a field. Fields without a value are missing. */
type Description = ReadonlyMap<string, string>

interface ItemTexts<Item> {
  idOf(item: Item): string
  title(item: Item): string
  describe(item: Item): Description
}

/** A file can have thousands of items. Most are equal, so only the others get a title. */
function describeChanges<Item>(
  before: readonly Item[],
  after: readonly Item[],
  { idOf, title, describe }: ItemTexts<Item>,
): string[] {
  const previousItems = new Map<string, Item>()
  for (const item of before) previousItems.set(idOf(item), item)
  const changes: string[] = []
  let kept = 0
  for (const item of after) {
    const previous = previousItems.get(idOf(item))
    const fields = describe(item)
    if (previous === undefined) {
      const expiry = fields.get('expiry') ?? NEVER
      const until = expiry === NEVER ? '' : ` until ${expiry}`
      const day = fields.has('billing day') ? `, billing day ${fields.get('billing day')}` : ''
      changes.push(`${title(item)} is added: ${fields.get('limits')}${until}${day}`)
      continue
    }
    kept++
    const previousFields = describe(previous)
    if (previousFields === fields) continue
    for (const change of describeFieldChanges(previousFields, fields)) {
      changes.push(`${title(item)}: ${change}`)
    }
  }
  if (kept === previousItems.size) return changes
  const ids = new Set(after.map(idOf))
  const removed = before.filter((item) => !ids.has(idOf(item)))
  return [...removed.map((item) => `${title(item)} is removed`), ...changes]
}

function describeFieldChanges(before: Description, after: Description): string[] {
  const changes: string[] = []
  for (const [name, previous] of before) {
    const next = after.get(name)
    if (next === undefined) changes.push(`${name} is no longer ${previous}`)
    else if (next !== previous) changes.push(`${name} ${previous} -> ${next}`)
  }
  for (const [name, next] of after) if (!before.has(name)) changes.push(`${name} is now ${next}`)
  return changes
}

function describeRule(rule: RuleDefinition): Description {
  const { limits, match, onMissingKey } = rule
  const descriptors = [...(match?.descriptors ?? [])].map(([name, value]) => `${name}=${value}`)
  return definedFields({
    limits: isTiered(limits)
      ? `of tier ${limits.template.text}, otherwise ${limits.fallback}`
      : renderLimits(rule.zeroQuota ?? limits),
    'use in tiers': countsTiersApart(rule) ? 'counted apart' : undefined,
    'billing day': rule.billingDay?.text,
    mode: rule.mode,
    methods: match?.methods?.join(', '),
    path: match?.path?.text,
    'loose paths': rule.loosePaths === false ? 'false' : undefined,
    'paths left out': match?.exceptPaths?.map(({ text }) => text).join(', '),
    host: match?.host?.text,
    ip: match?.client?.text,
    descriptors: descriptors.length === 0 ? undefined : descriptors.join(', '),
    key: rule.key?.text,
    'missing key': typeof onMissingKey === 'string' ? onMissingKey : onMissingKey.text,
    'without any key': rule.skipsWithoutAnyKey && 'skip',
    'limits from requests': `${rule.limitsFromRequest !== undefined}`,
    cost: `${rule.cost}`,
    headers: rule.headers,
    priority: rule.priority,
    'policy for splits': rule.onPartition ?? DEFAULT_ON_PARTITION,
    overshoot: renderOvershoot(rule.overshoot),
    leases: `${rule.leases ?? 'automatic'}`,
    regions: rule.regions === 'each' ? 'each by itself' : (rule.regions ?? 'owner'),
    'limits per region': rule.regionLimits && renderLimits(rule.regionLimits),
    'drain on deny': `${rule.drainOnDeny}`,
    block: rule.blockMs === undefined ? undefined : renderDuration(rule.blockMs),
    adapt: rule.adapt && describeAdapt(rule.adapt),
  })
}

function describeAdapt(adapt: NonNullable<RuleDefinition['adapt']>): string {
  const { downToPercent, latencyP95Ms, errorsPercent, isShadow } = adapt
  return [
    `down to ${downToPercent}%`,
    ...(latencyP95Ms === undefined ? [] : [`p95 ${renderDuration(latencyP95Ms)}`]),
    ...(errorsPercent === undefined ? [] : [`errors ${errorsPercent}%`]),
    ...(isShadow ? ['in shadow mode'] : []),
  ].join(', ')
}

function describeLimits({ limits, zeroQuota }: TierDefinition): Description {
  return definedFields({ limits: renderLimits(zeroQuota ?? limits) })
}

/** Returns one object for equal overrides, because a file can have thousands. */
function overrideDescriber(): (override: OverrideDefinition) => Description {
  const unending = new Map<LimitSet, Description>()
  const descriptions = new Map<string, Description>()
  const describe = (limits: LimitSet, expiry: string) => {
    const text = renderLimits(limits)
    const id = `${expiry} ${text}`
    const description = descriptions.get(id) ?? definedFields({ limits: text, expiry })
    descriptions.set(id, description)
    return description
  }
  const describeUnending = (limits: LimitSet) => {
    const description = unending.get(limits) ?? describe(limits, NEVER)
    unending.set(limits, description)
    return description
  }
  return ({ limits, expiresMs, billingDay }) => {
    const description =
      expiresMs === undefined
        ? describeUnending(limits)
        : describe(limits, new Date(expiresMs).toISOString())
    return billingDay === undefined
      ? description
      : new Map([...description, ['billing day', billingDay]])
  }
}

function definedFields(fields: Readonly<Record<string, string | undefined>>): Description {
  const entries = Object.entries(fields)
  return new Map(entries.flatMap(([name, text]) => (text === undefined ? [] : [[name, text]])))
}
