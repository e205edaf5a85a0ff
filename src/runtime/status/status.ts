import type { Rejection } from '../../core/limiter/check.ts'
import type { Rule } from '../../core/limiter/policy.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { LimitsInput } from '../../rules/limits-input.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { Timeline } from '../../telemetry/timeline/timeline.ts'
import { unknownRule } from '../checks/unknown-rule.ts'
import type { JoinProblems } from '../cluster/join-problems.ts'
import type { StartGuard } from '../cluster/start-guard.ts'
import type { Driver } from '../driver.ts'
import type { ClusterStatus, KeyInspection, NodeStatus, Readiness } from '../node-api.ts'
import { clusterStatus } from './cluster-status.ts'
import { inspectKeyOfRule } from './key-inspection.ts'
import { nodeStatus } from './node-status.ts'
import { noticeableOvershoots } from './noticeable-overshoots.ts'
import { OvershootForwards } from './overshoot-forwards.ts'

export interface StatusDependencies {
  readonly driver: Driver
  readonly metrics: Pick<Metrics, 'checks'>
  readonly timeline: Pick<Timeline, 'missing'>
  readonly joinProblems: JoinProblems
  /** See `ClusterSettings.waitForSeeds`. */
  readonly waitsForSeeds?: boolean | undefined
  /** See `Network.lacksKey`. */
  readonly lacksKey?: boolean | undefined
  /** Whether applications have waited long enough for this node. Default: they wait until it is ready. */
  readonly isWaitOver?: (() => boolean) | undefined
}

/** What a node knows about itself, its rules and its cluster. It asks no other node. */
export class Status {
  readonly overshootForwards: OvershootForwards
  /** Absent without a secret file. */
  startGuard: StartGuard | undefined
  readonly #dependencies: StatusDependencies
  readonly #driver: Driver
  #rulesError: string | null = null

  constructor(dependencies: StatusDependencies) {
    this.#dependencies = dependencies
    this.#driver = dependencies.driver
    this.overshootForwards = new OvershootForwards(this.#driver, dependencies.metrics.checks)
  }

  get name(): string {
    return this.#driver.name
  }

  get joinProblems(): JoinProblems {
    return this.#dependencies.joinProblems
  }

  get book(): RuleBook {
    return this.#driver.book
  }

  get nowMs(): number {
    return this.#driver.timeMs()
  }

  rule(name: string): Rule | undefined {
    const rule = this.#driver.core.limiter.rule(name)?.rule
    return rule?.hasUnknownLimits ? undefined : rule
  }

  get rulesError(): string | null {
    return this.#rulesError
  }

  /** Records the result of a reload: why the rules cannot be used, or null. */
  setRulesError(error: string | null): void {
    this.#rulesError = error
  }

  readiness(): Readiness {
    const { waitsForSeeds = true } = this.#dependencies
    const { membership, seedContact } = this.#driver.core.replica
    if (membership.self.state === 'left') return { ready: false, state: 'leaving' }
    const ready = this.isReadyButForSeeds && (seedContact.wasComplete || !waitsForSeeds)
    return { ready, state: ready ? 'active' : 'joining' }
  }

  /** Whether silent seeds may still delay the start. */
  get waitsForSeeds(): boolean {
    const { waitsForSeeds = true, isWaitOver } = this.#dependencies
    return waitsForSeeds && isWaitOver?.() !== true
  }

  /** Whether the node is ready, or only waits for silent seeds. */
  get isReadyButForSeeds(): boolean {
    const { membership, refusals, isTakingOver } = this.#driver.core.replica
    const isAlone =
      this.#dependencies.lacksKey === true || refusals.isRefused || this.startGuard?.isHeld === true
    return membership.self.state !== 'joining' && !isTakingOver && !isAlone
  }

  /** Whether an application that waits for this node may start. */
  get hasStarted(): boolean {
    if (this.startGuard?.isHeld) return false
    return this.#dependencies.isWaitOver?.() === true || this.readiness().ready
  }

  cluster(): ClusterStatus {
    return clusterStatus(this.#driver.core.replica, this.#driver.timeMs())
  }

  node(): NodeStatus {
    const { driver, metrics, timeline, joinProblems } = this.#dependencies
    const own = {
      ...this.readiness(),
      rules: { version: driver.book.version, refused: this.#rulesError },
      lagMs: driver.load.lagMsMax,
      clockErrorMs: driver.clockErrorMs,
      joinProblems: joinProblems.current,
      overloaded: metrics.checks.recentAnswers.overloaded,
      unknownRules: [...metrics.checks.unknownRules.checksByName.keys()],
      overshootForwards: this.overshootForwards.recent(),
      noticeableOvershoots: noticeableOvershoots(driver),
      missing: timeline.missing,
    }
    return nodeStatus(driver.core, own, driver.timeMs())
  }

  /** The counts of a key at this node, for operators. */
  inspect(
    rule: string,
    key: string,
    descriptor: (name: string) => string | undefined = () => undefined,
    tier?: string,
    limits?: LimitsInput,
  ): KeyInspection | Rejection {
    const { core, book } = this.#driver
    const inspection = inspectKeyOfRule(
      core,
      book,
      { rule, key, descriptor, tier, limits },
      this.#driver.timeMs(),
    )
    return inspection ?? unknownRule(rule, book, core.replica.peerMetadata.areRulesDiffering)
  }
}
