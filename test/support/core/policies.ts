import type { Algorithm, LimitPolicy, Rule } from '../../../src/core/limiter/policy.ts'

export const BUCKET: Algorithm = { type: 'token-bucket' }
export const LEAKY: Algorithm = { type: 'leaky-bucket' }
export const SLIDING: Algorithm = { type: 'sliding-window' }
export const ALIGNED: Algorithm = { type: 'fixed-window', opens: 'aligned' }
export const FIRST_HIT: Algorithm = { type: 'fixed-window', opens: 'first-hit' }
export const CONCURRENCY: Algorithm = { type: 'concurrency' }

export const BUCKET_AND_WINDOWS: readonly Algorithm[] = [BUCKET, SLIDING, ALIGNED, FIRST_HIT]

/** Under `share`, a replica derives the highest level from counts, which tests can compare with the owner's. */
export function ruleOf(...limits: readonly LimitPolicy[]): Rule {
  return { name: 'rule', limits, onPartition: 'share' }
}

export function policyOf(count: number, periodMs: number, burst: number): LimitPolicy {
  return { rate: { count, periodMs }, burst }
}

/** A limit whose burst is its count, as in every window. */
export function limitBy(algorithm: Algorithm, count: number, periodMs: number): LimitPolicy {
  return { rate: { count, periodMs }, burst: count, algorithm }
}
