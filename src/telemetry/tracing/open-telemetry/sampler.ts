import { getNumberFromEnv, getStringFromEnv } from '@opentelemetry/core'
import {
  ParentBasedSampler,
  type Sampler,
  TraceIdRatioBasedSampler,
} from '@opentelemetry/sdk-trace'

/** The sampler that the standard variables name. Undefined if they name none that is known. */
export function readSampler(): Sampler | undefined {
  const name = getStringFromEnv('OTEL_TRACES_SAMPLER')?.trim().toLowerCase() ?? ''
  const rootName = name.replace(/^parentbased_/, '')
  const ratio = new Map([
    ['always_on', 1],
    ['always_off', 0],
    ['traceidratio', getNumberFromEnv('OTEL_TRACES_SAMPLER_ARG') ?? 1],
  ]).get(rootName)
  if (ratio === undefined) return undefined
  const root = new TraceIdRatioBasedSampler(ratio)
  return name === rootName ? root : new ParentBasedSampler({ root })
}
