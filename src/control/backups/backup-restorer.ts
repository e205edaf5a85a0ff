import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { ENTRY_AHEAD_MS_MAX, ENTRY_TOMBSTONE_MS } from '../../../cluster/entries/resource-limits.ts'
import { startOfIncarnation } from '../../../crdt/node-id.ts'
import type { Pacer } from '../../base/pacer.ts'
import { countText } from '../../base/terminal/count-text.ts'
import { keysIn } from '../../core/limiter/restore/key-counts.ts'
import { LostProcesses } from '../../core/limiter/restore/lost-processes.ts'
import { calendarNamed, calendarNames } from '../../rules/values/calendar.ts'
import type { Driver } from '../../runtime/driver.ts'
import type { Timeline } from '../../telemetry/timeline/timeline.ts'
import { changedKeysOfTiers } from '../managed/changed-keys.ts'
import type { ManagedLimits } from '../managed/managed-limits.ts'
import { RESTORED_WRITES_MAX } from '../store/entry-store.ts'
import {
  changingError,
  HashesChangingError,
  InvalidBackupError,
  noAnswerError,
} from './backup-error.ts'
import {
  type BackupDescription,
  BackupParser,
  type BackupRecord,
  decodeCounts,
  decodeLimits,
  verifyRecord,
} from './backup-format.ts'
import { isLimitOrRemoval } from './backup-writer.ts'
import { type CountImports, Deliveries } from './count-imports.ts'
import type { MemberSurvey, Survey } from './member-survey.ts'
import {
  addReports,
  type DroppedCounts,
  NOTHING_RESTORED,
  type RestoreReport,
} from './restore-report.ts'

export interface BackupRestorerDependencies {
  readonly driver: Driver
  readonly limits: ManagedLimits
  readonly survey: MemberSurvey
  readonly countImports: CountImports
  readonly timeline: Pick<Timeline, 'add'>
  readonly pacer: Pacer
  /** The fingerprint of the cluster, in hexadecimal digits. */
  readonly cluster: string
  readonly followBackup: FollowBackup
}

/** Lets the cluster take the hashes of a backup with another fingerprint, if it can. */
export type FollowBackup = (cluster: string) => 'changing' | 'too late' | 'other key'

export interface RestoreOptions {
  /** How long it waits for members that change or do not answer, each time. */
  readonly waitMs: number
  /** Also restores limits whose removal the cluster may have forgotten. */
  readonly acceptsOld: boolean
}

/** Merges backups into the cluster. All steps are merges, so each may be repeated. */
export class BackupRestorer {
  readonly #dependencies: BackupRestorerDependencies
  /** Whether this node is about to start again, with the hashes of a backup. */
  #isChanging = false

