import { pino } from 'pino'
import type { Membership } from '../../cluster/membership/membership.ts'
import { seededRandom } from '../../cluster/random.ts'
import type { Replica } from '../../cluster/replica.ts'
import type { Discovery } from '../../cluster/transport.ts'
import type { Answer, CheckRequest } from '../../src/core/limiter/check.ts'
import { withInternalRules } from '../../src/core/limiter/settlement.ts'
import { Node } from '../../src/core/node/node.ts'
import type { CheckObserver } from '../../src/rules/evaluation/check-observer.ts'
import type { RuleBook } from '../../src/rules/rule-book.ts'
import { ReservationIds } from '../../src/runtime/checks/reservations.ts'
import { Runtime } from '../../src/runtime/runtime.ts'
import { createMetrics } from '../../src/telemetry/metrics/metrics.ts'
import { memberRecord, nodeOptions } from './nodes.ts'

export interface MemoryNodeOptions {
  readonly metrics?: ReturnType<typeof createMetrics>
  readonly discovery?: Discovery
  readonly keysMax?: number
  readonly observer?: CheckObserver
}

const START_MS = 1_000_000

/** Decides the checks of `remoteKeys` only when a test calls the functions in `waiting`. */
class CoreNode extends Node {
  nowMs = START_MS
  readonly remoteKeys = new Set<string>()
  waiting: (() => void)[] = []

  override check(request: CheckRequest, nowMs: number): ReturnType<Node['check']> {
    if (!this.remoteKeys.has(request.key) || this.validate(request) !== undefined) {
      return super.check(request, nowMs)
    }
    const answer = new Promise<Answer>((resolve) => {
      const decide = () => super.check(request, nowMs) as Answer
      this.waiting.push(() => resolve({ ...decide(), owner: 'n2' }))
    })
    // The runtime returns everything that is not pending as it is.
    return answer as never
  }
}

/**
 * The production node without peers and in virtual time. The answers for keys in `remote` are
 * promises that wait for `deliver`, like those for keys of another owner.
 */
export class MemoryNode extends Runtime {
  readonly #core: CoreNode
  readonly remote: Set<string>
  readonly membership: Membership

  constructor(book: RuleBook, { keysMax = 1_000, ...dependencies }: MemoryNodeOptions = {}) {
    const self = memberRecord('id-1', 'joining', { name: 'n1' })
    const description = { rules: book.version, gossipIntervalMs: 500, fanout: 3 }
    const options = nodeOptions(withInternalRules(book.coreRules), { self, keysMax, description })
    const core = new CoreNode(options, seededRandom(1), START_MS)
    super({
      node: core,
      book,
      clock: { nowMs: () => core.nowMs },
      metrics: createMetrics({ book }),
      log: pino({ level: 'silent' }),
      reservationIds: new ReservationIds(new Uint8Array(32)),
      ...dependencies,
    })
    this.#core = core
    this.remote = core.remoteKeys
    this.membership = core.replica.membership
  }

  get modifiers(): Node['modifiers'] {
    return this.#core.modifiers
  }

  get replica(): Replica {
    return this.#core.replica
  }

  get nowMs(): number {
    return this.#core.nowMs
  }

  set nowMs(nowMs: number) {
    this.#core.nowMs = nowMs
  }

  /** Adds n2, which is heard once, and lets ten seconds pass. */
  addDeadMember(): void {
    this.membership.merge(memberRecord('id-2', 'active', { name: 'n2' }), this.nowMs)
    for (const passedMs of [5_000, 5_000]) {
      this.nowMs += passedMs
      this.membership.tick(this.nowMs)
    }
  }

  /** The number of checks that wait for `deliver`. */
  get waiting(): number {
    return this.#core.waiting.length
  }

  /** Answers the waiting checks, the latest first: answers of several owners come in any order. */
  deliver(): void {
    for (const answer of this.#core.waiting.splice(0).reverse()) answer()
  }
}
