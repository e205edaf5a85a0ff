import type { Consistency } from '../../core/limiter/check.ts'

/** What an answer says if it is less exact than its rule promises for a healthy cluster. */
export type Inexactness = Exclude<Consistency, 'exact' | 'bounded'>

export function isInexact(consistency: Consistency): consistency is Inexactness {
  return consistency !== 'exact' && consistency !== 'bounded'
}
