import { type KeyQueues, Place, type WaitReason } from '../../../cluster/routing/key-queues.ts'
import type { CheckRequest } from '../../core/limiter/check.ts'
import type { Node } from '../../core/node/node.ts'
import { ruleNameOf } from '../../rules/book/counter-name.ts'
import type { Flow } from '../../rules/evaluation/backend.ts'

/** Maximum time for which a request waits for the owners of its former counts. */
const CARRIED_USE_MS_MAX = 250
/** The same for earlier requests. It lets one of them wait for former counts, and then for a forward. */
const TURN_MS_MAX = 2 * CARRIED_USE_MS_MAX

export interface TurnHost {
  readonly core: Node
  readonly isStopped: boolean
  timeMs(): number
  flushSoon(): void
}

type KeyRequest = Pick<CheckRequest, 'rule' | 'key' | 'timeoutMs'>

/** All counters of a rule share the queue of a key. An internal counter, such as that of blocks, has its own. */
export function queueKeyOf({ rule, key }: KeyRequest): string {
  return `${rule.startsWith('~') ? rule : ruleNameOf(rule)} ${key}`
}

/** Lets a client's request await its place in `KeyQueues`. Later requests of the key wait until `end`. */
export class Turn {
  readonly #host: TurnHost
  readonly #queues: KeyQueues
  readonly #place: Place
  readonly #isQueued: boolean
  readonly #arrivedMs: number
  readonly #timeoutMs: number | undefined
  #resume: ((isInTime: boolean) => void) | undefined
  /** Whether the request goes on without something that it should have waited for. */
  isDegraded = false

  constructor(host: TurnHost, request: KeyRequest) {
    this.#host = host
    this.#queues = host.core.replica.keyQueues
    this.#arrivedMs = host.timeMs()
    this.#timeoutMs = request.timeoutMs
    this.#place = new Place(queueKeyOf(request), (isOverdue) => this.#resume?.(!isOverdue))
    this.#isQueued = this.#queues.add(this.#place)
  }

  /** What the waits have left of the request's timeout. */
  get timeoutMs(): number | undefined {
    return this.#timeoutMs && Math.max(1, this.#arrivedMs + this.#timeoutMs - this.#host.timeMs())
  }

  /** Waits until the earlier requests of the key are sent or decided. */
  *waitUntilFirst(): Flow<void> {
    const { ahead, key } = this.#place
    if (this.#isQueued ? ahead !== undefined : this.#queues.has(key))
      yield* this.#wait('turn', this.#arrivedMs + TURN_MS_MAX)
  }

  /** Returns whether the fetch has ended in time. */
  waitForCarriedUse(fetch: Promise<unknown>): Flow<boolean> {
    return this.#wait('carried use', this.#host.timeMs() + CARRIED_USE_MS_MAX, fetch)
  }

  /** Returns false if the deadline comes first, the queues are full, or the node stops. */
  *#wait(reason: WaitReason, latestMs: number, work?: Promise<unknown>): Flow<boolean> {
    const host = this.#host
    // The other half of the timeout is for the owner.
    const halfMs = (this.#timeoutMs ?? Number.POSITIVE_INFINITY) / 2
    const untilMs = Math.min(latestMs, this.#arrivedMs + Math.floor(halfMs))
    let isInTime = false
    if (this.#isQueued && !host.isStopped && host.timeMs() < untilMs) {
      // A flush sets the timer for the next deadline.
      if (untilMs < this.#queues.nextDeadlineMs) host.flushSoon()
      this.#queues.wait(this.#place, reason, untilMs)
      isInTime = (yield new Promise<boolean>((resolve) => {
        this.#resume = resolve
        void work?.then(() => resolve(true))
      })) as boolean
      this.#queues.wait(this.#place, 'reply')
    }
    this.isDegraded ||= !isInTime
    return isInTime
  }

  /** A second call does nothing. */
  end(): void {
    this.#queues.remove(this.#place, this.#host.timeMs())
  }
}
