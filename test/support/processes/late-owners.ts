import { metricOf } from '../telemetry/metric-values.ts'

// On a busy machine, the owner of a key may answer too late. Another node then decides with fewer
// counts, as docs/reference/guarantees.md allows.

/** Flags for the longest wait for an owner. It still drops a check that it reads over a second late. */
export const PATIENT_FORWARDS: readonly string[] = ['--forward-timeout-ms', '2000']

const ATTEMPTS_MAX = 10

interface Listener {
  readonly admin: string
}

/**
 * Runs the assertions again if they fail while an owner was late. Each attempt needs its own keys. A
 * failure without a late owner counts at once.
 */
export async function repeatIfLate(
  nodes: readonly Listener[],
  attempt: (number: number) => Promise<void>,
): Promise<void> {
  for (let number = 1; ; number++) {
    const before = await lateChecks(nodes)
    try {
      return await attempt(number)
    } catch (error) {
      if (number === ATTEMPTS_MAX || (await lateChecks(nodes)) === before) throw error
    }
  }
}

async function lateChecks(nodes: readonly Listener[]): Promise<number> {
  let count = 0
  for (const { admin } of nodes) {
    const metrics = await (await fetch(`${admin}/metrics`)).text()
    count += metricOf(metrics, 'rate_limiter_forward_total', 'result="timeout"') || 0
    count += metricOf(metrics, 'rate_limiter_fallbacks_total') || 0
  }
  return count
}
