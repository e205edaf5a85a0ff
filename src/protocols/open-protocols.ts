import type { Logger } from 'pino'
import type { Control } from '../control/open-control.ts'
import type { Insight } from '../insight/open-insight.ts'
import type { RuleBook } from '../rules/book/rule-book.ts'
import type { Checks } from '../runtime/checks/checks.ts'
import { type CheckInput, isHeld, subjectOf } from '../runtime/checks/rule-evaluator.ts'
import type { Runtime } from '../runtime/open-runtime.ts'
import type { Status } from '../runtime/status/status.ts'
import { registerReadySidecar } from '../telemetry/metrics/start-metrics.ts'
import type { Recorders } from '../telemetry/open-recorders.ts'
import type { Tracing } from '../telemetry/tracing/tracing.ts'
import { isServingEnvoy } from './envoy/settings.ts'
import { Draining } from './http/draining.ts'
import { RateLimitHeaders } from './http/rate-limit-headers.ts'
import { Listeners, type ListenersOptions } from './listeners.ts'
import { liveView } from './live-view.ts'
import type { ProtocolDependencies } from './protocol-server.ts'
import type { Credentials } from './server/auth/credentials.ts'
import { Openings } from './server/openings.ts'
import type { Shedding } from './server/overload/shedding.ts'

/** A node that starts again within its process stays ready for this long, so that no caller moves away. */
const REJOIN_MS = 10_000

/** What a node replaces when it starts again within its process. */
export interface RunParts {
  readonly checks: Checks
  readonly recorders: Recorders
  readonly runtime: Runtime
  readonly control: Control
  readonly insight: Insight
}

/** What stays. */
export interface LastingParts {
  readonly shedding: Shedding
  readonly credentials: Credentials
  readonly log: Logger
}

/**
 * The side of a node that its callers see. Servers and connections outlast a restart within the process: they
 * work with views, which lead to the parts of the present run.
 */
export class Protocols {
  readonly lasting: LastingParts
  readonly listeners: Listeners
  readonly checks: Checks
  readonly status: Status
  /** What the servers work with. Callers in this process use it, too. */
  readonly dependencies: ProtocolDependencies
  readonly headers: RateLimitHeaders
  /** The rules in force. Each answer needs them, and a view takes longer to read. */
  book: RuleBook
  #parts: RunParts
  readonly #runListeners: (() => void)[] = []
  /** Resolves when the next run has taken over, or is overdue. */
  #restart: Promise<unknown> | undefined
  #endRestart: (() => void) | undefined
  #overdue: NodeJS.Timeout | undefined
  #closed: Promise<void> | undefined
  #readyUntilMs = 0
  /** Shedding needs a time that never goes back, also from one run to the next. */
  #setBackMs = 0

  /** None of the servers listens yet. */
  constructor(parts: RunParts, lasting: LastingParts, options: ListenersOptions) {
    this.#parts = parts
    this.book = parts.runtime.driver.book
    this.lasting = lasting
    this.checks = this.#viewOfChecks()
    this.status = this.#viewOfStatus()
    this.headers = new RateLimitHeaders(this, options.headers)
    this.dependencies = this.#createDependencies(options)
    this.listeners = new Listeners(this.dependencies, options, lasting.credentials)
    this.#forEachRun(() => this.#watchRun())
  }

  get parts(): RunParts {
    return this.#parts
  }

  get nowMs(): number {
    return this.#parts.runtime.status.nowMs
  }

