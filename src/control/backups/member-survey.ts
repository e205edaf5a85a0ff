import { setTimeout as pause } from 'node:timers/promises'
import { type NodeId, startOfIncarnation } from '../../../crdt/node-id.ts'
import { defineQuery, type NodeReport } from '../../runtime/cluster/cluster-queries.ts'
import { isBoolean, isNumber, isText, withFields } from '../../runtime/cluster/node-reports.ts'
import type { Runtime } from '../../runtime/open-runtime.ts'
import type { ManagedLimits } from '../managed/managed-limits.ts'
import { ClusterNotReadyError } from './backup-error.ts'

/** A member with little processor time needs this long for one step. A silent one is dead by then. */
export const ANSWER_MS = 5_000
const RETRY_MS = 1_000
const NAMES_MAX = 10

export interface MemberState {
  /** The fingerprint of its ring. */
  readonly view: number
  /** The version of its rules. */
  readonly rules: string
  /** Whether it may still get counts from members that have left, or have returned from a split. */
  readonly awaitsCounts: boolean
  readonly hasJoiners: boolean
  readonly hasAllLimits: boolean
  /** Whether it may decide keys of which it would be no replica in a large cluster. */
  readonly needsAllKeys: boolean
  /** The first start of a process of which it knows, without those of restored counts. */
  readonly firstStartMs: number
  /** The same with restored counts. */
  readonly sinceMs: number
}

const STATE = defineQuery({
  subject: 'state for backups',
  isQuestion: withFields<{ isAfterRestore: boolean }>({ isAfterRestore: isBoolean }),
  isReport: withFields<MemberState>({
    view: isNumber,
    rules: isText,
    awaitsCounts: isBoolean,
    hasJoiners: isBoolean,
    hasAllLimits: isBoolean,
    needsAllKeys: isBoolean,
    firstStartMs: isNumber,
    sinceMs: isNumber,
  }),
  timeoutMs: ANSWER_MS,
})

/**
 * Waits until these members enforce all limits that they have received. Returns the names of those that
 * do not in time. It asks for their state, because release 0.6.0 answers that question too.
 */
export async function waitUntilApplied(
  queries: Runtime['queries'],
  members: readonly NodeId[],
  timeoutMs: number,
): Promise<readonly string[]> {
  return (await queries.ask({ ...STATE, timeoutMs }, { isAfterRestore: false }, members)).missing
}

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
    runtime.queries.answer(STATE, async ({ isAfterRestore }) => {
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
    const { reports: members, missing } = await queries.ask(STATE, { isAfterRestore })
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
