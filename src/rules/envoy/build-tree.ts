import { TextPattern } from '../matching/text-pattern.ts'
import type { DescriptorShape } from './config-schema.ts'
import type {
  CountedLimit,
  DescriptorLevel,
  DescriptorLimit,
  DescriptorNode,
  DescriptorUnit,
  DescriptorValues,
  DescriptorWildcard,
  KeyWildcard,
} from './descriptor-tree.ts'

/** The rule is added when the names of all rules are known. */
export type OpenLimit = { -readonly [K in keyof CountedLimit]: CountedLimit[K] }

/** Converts valid descriptors to a level of the tree. `above`: the descriptors that lead to it. */
export function buildLevel(
  descriptors: readonly DescriptorShape[],
  above: readonly DescriptorShape[] = [],
): DescriptorLevel {
  const keys = new Map<string, OpenValues>()
  const keyWildcards: KeyWildcard[] = []
  for (const [order, descriptor] of descriptors.entries()) {
    const { key, value = '' } = descriptor
    const isKeyWildcard = value === '' ? key.endsWith('*') : key.includes('*')
    const own = buildNode(descriptor, [...above, descriptor])
    const node: DescriptorNode = isKeyWildcard ? { ...own, countsKey: true } : own
    if (isKeyWildcard) {
      const ofValue = value !== '' && { value: new TextPattern(value) }
      keyWildcards.push({ pattern: new TextPattern(key), order, node, ...ofValue })
      // With a value, the exact text of the key has precedence over other wildcards.
      if (value === '') continue
    }
    const values: OpenValues = keys.get(key) ?? { exact: new Map(), wildcards: [] }
    keys.set(key, values)
    if (value === '') values.others = node
    else if (value.includes('*'))
      values.wildcards.push({ pattern: new TextPattern(value), order, node })
    else values.exact.set(value, node)
  }
  return { keys, keyWildcards }
}

/** Entries whose values are written in Envoy's own configuration, and so belong to no client. */
const CONSTANT_KEYS = ['generic_key', 'header_match', 'query_match']

/** Metrics need no credentials, and a value can be an API key. So they have it only on request. */
function labelOf({ key, value = '', ...flags }: DescriptorShape): string {
  const isShown = flags.value_to_metric || flags.detailed_metric || CONSTANT_KEYS.includes(key)
  return value !== '' && isShown ? `${key}_${value}` : key
}

interface OpenValues extends DescriptorValues {
  readonly exact: Map<string, DescriptorNode>
  readonly wildcards: DescriptorWildcard[]
  others?: DescriptorNode
}

function buildNode(descriptor: DescriptorShape, path: readonly DescriptorShape[]): DescriptorNode {
  const { value, descriptors = [], share_threshold: isShared } = descriptor
  const limit = buildLimit(descriptor, path)
  return {
    ...(limit !== undefined && { limit }),
    ...(descriptors.length > 0 && { next: buildLevel(descriptors, path) }),
    ...(isShared === true && { sharedValue: value || '*' }),
  }
}

function buildLimit(
  { rate_limit: limit, shadow_mode: isShadow, quota_mode: isQuota, metadata }: DescriptorShape,
  path: readonly DescriptorShape[],
): DescriptorLimit | undefined {
  if (limit === undefined) return undefined
  const { name = '', unit = '', requests_per_unit: requestsPerUnit = 0, unlimited } = limit
  const common = {
    path: path.map(labelOf),
    pathWithValues: path.map(({ key, value }) => (value ? `${key}_${value}` : key)),
    replaces: (limit.replaces ?? []).map((replaced) => replaced.name),
    ...(name !== '' && { name }),
    ...(metadata && { metadata }),
  }
  if (unlimited === true) return common
  const counted: OpenLimit = {
    rule: '',
    currentLimit: {
      ...(name !== '' && { name }),
      requestsPerUnit,
      unit: unit.toUpperCase() as DescriptorUnit,
    },
    mode: modeOf(isShadow, isQuota),
  }
  return { counted, ...common }
}

function modeOf(isShadow = false, isQuota = false): CountedLimit['mode'] {
  if (isShadow) return 'shadow'
  return isQuota ? 'quota' : 'enforce'
}
