import type { Logger } from 'pino'
import type { Refusals } from '../../../cluster/membership/refusals.ts'
import type { KeyringStatus } from '../../runtime/node-api.ts'
import type { Status } from '../../runtime/status/status.ts'
import type { StartProblem } from '../../telemetry/metrics/start-metrics.ts'

/** A node in a healthy cluster has joined by then, or makes progress. */
export const USUAL_START_MS = 5_000
const EXAMINE_INTERVAL_MS = 1_000

interface StartProblemsDependencies {
  readonly status: Pick<Status, 'readiness' | 'node' | 'joinProblems' | 'startGuard'>
  readonly refusals: Pick<Refusals, 'addresses'>
  /** Absent without a secret file. */
  readonly keyring?: { readonly status: KeyringStatus } | undefined
  readonly log: Logger
}

/** Finds out why a node does not become ready, and logs each new cause. */
export class StartProblems {
  /** A secret file that the node refuses counts even if it is ready, because each new node gets that file. */
  current: StartProblem | undefined
  readonly #dependencies: StartProblemsDependencies
  #nextMs: number

  constructor(dependencies: StartProblemsDependencies, nowMs: number) {
    this.#dependencies = dependencies
    this.#nextMs = nowMs + USUAL_START_MS
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextMs) return
    this.#nextMs = nowMs + EXAMINE_INTERVAL_MS
    const { status, refusals, keyring, log } = this.#dependencies
    const isJoining = status.readiness().state === 'joining'
    const refused = keyring?.status.refused
    const ofKey: StartProblem | undefined = refused
      ? { cause: 'secret', detail: refused }
      : undefined
    // A deployment without quotas goes on. Nodes with the wrong key are ready as soon as they outnumber the others.
    const isStillRefused = this.current?.cause === 'refused' && refusals.addresses.length > 0
    const former = isStillRefused ? this.current : undefined
    const problem = ofKey ?? (isJoining ? this.#whyNotJoined() : undefined) ?? former
    if (isJoining && problem !== undefined && problem.cause !== this.current?.cause) {
      const { cause, detail } = problem
      log.warn(
        { event: 'start_problem', cause },
        `the node cannot join, and limits by itself: ${detail}`,
      )
    }
    this.current = problem
  }

  #whyNotJoined(): StartProblem | undefined {
    const { status } = this.#dependencies
    const { joinProblems } = status
    const { isRefused, refusals: [refusal] = [] } = status.node()
    if (isRefused) {
      const { reason, detail = 'other nodes refuse it' } = refusal ?? {}
      return { cause: reason === 'clock' ? 'clock' : 'refused', detail }
    }
    if (status.startGuard?.isLockedOut) {
      const detail =
        'running nodes refuse it: give all nodes the same cluster key, clusterName and allowPeers'
      return { cause: 'refused', detail }
    }
    if (joinProblems.hasFoundMember) return undefined
    const { unresolved, current } = joinProblems
    if (unresolved !== undefined) return { cause: 'dns', detail: unresolved }
    const example = current[0] === undefined ? '' : `: ${current[0].detail}`
    const detail = `no other node answers at its seeds${example}. Start them, or open their port for nodes`
    return { cause: 'peers', detail }
  }
}
