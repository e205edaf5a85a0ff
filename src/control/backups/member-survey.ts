import { setTimeout as pause } from 'node:timers/promises'
import { type NodeId, startOfIncarnation } from '../../../crdt/node-id.ts'
import type { NodeReport } from '../../runtime/cluster/cluster-queries.ts'
import type { Runtime } from '../../runtime/open-runtime.ts'
import type { ManagedLimits } from '../managed/managed-limits.ts'
import { type MemberState, STATE_QUERY } from '../state-query.ts'
import { ClusterNotReadyError, changingError, mayPass, noAnswerError } from './backup-error.ts'

const RETRY_MS = 1_000

/** The states of all members of one ring. */
export interface Survey {
  /** The fingerprint of the ring. */
  readonly view: number
  /** This node is the first. */
  readonly members: readonly NodeReport<MemberState>[]
  /** The earliest `MemberState.firstStartMs` that any member reports. */
  readonly firstStartMs: number
  /** The earliest `MemberState.sinceMs` that any member reports. */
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
      return ownState(runtime.driver, limits.store.isComplete)
    })
  }

  /** Asks all members, or throws `ClusterNotReadyError`. `isAfterRestore` tells them that a backup was merged. */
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
    const firstStartMs = Math.min(...members.map(({ value }) => value.firstStartMs))
    const sinceMs = Math.min(...members.map(({ value }) => value.sinceMs))
    return { view, members, firstStartMs, sinceMs }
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
}

/** This node's answer to a survey. */
function ownState(driver: SurveyRuntime['driver'], hasAllLimits: boolean): MemberState {
  const { limiter, replica } = driver.core
  const { membership, regions } = replica
  const hasSplitJustEnded =
    membership.ring.history.isHealing && membership.unreachable(driver.timeMs()).size === 0
  const hasLeavers = membership.leavingPeers().length > 0
  // A member that is unreachable may return with its counts.
  const members = membership.records.filter(({ state }) => state !== 'left')
  const membersSinceMs = Math.min(
    ...members.map(({ incarnation }) => startOfIncarnation(incarnation)),
  )
  // The processes whose counts this node has. They may have ended.
  const writers = limiter.actors.scopes().filter(({ fromMs }) => fromMs > 0)
  const unrestored = writers.filter(({ isRestored }) => !isRestored)
  return {
    view: membership.placement.view,
    rules: driver.book.version,
    awaitsCounts: hasSplitJustEnded || hasLeavers,
    hasJoiners: membership.joiningPeers().length > 0,
    hasAllLimits,
    needsAllKeys: !membership.mode.isPartial || regions.own !== undefined,
    firstStartMs: Math.min(membersSinceMs, ...unrestored.map(({ fromMs }) => fromMs)),
    sinceMs: Math.min(membersSinceMs, ...writers.map(({ fromMs }) => fromMs)),
  }
}
