import { allOf, type CounterResult, type Flow } from './backend.ts'
import { isInexact } from './consistency.ts'
import type { CountedCheck, StepRunner } from './steps.ts'

/**
 * Reads the usage of each key that has `confirmGrants`, and gives its check the resulting limits. The checks
 * change in place, because reservations find them in the verdict by identity.
 */
export function* confirmGrants(checks: readonly CountedCheck[], runner: StepRunner): Flow<void> {
  const results = yield* allOf<CounterResult>(
    checks.map(({ request }) => {
      const account = { billingDay: request.account?.billingDay, usage: 'only' } as const
      return runner.ask({ ...request, account }, 0)
    }),
  )
  for (const [at, { matched, request }] of checks.entries()) {
    const result = results[at]
    const raised =
      result?.type === 'answer' && result.limitStates !== undefined
        ? matched.confirmGrants?.(result.limitStates, !isInexact(result.consistency))
        : undefined
    Object.assign(matched, raised, { confirmGrants: undefined })
    Object.assign(request, { limits: matched.limits })
  }
}