  /** The present run is about to end, and answers until `continueWith`. */
  beginRestart(): void {
    this.#readyUntilMs = this.status.readiness().ready ? performance.now() + REJOIN_MS : 0
    this.#restart = new Promise<void>((resolve) => {
      this.#endRestart = resolve
      this.#overdue = setTimeout(resolve, REJOIN_MS).unref()
    })
  }

  /** A restart that makes progress is not overdue, however many counts it has to copy. */
  prolongRestart(): void {
    this.#overdue?.refresh()
    if (this.#readyUntilMs > 0) this.#readyUntilMs = performance.now() + REJOIN_MS
  }

  continueWith(parts: RunParts): void {
    const backMs = this.#parts.runtime.driver.timeMs() - parts.runtime.driver.timeMs()
    this.#setBackMs += Math.max(0, backMs)
    this.#parts = parts
    this.#restart = undefined
    for (const listener of this.#runListeners) listener()
    this.#endRestart?.()
  }

  /** Answers the requests in flight, and closes all servers. */
  close(): Promise<void> {
    this.#closed ??= this.#close()
    return this.#closed
  }

  async #close(): Promise<void> {
    this.#readyUntilMs = 0
    this.#restart = undefined
    this.#endRestart?.()
    this.listeners.drain()
    await this.listeners.close()
    this.lasting.credentials.close()
  }

  #forEachRun(listener: () => void): void {
    this.#runListeners.push(listener)
    listener()
  }

  #watchRun(): void {
    const { recorders, runtime } = this.#parts
    const { driver, status } = runtime
    const followBook = () => {
      this.book = this.#parts.runtime.driver.book
    }
    followBook()
    driver.onRules(followBook)
    const { shedding } = this.lasting
    shedding.countIn(recorders.metrics.rejectedRequests)
    shedding.lateCallers.watch({
      // A driver that has stopped has no further tick.
      overdueMs: () => (driver.isStopped ? 0 : driver.overdueMs),
      backlogMs: () => driver.load.backlogMs(driver.timeMs()),
    })
    driver.onTick((nowMs) => {
      shedding.observeLag(driver.load.lagMs, nowMs + this.#setBackMs)
      if (shedding.active) recorders.timeline.observe('overload', driver.name, nowMs)
      if (this.#readyUntilMs > 0 && this.#restart === undefined && status.readiness().ready)
        this.#readyUntilMs = 0
    })
    registerReadySidecar(
      recorders.metrics.registry,
      () => this.listeners.isSidecar && this.status.readiness().ready,
    )
  }

  #createDependencies(options: ListenersOptions): ProtocolDependencies {
    const { checks, status } = this
    const { shedding, log } = this.lasting
    const { recorders } = this.#parts
    return {
      checks,
      status,
      driver: liveView(() => this.#parts.runtime.driver),
      clusterAdmin: liveView(() => this.#parts.runtime.clusterAdmin),
      metrics: liveView(() => this.#parts.recorders.metrics, {
        rejectedRequests: {},
        envoy: {},
        quotas: {},
        checks: { unknownRules: {} },
      }),
      tracing: recorders.tracing && liveView(() => this.#parts.recorders.tracing as Tracing),
      limits: liveView(() => this.#parts.control.limits),
      rollouts: liveView(() => this.#parts.control.rollouts),
      backups: liveView(() => this.#parts.control.backups),
      adaptiveLimits: liveView(() => this.#parts.control.adaptiveLimits),
      keyInsight: liveView(() => this.#parts.insight.keys, { keyRefusals: {} }),
      keyAllotments: liveView(() => this.#parts.insight.keyAllotments),
      quotas: liveView(() => this.#parts.insight.quotas),
      quotaStreams: liveView(() => this.#parts.insight.quotaStreams),
      overview: liveView(() => this.#parts.insight.overview),
      timeline: liveView(() => this.#parts.insight.timeline),
      runs: {
        forEach: (listener) => this.#forEachRun(listener),
        restart: () => this.#restart,
      },
      shedding,
      log,
      draining: new Draining(),
      openings: new Openings(options.sharesDoors),
      isServingEnvoy: () => isServingEnvoy(status, options.envoySettings),
      onInternalError: (error) => log.error({ event: 'internal_error', err: error }),
    }
  }

  #viewOfStatus(): Status {
    const status = () => this.#parts.runtime.status
    const staysReady = () => this.#readyUntilMs > 0 && performance.now() < this.#readyUntilMs
    const readiness: Status['readiness'] = () => {
      if (staysReady()) return { ready: true, state: 'active' }
      return this.#restart === undefined ? status().readiness() : { ready: false, state: 'joining' }
    }
    return Object.create(liveView(status), {
      readiness: { value: readiness },
      hasStarted: { get: () => staysReady() || status().hasStarted },
    })
  }

  #viewOfChecks(): Checks {
    const check: Checks['check'] = (input) => {
      const result = this.#parts.checks.check(input)
      return result instanceof Promise && isHeld(input) ? this.#hold(input, result, check) : result
    }
    const reserve: Checks['reserve'] = (input, forMs) => {
      const result = this.#parts.checks.reserve(input, forMs)
      return isHeld(input) ? this.#hold(input, result, (rest) => reserve(rest, forMs)) : result
    }
    return Object.create(
      liveView(() => this.#parts.checks),
      { check: { value: check }, reserve: { value: reserve } },
    )
  }

  /** A run that ends refuses the checks that wait. They wait at the next one for the rest of their time. */
  async #hold<Input extends CheckInput, Result extends HeldResult>(
    input: Input,
    held: Promise<Result>,
    askAgain: (input: Input) => Result | Promise<Result>,
  ): Promise<Result> {
    const [parts, subject] = [this.#parts, subjectOf(input)]
    const untilMs = performance.now() + (subject.maxWaitMs ?? 0)
    const result = await held
    if ((result.answer ?? result).allowed !== false) return result
    await this.#restart
    const maxWaitMs = Math.floor(untilMs - performance.now())
    if (parts === this.#parts || maxWaitMs <= 0 || subject.signal?.aborted) return result
    const rest = { ...subject, maxWaitMs }
    return askAgain('facts' in input ? { ...input, facts: rest } : (rest as Input))
  }
}

/** An answer, a reservation with its answer, or a rejection. */
interface HeldResult {
  readonly type: string
  readonly allowed?: boolean
  readonly answer?: { readonly allowed: boolean }
}
