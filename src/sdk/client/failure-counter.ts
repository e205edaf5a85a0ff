import { REPORTED_FAILURES_MAX } from '../../protocols/http/failure-report.ts'
import { isTransient } from './http/outcome.ts'
import type { Upstream } from './routing/upstream.ts'

/** An overloaded node fails and answers in turn. A client sends at most one report in this time. */
const REPORT_PAUSE_MS = 1_000
const COUNTED = 204

/**
 * Counts the checks that `onFailure` has decided and the requests from an untrusted proxy, and reports
 * them to a node that answers.
 */
export class FailureCounter {
  total = 0
  readonly #unreported = { count: 0, untrustedProxy: 0 }
  #pausedUntilMs = Number.NEGATIVE_INFINITY

  add(checks: number): void {
    this.total += checks
    this.#unreported.count += checks
  }

  addUntrustedProxy(): void {
    this.#unreported.untrustedProxy += 1
  }

  /**
   * A number that the node does not confirm stays for the next report, so it may arrive twice. With
   * `waitMs`, the report ends within that time, and its promise is returned.
   */
  reportTo(upstream: Upstream, waitMs?: number): Promise<void> | undefined {
    const unreported = this.#unreported
    if (unreported.count + unreported.untrustedProxy === 0) return undefined
    const nowMs = performance.now()
    if (upstream.refusesReports || nowMs < this.#pausedUntilMs) return undefined
    this.#pausedUntilMs = nowMs + REPORT_PAUSE_MS
    const field = unreported.count > 0 ? 'count' : 'untrustedProxy'
    const number = Math.min(unreported[field], REPORTED_FAILURES_MAX)
    unreported[field] -= number
    const body = JSON.stringify({ count: 0, [field]: number })
    const report = upstream.sendReport(body, waitMs).then((status) => {
      if (status === COUNTED) return
      unreported[field] += number
      upstream.refusesReports = status !== undefined && !isTransient(status)
    })
    return waitMs === undefined ? undefined : report
  }
}