  constructor(dependencies: BackupRestorerDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Resolves when all members have the limits, and all replicas have the counts.
   *
   * @throws InvalidBackupError before anything has changed; ClusterNotReadyError; EntryError.
   */
  async restore(
    bytes: Uint8Array,
    { waitMs, acceptsOld }: RestoreOptions,
  ): Promise<RestoreReport & { readonly backup: BackupDescription }> {
    const { survey, pacer } = this.#dependencies
    if (this.#isChanging) throw new HashesChangingError()
    const parser = new BackupParser()
    const records = await pacer.run(() => parser.add(bytes))
    const backup = parser.finish()
    for (const record of records) await pacer.run(() => verifyRecord(record))
    this.#assertUsable(backup, acceptsOld)
    // Only a node that knows its members knows how old its cluster is.
    await survey.retry(waitMs, () => survey.take())
    this.#assertSameHashes(backup)

    const limits = await this.#restoreLimits(records, waitMs)
    const counts = records.filter(({ type }) => type === 'counts')
    const dropped = await survey.retry(waitMs, () => this.#restoreCounts(counts, backup))
    if (records.some(({ type }) => type === 'limits' || type === 'counts'))
      this.#record(backup, dropped)
    return { backup, limits, dropped }
  }

  /** All parts of a backup give the same event, which the timeline keeps once. */
  #record({ timeMs, keys, limits }: BackupDescription, dropped: readonly DroppedCounts[]): void {
    const { timeline, driver } = this.#dependencies
    const name = new Date(timeMs).toISOString()
    const detail = `${countText(keys, 'key')} and ${countText(limits, 'limit')}`
    timeline.add({ type: 'restored', name, detail }, driver.timeMs())
    if (dropped.some(({ reason }) => reason !== 'expired'))
      timeline.add({ type: 'restore_incomplete', name }, driver.timeMs())
  }

  #assertSameHashes({ cluster }: BackupDescription): void {
    if (cluster === this.#dependencies.cluster) return
    const outcome = this.#dependencies.followBackup(cluster)
    this.#isChanging ||= outcome === 'changing'
    if (this.#isChanging) throw new HashesChangingError()
    const message =
      outcome === 'other key'
        ? 'it belongs to a cluster with another secret or name, whose keys have other hashes: start the nodes with the secret file of that cluster'
        : 'its cluster had this key with other line ends, and only a new cluster of this release can take its hashes: start all nodes with empty data directories, and restore within an hour'
    throw new InvalidBackupError('foreign', message)
  }

  #assertUsable({ timeMs, limits }: BackupDescription, acceptsOld: boolean): void {
    const ageMs = this.#dependencies.driver.timeMs() - timeMs
    if (ageMs < -ENTRY_AHEAD_MS_MAX)
      throw new InvalidBackupError('future', 'its time is in the future: correct the clocks')
    if (ageMs < ENTRY_TOMBSTONE_MS || limits === 0 || acceptsOld) return
    const message =
      'it is older than 90 days, so limits that were removed since may come back: accept that with --accept-old'
    throw new InvalidBackupError('old', message)
  }

  async #restoreLimits(
    records: readonly BackupRecord[],
    waitMs: number,
  ): Promise<RestoreReport['limits']> {
    const { limits, pacer } = this.#dependencies
    const isNew = ({ id, value }: EntryWrite) => value !== null && !limits.store.get(id)?.value
    const added: EntryWrite[][] = []
    let report = NOTHING_RESTORED
    try {
      for (const { content } of records.filter(({ type }) => type === 'limits')) {
        const writes = await pacer.run(() => decodeLimits(content).filter(isLimitOrRemoval))
        for (let at = 0; at < writes.length; at += RESTORED_WRITES_MAX) {
          const batch = writes.slice(at, at + RESTORED_WRITES_MAX)
          added.push(await pacer.run(() => batch.filter(isNew)))
          report = addReports(report, { limits: await this.#write(batch, waitMs), dropped: [] })
        }
      }
    } finally {
      // Each carry waits for new rules, so all writes come first. It also runs after a failure,
      // because a second restore would find these limits stored and skip them.
      for (const batch of added) await this.#carryUseOfTiers(batch)
    }
    return report.limits
  }

  #write(writes: readonly EntryWrite[], waitMs: number): Promise<RestoreReport['limits']> {
    const { limits, survey, pacer } = this.#dependencies
    let first: RestoreReport['limits'] | undefined
    return survey.retry(waitMs, async () => {
      const { missing, ...entries } = await pacer.run(() => limits.store.restore(writes))
      first ??= entries
      if (missing.length > 0) throw noAnswerError(missing)
      return first
    })
  }

  /**
   * A key that gets its own limits back has used a tier meanwhile. That use has to move to its own counter
   * before the restored use is there, because a check carries only what the counter lacks.
   */
  async #carryUseOfTiers(added: readonly EntryWrite[]): Promise<void> {
    const { driver, limits, pacer } = this.#dependencies
    await limits.settled()
    const carrying = await pacer.run(() =>
      [...changedKeysOfTiers(added, limits, driver.book)].flatMap(({ rule, key, isExact }) => {
        const [own, ...tiers] = isExact ? driver.book.inEachTier(rule, key, driver.timeMs()) : []
        if (own?.counter === undefined || tiers.length > 0) return []
        return driver.carryUse({ rule: own.counter, key, limits: own.limits })
      }),
    )
    await Promise.all(carrying)
  }

  async #restoreCounts(
    records: readonly BackupRecord[],
    backup: BackupDescription,
  ): Promise<DroppedCounts[]> {
    const { driver, survey, countImports, pacer } = this.#dependencies
    const { membership, replicaSets } = driver.core.replica
    // Members answer when the limits are in force.
    const before = await survey.take()
    if (records.length === 0) return []
    assertNoJoiners(before)
    const lost = new LostProcesses(
      { fromMs: backup.firstStartMs, toMs: backup.endMs + 1 },
      {
        firstStartMs: before.firstStartMs,
        runningSinceMs: membership.records
          .filter((record) => membership.isRunning({ node: record.id, ...record }))
          .map(({ incarnation }) => startOfIncarnation(incarnation)),
      },
      { createCalendar: calendarNamed, calendarNames },
    )
    const deliveries = new Deliveries(before, (hashHi) => replicaSets.replicas(hashHi))
    for (const { content } of records) {
      await pacer.run(() => {
        if (membership.placement.view !== before.view) throw changingError()
        for (const key of keysIn(decodeCounts(content))) deliveries.add(lost.summarise(key))
      })
    }
    const dropped = await countImports.send(deliveries, backup.timeMs)
    // A member that leaves from now on hands the counts over, and one that joins fetches them.
    const after = await survey.take({ isAfterRestore: true })
    assertNoJoiners(after)
    if (after.view !== before.view) throw changingError()
    return dropped
  }
}

/** A joiner may have fetched its keys already, and gets no questions yet. */
function assertNoJoiners({ members }: Survey): void {
  if (members.some(({ value }) => value.hasJoiners)) throw changingError()
}
