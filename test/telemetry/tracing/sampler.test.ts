import { afterEach, expect, test, vi } from 'vitest'
import { readSampler } from '../../../src/telemetry/tracing/open-telemetry/sampler.ts'

afterEach(() => vi.unstubAllEnvs())

function samplerOf(name: string, ratio = ''): string | undefined {
  vi.stubEnv('OTEL_TRACES_SAMPLER', name)
  vi.stubEnv('OTEL_TRACES_SAMPLER_ARG', ratio)
  return readSampler()?.toString()
}

test.each([
  ['always_on', '0.5', /^TraceIdRatioBased\{1\}/],
  [' Always_Off ', '', /^TraceIdRatioBased\{0\}/],
  ['traceidratio', '', /^TraceIdRatioBased\{1\}/],
  ['parentbased_traceidratio', '0.001', /^ParentBased\{root=TraceIdRatioBased\{0\.001\}/],
])('reads the sampler "%s" with the argument "%s"', (name, ratio, expected) => {
  expect(samplerOf(name, ratio)).toMatch(expected)
})

test.each(['', 'jaeger_remote', 'constructor'])('has no sampler for "%s"', (name) => {
  expect(samplerOf(name)).toBeUndefined()
})
