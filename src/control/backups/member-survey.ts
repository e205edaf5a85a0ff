import { setTimeout as pause } from 'node:timers/promises'
import { type NodeId, startOfIncarnation } from '../../../crdt/node-id.ts'
import type { NodeReport } from '../../runtime/cluster/cluster-queries.ts'
import type { Runtime } from '../../runtime/open-runtime.ts'
import type { ManagedLimits } from '../managed/managed-limits.ts'
import { type MemberState, STATE_QUERY } from '../state-query.ts'
import { ClusterNotReadyError } from './backup-error.ts'

const RETRY_MS = 1_000
const NAMES_MAX = 10

/** All members of one ring. This node is the first. */
export interface Survey {
  readonly view: number
  readonly members: readonly NodeReport<MemberState>[]
  readonly firstStartMs: number
  readonly sinceMs: number
}

export type SurveyRuntime = Pick<Runtime, 'driver' | 'status' | 'queries'>

/**
 * Finds out whether all members answer and agree on the ring. Only then does each key have one owner that
 * can give its counts, and known replicas that can take them.
 */
export class MemberSurvey {
  readonly #runtime: SurveyRuntime

  constructor(runtime: SurveyRuntime, limits: ManagedLimits) {
    this.#runtime = runtime
    runtime.queries.answer(STATE_QUERY, async ({ isAfterRestore }) => {
      if (isAfterRestore) runtime.driver.onCountsRestored()
      // A member answers only when all limits that it has received are in force.
      await limits.settled()
      return this.#ownState(limits.store.isComplete)
    })
  }

  /** Throws `ClusterNotReadyError`. `isAfterRestore`: members have merged counts. */
  async take({ isAfterRestore = false } = {}): Promise<Survey> {
    const { driver, queries } = this.#runtime
    this.#assertReady()
    const { reports: members, missing } = await queries.ask(STATE_QUERY, { isAfterRestore })
    if (missing.length > 0) throw noAnswerError(missing)
    const { view, members: ring } = driver.core.replica.membership.placement
    const hasReported = (id: NodeId) => members.some((member) => member.id === id)
    const silent = ring.filter((id) => !hasReported(id))
    if (silent.length > 0) throw noAnswerError(silent.map((id) => this.nameOf(id)))
    if (members.some(({ value }) => value.view !== view)) throw changingError()
    const first = (name: 'firstStartMs' | 'sinceMs') =>
      Math.min(...members.map(({ value }) => value[name]))
    return { view, members, firstStartMs: first('firstStartMs'), sinceMs: first('sinceMs') }
  }

  /** Repeats `attempt` while it fails for a reason that may pass, until `waitMs` after its first failure. */
  async retry<Result>(waitMs: number, attempt: () => Promise<Result>): Promise<Result> {
    const { driver } = this.#runtime
    let endMs: number | undefined
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        endMs ??= driver.timeMs() + waitMs
        if (!mayPass(error) || driver.timeMs() >= endMs) throw error
      }
      await pause(RETRY_MS)
    }
  }

  nameOf(id: NodeId): string {
    return this.#runtime.driver.core.replica.membership.record(id)?.name ?? id
  }

  #assertReady(): void {
    const { state } = this.#runtime.status.readiness()
    if (state === 'active') return
    const isLasting = state === 'leaving'
    throw new ClusterNotReadyError(`this node is ${state}: ask another one`, { isLasting })
  }

  #ownState(hasAllLimits: boolean): MemberState {
    const { core, book } = this.#runtime.driver
    const { membership, regions } = core.replica
    const hasLeft = (id: NodeId) => membership.record(id)?.state === 'left'
    const isHealing =
      membership.ring.beforeReturns !== undefined &&
      membership.unreachable(this.#runtime.driver.timeMs()).size === 0
    // A member that is unreachable may return with its counts.
    const startsMs = membership.records
      .filter(({ state }) => state !== 'left')
      .map(({ incarnation }) => startOfIncarnation(incarnation))
    const scopes = core.limiter.actors.scopes().filter(({ fromMs }) => fromMs > 0)
    const firstOf = (some: typeof scopes) =>
      Math.min(...startsMs, ...some.map(({ fromMs }) => fromMs))
    return {
      view: membership.placement.view,
      rules: book.version,
      awaitsCounts: isHealing || membership.linkedPeers().some(hasLeft),
      hasJoiners: membership.joiningPeers().length > 0,
      hasAllLimits,
      needsAllKeys:
        !membership.mode.isPartial || core.limiter.localMode.hasRules || regions.own !== undefined,
      firstStartMs: firstOf(scopes.filter(({ isRestored }) => !isRestored)),
      sinceMs: firstOf(scopes),
    }
  }
}

export function mayPass(error: unknown): boolean {
  return error instanceof ClusterNotReadyError && !error.isLasting
}

export function noAnswerError(names: readonly string[]): ClusterNotReadyError {
  return new ClusterNotReadyError(`${listNames(names)} did not answer: see "weir doctor"`)
}

export function changingError(): ClusterNotReadyError {
  return new ClusterNotReadyError(
    'members or rules keep changing: try again after the deployment, or with a longer --timeout',
  )
}

export function listNames(names: readonly string[]): string {
  const rest = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : ''
  return `${names.toSorted().slice(0, NAMES_MAX).join(', ')}${rest}`
}
