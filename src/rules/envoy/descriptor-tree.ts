import type { LimitPolicy } from '../../core/limiter/policy.ts'
import type { DescriptorLimits, RulesDefinition } from '../definition.ts'
import { PatternIndex } from '../matching/pattern-index.ts'
import type { TextPattern } from '../matching/text-pattern.ts'

/** The limits for Envoy by domain. */
export interface DescriptorDomains extends DescriptorLimits {
  readonly levels: ReadonlyMap<string, DescriptorLevel>
}

export function findDomain(
  { descriptorLimits }: RulesDefinition,
  domain: string,
): DescriptorLevel | undefined {
  // Only this folder creates them.
  return (descriptorLimits as DescriptorDomains | undefined)?.levels.get(domain)
}

/**
 * The limits of Envoy's descriptors, found level by level. Each limit names the rule that counts
 * it.
 */
export interface DescriptorLevel {
  readonly keys: ReadonlyMap<string, DescriptorValues>
  readonly keyWildcards: readonly KeyWildcard[]
}

/** The values of one key. */
export interface DescriptorValues {
  readonly exact: ReadonlyMap<string, DescriptorNode>
  /** Values with a `*`, in the order of the file. */
  readonly wildcards: readonly DescriptorWildcard[]
  /** For all other values. */
  readonly others?: DescriptorNode
}

export interface DescriptorWildcard {
  readonly pattern: TextPattern
  /** Position among all descriptors of the level. */
  readonly order: number
  readonly node: DescriptorNode
}

/** A descriptor whose key has a `*`. */
export interface KeyWildcard extends DescriptorWildcard {
  /** Absent: any value. */
  readonly value?: TextPattern
}

export interface DescriptorNode {
  readonly limit?: DescriptorLimit
  readonly next?: DescriptorLevel
  /** The text that all values have in keys, if they share their limit. */
  readonly sharedValue?: string
  /** Whether the keys of descriptors differ, so that each is counted separately. */
  readonly countsKey?: true
}

export const DESCRIPTOR_UNITS = {
  SECOND: { periodMs: 1_000, rate: 's' },
  MINUTE: { periodMs: 60_000, rate: 'm' },
  HOUR: { periodMs: 3_600_000, rate: 'h' },
  DAY: { periodMs: 86_400_000, rate: 'd' },
  WEEK: { periodMs: 7 * 86_400_000, rate: '7d' },
  MONTH: { periodMs: 30 * 86_400_000, rate: '30d' },
  YEAR: { periodMs: 365 * 86_400_000, rate: '365d' },
} as const
export type DescriptorUnit = keyof typeof DESCRIPTOR_UNITS

export function periodMsOf({ unit, unitMultiplier = 1 }: LimitPeriod): number {
  return DESCRIPTOR_UNITS[unit].periodMs * unitMultiplier
}

export interface LimitPeriod {
  readonly unit: DescriptorUnit
  readonly unitMultiplier?: number | undefined
}

export interface DescriptorLimit {
  readonly name?: string
  /** For metrics: the key of each level, with its configured value if that is public: `user_crawler`. */
  readonly path: readonly string[]
  /** For operators: the same with all values. Absent for the limit of a call. */
  readonly pathWithValues?: readonly string[]
  /** Undefined if the descriptor is unlimited. */
  readonly counted?: CountedLimit
  /** The names of the limits that do not apply in a call with this descriptor. */
  readonly replaces: readonly string[]
  /** What Envoy gets as dynamic metadata if the descriptor passes. */
  readonly metadata?: MetadataFields
}

export interface CountedLimit {
  readonly rule: string
  /** As Envoy sees it. */
  readonly currentLimit: {
    readonly name?: string
    readonly requestsPerUnit: number
    readonly unit: DescriptorUnit
    /** The number of units in the period. Only calls can have it. Absent: 1. */
    readonly unitMultiplier?: number | undefined
  }
  /** Undefined if all keys of the rule have them. */
  readonly limits?: readonly LimitPolicy[]
  /** `shadow` never refuses, and `quota` only if all quotas of a call are exceeded. */
  readonly mode: 'enforce' | 'shadow' | 'quota'
  /** Whether the rule also counts descriptors with other keys. */
  readonly countsKeys?: true
}

/** The limits of a level, and of all levels in it. */
export function listDescriptorLimits({ keys, keyWildcards }: DescriptorLevel): DescriptorLimit[] {
  const nodes = [...keys.values()].flatMap(({ exact, wildcards, others }) => [
    ...exact.values(),
    ...wildcards.map(({ node }) => node),
    ...(others === undefined ? [] : [others]),
  ])
  return [...nodes, ...keyWildcards.map(({ node }) => node)].flatMap(({ limit, next }) => [
    ...(limit === undefined ? [] : [limit]),
    ...(next === undefined ? [] : listDescriptorLimits(next)),
  ])
}

/**
 * Returns the node of an entry: the exact value, the first `*` that fits, or the key alone. A value
 * with a `*` can be the exact text of a wildcard.
 */
export function findDescriptorNode(
  level: DescriptorLevel,
  key: string,
  value: string,
): DescriptorNode | undefined {
  const values = level.keys.get(key)
  const hasWildcard = value.includes('*')
  const exact = hasWildcard ? undefined : values?.exact.get(value)
  if (exact !== undefined) return exact
  const fitting = matching(values?.wildcards ?? [], ({ pattern }) => pattern.text, value)
  const written = hasWildcard ? fitting.find(({ pattern }) => pattern.text === value) : undefined
  if (written !== undefined) return written.node
  const [ofValue] = fitting
  // Keys and values can contain the `=`, so the index only preselects.
  const ofKey = matching(level.keyWildcards, entryPattern, `${key}=${value}`).find(
    ({ pattern, value: own }) => pattern.matches(key) && own?.matches(value) !== false,
  )
  if (ofKey === undefined) return ofValue === undefined ? values?.others : ofValue.node
  return ofValue === undefined || ofKey.order < ofValue.order ? ofKey.node : ofValue.node
}

function entryPattern({ pattern, value }: KeyWildcard): string {
  return `${pattern.text}=${value?.text ?? '*'}`
}

/** For each list of wildcards that a call has searched. */
const INDEXES = new WeakMap<readonly DescriptorWildcard[], PatternIndex<DescriptorWildcard>>()

function matching<Wildcard extends DescriptorWildcard>(
  wildcards: readonly Wildcard[],
  patternOf: (wildcard: Wildcard) => string,
  text: string,
): readonly Wildcard[] {
  if (wildcards.length === 0) return wildcards
  const index = INDEXES.getOrInsertComputed(wildcards, () => {
    return new PatternIndex(wildcards.map((wildcard) => [patternOf(wildcard), wildcard]))
  })
  return index.matching(text) as Wildcard[]
}

/** A value of `google.protobuf.Struct`. */
export type MetadataValue = string | number | boolean | readonly MetadataValue[] | MetadataFields

export interface MetadataFields {
  readonly [field: string]: MetadataValue
}
