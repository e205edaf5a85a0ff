import type { NodeId } from '../../crdt/node-id.ts'
import { pushedCounts } from '../anti-entropy/push.ts'
import type { Membership } from '../membership/membership.ts'
import type { Outbox } from '../outbox.ts'
import type { ReplicatedState, ScanCursor } from '../replicated-state.ts'
import type { ReplicaSets } from '../replication/replica-sets.ts'
import type { WorkBudget } from '../scheduler/work-budget.ts'

export interface PushDependencies {
  readonly membership: Membership
  readonly replicaSets: ReplicaSets
  readonly state: ReplicatedState
  readonly outbox: Outbox
  readonly budget: WorkBudget
  /** Whether earlier messages still wait to be sent to this peer. Default: never. */
  readonly isCongested?: ((peer: NodeId) => boolean) | undefined
}

/** A reason to send the counts of many keys. */
export interface PushJob {
  /** Called in each tick. Returns the pass that the job needs, and a new one to begin again. */
  plan(nowMs: number): Pass | undefined
}

/** One reading of the tables, the slowest limits first. The counts of fast limits expire within a minute. */
export interface Pass {
  /** The `Pusher` advances it. */
  state: 'new' | 'begun' | 'done'
  readonly limits: 'slow' | 'all'
  /** The fewest rows of a batch, even if it then takes longer than a step should. Default: the budget decides. */
  readonly rowsMin?: number
  recipientsOf(hashHi: number, limit: 'slow' | 'fast', nowMs: number): readonly NodeId[]
  /** The receivers. The next batch waits while one receiver has too many unsent frames. */
  peers(nowMs: number): readonly NodeId[]
  /** Whether it pauses for another reason, such as a missing confirmation. */
  isWaiting?(nowMs: number): boolean
  afterBatch?(hasUnreadRows: boolean, nowMs: number): void
}

const FIRST_ROW: ScanCursor = { rule: 0, row: 0 }

/**
 * Sends one batch in each tick, for the first job that needs a pass. Whenever that is another pass than in
 * the last tick, it begins at the first row. Counts that arrive twice change nothing.
 */
export class Pusher {
  readonly #dependencies: PushDependencies
  readonly #jobs: readonly PushJob[]
  #pass: Pass | undefined
  #cursor = FIRST_ROW
  #tickedMs = 0

  /** `jobs`: the most urgent first. */
  constructor(dependencies: PushDependencies, jobs: readonly PushJob[]) {
    this.#dependencies = dependencies
    this.#jobs = jobs
  }

  /** Whether work is in progress that needs the next tick. */
  get isActive(): boolean {
    return this.#pass !== undefined && !this.#pass.isWaiting?.(this.#tickedMs)
  }

  tick(nowMs: number): void {
    const { budget, isCongested = () => false } = this.#dependencies
    const passes = this.#jobs.map((job) => job.plan(nowMs))
    const pass = passes.find((one) => one !== undefined && one.state !== 'done')
    if (pass !== this.#pass) this.#cursor = FIRST_ROW
    this.#pass = pass
    this.#tickedMs = nowMs
    if (pass === undefined || pass.isWaiting?.(nowMs) || pass.peers(nowMs).some(isCongested)) return
    let rows = budget.take('push', nowMs)
    if (rows === 0) return
    while (rows < (pass.rowsMin ?? 0)) rows += budget.take('push', nowMs)
    this.#sendBatch(pass, rows, nowMs)
  }

  #sendBatch(pass: Pass, rows: number, nowMs: number): void {
    const { state, outbox } = this.#dependencies
    const limit = this.#cursor.isPastSlowLimits ? 'fast' : 'slow'
    const recipientsOf = (hashHi: number) => pass.recipientsOf(hashHi, limit, nowMs)
    const { counts, next } = state.nextCountsByRecipient(recipientsOf, this.#cursor, rows, nowMs)
    for (const [peer, messages] of counts)
      for (const some of messages) outbox.send(peer, pushedCounts(some))
    // The tables could not be read yet.
    if (next === this.#cursor) return
    const isDone = next === undefined || (pass.limits === 'slow' && next.isPastSlowLimits)
    pass.state = isDone ? 'done' : 'begun'
    this.#cursor = next ?? FIRST_ROW
    pass.afterBatch?.(next !== undefined, nowMs)
  }
}
