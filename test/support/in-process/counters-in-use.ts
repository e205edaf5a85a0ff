import type { Driver } from '../../../src/runtime/driver.ts'

/** The names of the counters that checks of a node can use. */
export function countersInUse({ driver }: { readonly driver: Driver }): string[] {
  const rules = driver.core.limiter.rules.map(({ rule }) => rule)
  return rules.filter((rule) => !rule.isInternal && !rule.isIdle).map(({ name }) => name)
}
