import type { Random } from '../../../cluster/random.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import type { Simulation } from '../../../sim/engine/simulation.ts'
import type {
  BucketAction,
  QuotaSession,
  TokenBucket,
} from '../../../src/protocols/envoy/quota-protocol.ts'
import type { Quotas } from '../../../src/protocols/envoy/quotas/quotas.ts'

const BUCKET = [{ key: 'user', value: 'ann' }]
const REPORT_MS = 5_000

/** What the Envoys of a simulation share. */
export interface EnvoyWorld {
  readonly world: Simulation
  readonly random: Random
  /** Undefined while the node is down. */
  quotasOf(node: NodeId): Quotas | undefined
  /** Share of the messages in both directions that are lost. */
  readonly loss: number
  /** `isAssigned`: false if it has passed before the first assignment of a bucket. */
  onAdmitted(isAssigned: boolean): void
  /** A bucket gets tokens that no refill has brought. */
  onNewTokens(tokens: number): void
}

/**
 * One bucket of Envoy, as `test/e2e/envoy-quota-filter.nightly.test.ts` records it. It allows requests
 * before its first assignment, and denies them after an expired one.
 */
export class EnvoyModel {
  /** Requests per second. */
  demand = 0
  readonly #context: EnvoyWorld
  #stream:
    | { readonly node: NodeId; readonly quotas: Quotas; readonly session: QuotaSession }
    | undefined
  #usage: { allowed: number; denied: number; sinceMs: number } | undefined
  #bucket: { limit: TokenBucket; tokens: number; atMs: number; untilMs: number } | undefined

  constructor(context: EnvoyWorld) {
    this.#context = context
    this.#after(context.random.nextInt(REPORT_MS), () => this.#reportAgain())
    this.#after(context.random.nextInt(100), () => this.#requestAgain())
  }

  /** The limit that it enforces at present. */
  get limit(): TokenBucket | undefined {
    const bucket = this.#bucket
    return bucket && this.#context.world.nowMs < bucket.untilMs ? bucket.limit : undefined
  }

  /** Forgets everything. */
  restart(): void {
    this.cutStream()
    this.#usage = this.#bucket = undefined
  }

  cutStream(): void {
    this.#stream?.session.onClose()
    this.#stream = undefined
  }

  #after(ms: number, happen: () => void): void {
    const { world } = this.#context
    world.scheduleAt(world.nowMs + ms, happen)
  }

  #requestAgain(): void {
    if (this.demand > 0) this.#request()
    const meanMs = this.demand > 0 ? 1_000 / this.demand : 100
    this.#after((meanMs * (500 + this.#context.random.nextInt(1_001))) / 1_000, () =>
      this.#requestAgain(),
    )
  }

  #request(): void {
    const { nowMs } = this.#context.world
    const isNew = this.#usage === undefined
    const usage = this.#usage ?? { allowed: 0, denied: 0, sinceMs: nowMs }
    this.#usage = usage
    const bucket = this.#refilled()
    const isAllowed = bucket === undefined || (nowMs < bucket.untilMs && bucket.tokens >= 1)
    if (isAllowed && bucket !== undefined) bucket.tokens -= 1
    if (isAllowed) this.#context.onAdmitted(bucket !== undefined)
    usage[isAllowed ? 'allowed' : 'denied'] += 1
    if (isNew) this.#report()
  }

  #refilled() {
    const bucket = this.#bucket
    if (bucket === undefined) return undefined
    const { nowMs } = this.#context.world
    const { burst, tokensPerFill, fillSeconds } = bucket.limit
    const refilled = ((nowMs - bucket.atMs) * tokensPerFill) / fillSeconds / 1_000
    bucket.tokens = Math.min(burst, bucket.tokens + refilled)
    bucket.atMs = nowMs
    return bucket
  }

  #reportAgain(): void {
    this.#report()
    this.#after(REPORT_MS, () => this.#reportAgain())
  }

  #report(): void {
    const { nowMs } = this.#context.world
    if (this.#usage === undefined) return
    const { allowed, denied, sinceMs } = this.#usage
    this.#usage = { allowed: 0, denied: 0, sinceMs: nowMs }
    const elapsedMs = Math.floor((nowMs - sinceMs) / 1_000) * 1_000
    const usages = [{ bucket: BUCKET, elapsedMs, allowed, denied }]
    const session = this.#connect()
    if (!this.#isLost()) session?.onReport({ domain: 'shop', usages })
  }

  #connect(): QuotaSession | undefined {
    const { world, random, quotasOf } = this.#context
    if (this.#stream && quotasOf(this.#stream.node) === this.#stream.quotas)
      return this.#stream.session
    const node = world.liveNodes[random.nextInt(world.liveNodes.length)] as NodeId
    const quotas = quotasOf(node)
    const session = quotas?.open({
      address: node,
      send: (actions) => {
        const isOpen = () => this.#stream?.session === session
        for (const action of this.#isLost() ? [] : actions)
          this.#after(1, () => isOpen() && this.#apply(action))
      },
    })
    this.#stream = quotas && session && { node, quotas, session }
    return session
  }

  #isLost(): boolean {
    return this.#context.random.nextInt(1_000) < this.#context.loss * 1_000
  }

  #apply(action: BucketAction): void {
    if (action.type === 'abandon') this.#usage = this.#bucket = undefined
    if (action.type === 'abandon' || this.#usage === undefined) return
    if (typeof action.limit === 'string')
      throw new Error(`the bucket has a limit, not ${action.limit}`)
    const { nowMs } = this.#context.world
    const { limit } = action
    const untilMs = nowMs + action.forSeconds * 1_000
    const former = this.#refilled()
    const isRunning = former !== undefined && nowMs < former.untilMs
    if (
      isRunning &&
      former.limit.burst === limit.burst &&
      former.limit.tokensPerFill === limit.tokensPerFill
    ) {
      former.untilMs = untilMs
      return
    }
    const tokens = isRunning
      ? Math.floor((limit.burst * former.tokens) / former.limit.burst)
      : limit.burst
    if (!isRunning || limit.burst > former.limit.burst) this.#context.onNewTokens(limit.burst)
    this.#bucket = { limit, tokens, atMs: nowMs, untilMs }
  }
}
