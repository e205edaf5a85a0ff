import { pino } from 'pino'
import type { Membership } from '../../../cluster/membership/membership.ts'
import { seededRandom } from '../../../cluster/random.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { Discovery } from '../../../cluster/transport.ts'
import { withInternalRules } from '../../../src/core/limiter/adjustments/settlement.ts'
import type { Answer, CheckRequest } from '../../../src/core/limiter/check.ts'
import { Node } from '../../../src/core/node/node.ts'
import { EnvoyLimits } from '../../../src/protocols/envoy/envoy-limits.ts'
import { readEnvoySettings } from '../../../src/protocols/envoy/settings.ts'
import { Shedding } from '../../../src/protocols/server/overload/shedding.ts'
import type { RuleBook } from '../../../src/rules/book/rule-book.ts'
import type { CheckObserver } from '../../../src/rules/evaluation/check-observer.ts'
import type { RequestFacts } from '../../../src/rules/matching/request-facts.ts'
import { Checks } from '../../../src/runtime/checks/checks.ts'
import { ReservationIds } from '../../../src/runtime/checks/reservation-ids.ts'
import type { ClusterAdmin } from '../../../src/runtime/cluster/cluster-admin.ts'
import type { ClusterQueries } from '../../../src/runtime/cluster/cluster-queries.ts'
import type { Driver } from '../../../src/runtime/driver.ts'
import { openRuntime } from '../../../src/runtime/open-runtime.ts'
import type { Status } from '../../../src/runtime/status/status.ts'
import { createMetrics, type Metrics } from '../../../src/telemetry/metrics/metrics.ts'
import { Timeline } from '../../../src/telemetry/timeline/timeline.ts'
import { memberRecord, nodeOptions } from '../core/nodes.ts'

export interface MemoryNodeOptions {
  readonly metrics?: Metrics
  readonly discovery?: Discovery
  readonly keysMax?: number
  readonly tenantKey?: string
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
    // The driver returns everything that is not pending as it is.
    return answer as never
  }
}

/**
 * The production node without peers and in virtual time. The answers for keys in `remote` are
 * promises that wait for `deliver`, like those for keys of another owner.
 */
export class MemoryNode {
  readonly #core: CoreNode
  readonly remote: Set<string>
  readonly membership: Membership
  readonly metrics: Metrics
  readonly timeline = new Timeline()
  readonly driver: Driver
  readonly status: Status
  readonly clusterAdmin: ClusterAdmin
  readonly queries: ClusterQueries
  readonly shedding: Shedding
  readonly checks: Checks

  constructor(book: RuleBook, dependencies: MemoryNodeOptions = {}) {
    const { keysMax = 1_000, metrics = createMetrics({ book }), discovery } = dependencies
    const self = memberRecord('id-1', 'joining', { name: 'n1' })
    const description = { rules: book.version, gossipIntervalMs: 500, fanout: 3 }
    const options = nodeOptions(withInternalRules(book.coreRules), { self, keysMax, description })
    const core = new CoreNode(options, seededRandom(1), START_MS)
    const { driver, status, clusterAdmin, queries } = openRuntime({
      core,
      book,
      clock: { nowMs: () => core.nowMs },
      log: pino({ level: 'silent' }),
      recorders: { metrics, timeline: this.timeline, tracing: undefined, tick: () => undefined },
      discovery,
    })
    this.metrics = metrics
    this.driver = driver
    this.status = status
    this.clusterAdmin = clusterAdmin
    this.queries = queries
    this.shedding = new Shedding(metrics.rejectedRequests, dependencies.tenantKey)
    this.checks = new Checks({
      driver,
      queries,
      reservationIds: new ReservationIds(new Uint8Array(32)),
      metrics,
      shedding: this.shedding,
      observer: dependencies.observer,
    })
    this.#core = core
    this.remote = core.remoteKeys
    this.membership = core.replica.membership
  }

  get book(): RuleBook {
    return this.driver.book
  }

  readonly check: Checks['check'] = (check) => this.checks.check(check)
  readonly checkRequest = (facts: RequestFacts, cost?: number) => this.checks.check({ facts, cost })
  readonly adjust: Checks['adjust'] = (action, check) => this.checks.adjust(action, check)
  readonly reserve: Checks['reserve'] = (check, forMs) => this.checks.reserve(check, forMs)
  readonly settle: Checks['settle'] = (id, cost) => this.checks.settle(id, cost)
  readonly inspect: Status['inspect'] = (...key) => this.status.inspect(...key)

  /** What answers Envoy for this node. `variables`: the settings of envoyproxy/ratelimit. */
  envoyLimits(variables: Readonly<Record<string, string>> = {}): EnvoyLimits {
    const { checks, driver, status, metrics, shedding } = this
    const settings = readEnvoySettings(variables)
    return new EnvoyLimits({ checks, driver, status, metrics, shedding, settings })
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
