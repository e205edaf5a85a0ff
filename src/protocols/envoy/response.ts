import type { MetadataFields, MetadataValue } from '../../rules/envoy/descriptor-tree.ts'
import type { DescriptorCheck } from './descriptor-check.ts'
import type {
  DescriptorStatus,
  RateLimitRequest,
  RateLimitResponse,
  RequestedLimit,
  ResponseHeader,
} from './protocol.ts'
import type { EnvoySettings } from './settings.ts'

/** The status of a descriptor. It distinguishes exceeded quotas from exceeded limits. */
export type LimitStatus = DescriptorStatus | OverQuota

interface OverQuota extends Omit<DescriptorStatus, 'code'> {
  readonly code: 'OVER_QUOTA'
}

/** A call whose limits are counted. */
export interface CountedCall {
  readonly request: RateLimitRequest
  /** One for each descriptor. */
  readonly checks: readonly DescriptorCheck[]
  readonly statuses: readonly LimitStatus[]
}

const NO_HEADERS: readonly ResponseHeader[] = []

/** @param decision Who decided. Undefined if the answer does not contain it. */
export function createResponse(
  settings: EnvoySettings,
  call: CountedCall,
  isRefused: boolean,
  decision: MetadataValue | undefined,
): RateLimitResponse {
  const repeatsCall = settings.RESPONSE_DYNAMIC_METADATA === 'call'
  const repeated = repeatsCall ? describeCall(call) : undefined
  return {
    overallCode: isRefused ? 'OVER_LIMIT' : 'OK',
    statuses: call.statuses.map(toDescriptorStatus),
    responseHeadersToAdd: settings.LIMIT_RESPONSE_HEADERS_ENABLED
      ? createHeaders(settings, call.statuses)
      : NO_HEADERS,
    dynamicMetadata:
      decision === undefined ? repeated : Object.assign({}, repeated, { weir: decision }),
  }
}

/**
 * A call is refused if a limit is exceeded, or if all quotas are. As in envoyproxy/ratelimit, with
 * `QUOTA_MODE` a descriptor without a limit counts as a quota that is never exceeded.
 */
export function isExceeded(
  checks: readonly DescriptorCheck[],
  refused: readonly boolean[],
  areAllQuotas: boolean,
): boolean {
  if (!refused.includes(true)) return false
  const isQuota = ({ counted, isUnlimited }: DescriptorCheck) => {
    return !isUnlimited && (areAllQuotas || counted?.mode === 'quota')
  }
  return (
    checks.some((check, at) => refused[at] && !isQuota(check)) ||
    checks.every((check, at) => refused[at] || !isQuota(check))
  )
}

/**
 * The protocol has no code for an exceeded quota, so its descriptor gets `OVER_LIMIT`. Envoy
 * refuses a request only by the overall code.
 */
function toDescriptorStatus(status: LimitStatus): DescriptorStatus {
  return status.code === 'OVER_QUOTA' ? { ...status, code: 'OVER_LIMIT' } : status
}

/** The headers describe the last exceeded limit, otherwise the first with the least left. */
function createHeaders(
  settings: EnvoySettings,
  statuses: readonly LimitStatus[],
): readonly ResponseHeader[] {
  const limited = statuses.filter(({ currentLimit }) => currentLimit !== undefined)
  const described =
    limited.findLast(({ code }) => code === 'OVER_LIMIT') ??
    limited.toSorted((a, b) => a.limitRemaining - b.limitRemaining)[0]
  if (described?.currentLimit === undefined) return NO_HEADERS
  const { currentLimit, limitRemaining, durationUntilResetMs = 0 } = described
  return [
    { key: settings.LIMIT_LIMIT_HEADER, value: `${currentLimit.requestsPerUnit}` },
    { key: settings.LIMIT_REMAINING_HEADER, value: `${limitRemaining}` },
    { key: settings.LIMIT_RESET_HEADER, value: `${Math.ceil(durationUntilResetMs / 1_000)}` },
  ]
}

function describeCall({ request, checks, statuses }: CountedCall): MetadataFields {
  const { domain, descriptors, hitsAddend } = request
  const metadata = checks.reduce<MetadataFields>((merged, { limit, isUnlimited }, index) => {
    const passes = statuses[index]?.code === 'OK' && !isUnlimited
    return passes ? mergeFields(merged, limit.metadata) : merged
  }, {})
  const exceeded = statuses.flatMap(({ code }, index) => (code === 'OVER_QUOTA' ? [index] : []))
  return {
    domain,
    descriptors: descriptors.map(({ entries, limit, hitsAddend: own }) => ({
      entries: entries.map(({ key, value }) => `${key}=${value}`),
      ...(limit && { limit: renderLimit(limit) }),
      ...(own !== undefined && { hitsAddend: own }),
    })),
    ...(hitsAddend !== 0 && { hitsAddend }),
    ...(exceeded.length > 0 && { quotaModeViolations: exceeded }),
    quotaModeEnabled: checks.some(({ counted }) => counted?.mode === 'quota'),
    ...(Object.keys(metadata).length > 0 && { metadata }),
  }
}

/** The first value of a field counts. Mappings are merged. */
function mergeFields(first: MetadataFields, second: MetadataFields = {}): MetadataFields {
  const merged = { ...second, ...first }
  for (const [name, value] of Object.entries(first)) {
    const other = second[name]
    if (isMapping(value) && isMapping(other)) merged[name] = mergeFields(value, other)
  }
  return merged
}

function isMapping(value: MetadataValue | undefined): value is MetadataFields {
  return typeof value === 'object' && !Array.isArray(value)
}

/** The text format of protobuf, which leaves out fields that are 0. */
function renderLimit({ requestsPerUnit, unit, unitMultiplier }: RequestedLimit): string {
  const requests = requestsPerUnit === 0 ? '' : `requests_per_unit:${requestsPerUnit} `
  const multiplier =
    unitMultiplier === undefined ? '' : ` unit_multiplier:{value:${unitMultiplier}}`
  return `${requests}unit:${unit}${multiplier}`
}
