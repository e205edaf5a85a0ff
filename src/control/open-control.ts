import type { Logger } from 'pino'
import type { HashSecrets } from '../runtime/cluster/hash-secrets.ts'
import type { Runtime } from '../runtime/open-runtime.ts'
import { registerAdaptiveMetrics } from '../telemetry/metrics/adaptive-metrics.ts'
import { registerRolloutMetrics } from '../telemetry/metrics/rollout-metrics.ts'
import type { Recorders } from '../telemetry/open-recorders.ts'
import { AdaptiveLimits } from './adaptive/adaptive-limits.ts'
import { Backups } from './backups/backups.ts'
import { changedKeysOfTiers } from './managed/changed-keys.ts'
import { convertEntries } from './managed/converted-entries.ts'
import { parseEntry } from './managed/limit-entry.ts'
import { LimitIds } from './managed/limit-ids.ts'
import { ManagedLimits } from './managed/managed-limits.ts'
import { PreviousRelease } from './previous-release.ts'
import { type FirstRules, RulesReloader, type RulesSource } from './reload/rules-reloader.ts'
import { Rollouts } from './rollouts/rollouts.ts'
import { waitUntilApplied } from './state-query.ts'
import { openEntryStore } from './store/open-entry-store.ts'

export interface ControlDependencies {
  readonly runtime: Runtime
  readonly recorders: Pick<Recorders, 'metrics' | 'timeline'>
  /** The rules of the file, which the driver has already. */
  readonly rules: FirstRules
  readonly hashSecrets: HashSecrets
  /** Whether the node has seeds. */
  readonly joinsCluster: boolean
  readonly log: Logger
}

/** See `NodeSettings`. */
export interface ControlOptions {
  readonly rules: RulesSource
  readonly limitsFile?: string
  readonly limitKeys?: 'text' | 'hash'
}

/** The ways in which limits change while a node runs. */
export interface Control {
  /** Reads the rules file again. */
  readonly reloader: RulesReloader
  /** The limits that operators set at run time. */
  readonly limits: ManagedLimits
  readonly rollouts: Rollouts
  readonly adaptiveLimits: AdaptiveLimits
  readonly backups: Backups
  close(): Promise<void>
}

/** Resolves when the limits that the node has stored in its last run are in force. */
export async function openControl(
  { runtime, recorders, rules, hashSecrets, joinsCluster, log }: ControlDependencies,
  options: ControlOptions,
): Promise<Control> {
  const { driver, status, queries } = runtime
  const { replica, modifiers } = driver.core
  const { metrics, timeline } = recorders
  const { book: file, readOptions } = rules
  const nowMs = () => readOptions.clock.nowMs()

  const ids = new LimitIds(hashSecrets)
  const store = await openEntryStore({
    replica,
    nowMs: () => driver.timeMs(),
    log,
    path: options.limitsFile,
    joinsCluster,
    idSecret: { name: ids.secretName, convert: (former) => convertEntries(former, file, ids) },
    onDamaged: (path) => metrics.damagedFiles.add(path),
    waitUntilApplied: (members, timeoutMs) => waitUntilApplied(queries, members, timeoutMs),
  })
  store.start(() => driver.flushSoon())
  driver.onClusterEvent((event) => store.onClusterEvent(event))
  store.subscribe((writes) => {
    const isLimit = writes.some(({ value }) => value === null || parseEntry(value) !== undefined)
    if (isLimit) metrics.events.limits.inc()
  })

  const hashesKeys = options.limitKeys === 'hash'
  const limits = new ManagedLimits(file, { store, log, nowMs, ids, hashesKeys })
  const previousRelease = new PreviousRelease(driver)
  const adaptiveLimits = new AdaptiveLimits({
    membership: replica.membership,
    queries,
    timeline,
    nowMs,
    book: () => limits.book,
    apply: (adaptations) => modifiers.adapt(adaptations),
    onDefect: driver.onDefect,
  })
  limits.start((book) => {
    previousRelease.changeRules(book)
    adaptiveLimits.changeRules(book)
  })
  await limits.load()
  store.subscribe((writes) => driver.changeKeys(changedKeysOfTiers(writes, limits, driver.book)))

  const rollouts = new Rollouts({ limits, replica, log, onDefect: driver.onDefect })
  await limits.useCanaries(rollouts)
  registerRolloutMetrics(metrics.registry, () => rollouts.figures)

  driver.onTick((tickMs) => adaptiveLimits.tick(tickMs))
  registerAdaptiveMetrics(metrics.registry, () => adaptiveLimits.list())

  const reloading = { driver, status, timeline, metrics, limits }
  return {
    reloader: new RulesReloader(reloading, options.rules, readOptions),
    limits,
    rollouts,
    adaptiveLimits,
    backups: new Backups({ runtime, limits, timeline, hashSecrets, log }),
    close() {
      rollouts.stop()
      limits.stop()
      return store.close()
    },
  }
}
