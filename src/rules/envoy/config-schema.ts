import { Ajv, type ValidateFunction } from 'ajv'
import { TRUSTED_SCHEMAS } from '../../base/documents/schema-errors.ts'
import type { MetadataFields } from './descriptor-tree.ts'

/**
 * The configuration files of envoyproxy/ratelimit. Each `title` is a noun phrase that completes
 * "must be …" in an error.
 */

export interface ConfigShape {
  readonly domain: string
  /** Has no effect. Programs that write such files add it. */
  readonly name?: string
  readonly descriptors?: readonly DescriptorShape[]
}

export interface DescriptorShape {
  readonly key: string
  readonly value?: string
  readonly rate_limit?: RateLimitShape
  readonly detailed_metric?: boolean
  readonly value_to_metric?: boolean
  readonly descriptors?: readonly DescriptorShape[]
  readonly shadow_mode?: boolean
  readonly quota_mode?: boolean
  readonly share_threshold?: boolean
  readonly metadata?: MetadataFields
}

export interface RateLimitShape {
  readonly name?: string
  readonly unit?: string
  readonly requests_per_unit?: number
  readonly unlimited?: boolean
  readonly replaces?: readonly { readonly name: string }[]
}

export const UNITS = ['second', 'minute', 'hour', 'day', 'week', 'month', 'year'] as const
const REQUESTS_MAX = 0xffff_ffff

const text = { type: 'string', title: 'text' }
const flag = { type: 'boolean', title: 'true or false' }
const filledText = { ...text, minLength: 1 }

const replaced = {
  type: 'object',
  title: 'a mapping with name',
  properties: { name: { ...filledText, examples: ['read'] } },
  required: ['name'],
  additionalProperties: false,
}

const rateLimit = {
  type: 'object',
  title: 'a mapping with unit and requests_per_unit',
  properties: {
    name: text,
    unit: { type: 'string', title: `one of ${UNITS.join(', ')}`, enum: UNITS },
    requests_per_unit: {
      type: 'integer',
      title: `a whole number from 0 to ${REQUESTS_MAX}`,
      minimum: 0,
      maximum: REQUESTS_MAX,
    },
    unlimited: flag,
    replaces: {
      type: 'array',
      title: 'a list of names, such as [{"name":"read"}]',
      items: replaced,
    },
  },
  additionalProperties: false,
}

const descriptors = {
  type: 'array',
  title: 'a list of descriptors',
  items: { $ref: '#/$defs/descriptor' },
}

const descriptor = {
  type: 'object',
  title: 'a mapping with key and rate_limit',
  properties: {
    key: { ...filledText, examples: ['remote_address'] },
    value: text,
    rate_limit: rateLimit,
    descriptors,
    shadow_mode: flag,
    quota_mode: flag,
    share_threshold: flag,
    detailed_metric: flag,
    value_to_metric: flag,
    metadata: { type: 'object', title: 'a mapping' },
  },
  required: ['key'],
  additionalProperties: false,
}

export const DESCRIPTOR_PROPERTIES: ReadonlySet<string> = new Set(
  Object.keys(descriptor.properties),
)

const ajv = new Ajv({ ...TRUSTED_SCHEMAS, allErrors: true, verbose: true })

const schema = {
  $defs: { descriptor },
  type: 'object',
  title: 'a mapping with domain and descriptors',
  properties: { domain: { ...filledText, examples: ['shop'] }, name: text, descriptors },
  required: ['domain'],
  additionalProperties: false,
}

let validator: ValidateFunction | undefined

/** Compiled on first use: nodes without such a configuration start faster. */
export function shapeValidator(): ValidateFunction {
  validator ??= ajv.compile(schema)
  return validator
}
