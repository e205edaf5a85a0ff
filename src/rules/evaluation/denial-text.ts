import type { AnswerReason } from './rule-answer.ts'

/**
 * Whole seconds until a denied check may be repeated. At least 1, because 0 would invite an
 * immediate retry.
 */
export function retryAfterSeconds({ retryAfterMs }: { readonly retryAfterMs: number }): number {
  return Math.max(1, Math.ceil(retryAfterMs / 1_000))
}

/** Says to a limited client why its request is denied. Clients import this file. */
export function denialText(reason: AnswerReason | string, policy: string, seconds: number): string {
  // The client may have tokens left. The service cannot hand them out while its nodes are split.
  if (reason === 'partition_share' || reason === 'partition_closed') {
    return `The service cannot admit more requests under the limit "${policy}" at the moment: retry in ${seconds} s.`
  }
  const cause = reason === 'blocked' ? 'allows no request' : 'is used up'
  return `The limit "${policy}" ${cause}: retry in ${seconds} s.`
}
