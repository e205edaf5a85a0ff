import type { Logger } from 'pino'
import { Pacer } from '../../base/pacer.ts'
import { RESET_RULE } from '../../core/limiter/adjustments/settlement.ts'
import { createRuleHasher } from '../../core/limiter/key-hash.ts'
import { blockCounterName } from '../../rules/book/counter-name.ts'
import { countsTiersApart } from '../../rules/definition.ts'
import type { RuleCheck } from '../../rules/evaluation/rule-answer.ts'
import { canonicalKey } from '../../rules/matching/key-template.ts'
import type { HashSecrets } from '../../runtime/cluster/hash-secrets.ts'
import type { Timeline } from '../../telemetry/timeline/timeline.ts'
import type { ManagedLimits } from '../managed/managed-limits.ts'
import { ClusterNotReadyError } from './backup-error.ts'
import { BackupRestorer, type FollowBackup, type RestoreOptions } from './backup-restorer.ts'
import { BackupWriter, type BackupWriterDependencies } from './backup-writer.ts'
import { CountExports } from './count-exports.ts'
import { CountImports } from './count-imports.ts'
import { MemberSurvey, type SurveyRuntime } from './member-survey.ts'
import type { RestoreReport } from './restore-report.ts'

/** Backups and restores that one node leads at the same time. Each takes a part of its time and memory. */
const RUNNING_MAX = 2

export interface BackupsDependencies {
  readonly runtime: SurveyRuntime
  readonly limits: ManagedLimits
  readonly timeline: Pick<Timeline, 'add'>
  readonly hashSecrets: HashSecrets
  readonly log: Logger
}

/** Writes and restores backups of the whole cluster, and takes part in those of other nodes. */
export class Backups {
  readonly #dependencies: BackupsDependencies
  readonly #writing: BackupWriterDependencies
  readonly #restorer: BackupRestorer
  #running = 0
  #followBackup: FollowBackup = () => 'other key'

  constructor(dependencies: BackupsDependencies) {
    const { runtime, limits, timeline, hashSecrets } = dependencies
    this.#dependencies = dependencies
    const pacer = new Pacer('steady')
    const survey = new MemberSurvey(runtime, limits)
    const cluster = Buffer.from(hashSecrets.clusterFingerprint).toString('hex')
    const shared = { driver: runtime.driver, limits, survey, pacer, cluster }
    const countImports = new CountImports(runtime, pacer)
    this.#writing = { ...shared, countExports: new CountExports(runtime, pacer) }
    const followBackup: FollowBackup = (other) => this.#followBackup(other)
    this.#restorer = new BackupRestorer({ ...shared, countImports, timeline, followBackup })
  }

  onOtherHashes(followBackup: FollowBackup): void {
    this.#followBackup = followBackup
  }

  /** The bytes of a backup: see `BackupWriter`. */
  async *write(waitMs: number): AsyncGenerator<Buffer, void> {
    const { log } = this.#dependencies
    this.#begin()
    try {
      const { keys, limits, members } = yield* new BackupWriter(this.#writing, waitMs).write()
      log.info({ event: 'backup_written', keys, limits, members })
    } catch (error) {
      if (error instanceof ClusterNotReadyError)
        log.warn({ event: 'backup_failed', reason: error.message }, 'no backup was written')
      throw error
    } finally {
      this.#running -= 1
    }
  }

  /** See `BackupRestorer.restore`. */
  async restore(bytes: Uint8Array, options: RestoreOptions): Promise<RestoreReport> {
    const { log } = this.#dependencies
    this.#begin()
    try {
      const { backup, limits, dropped } = await this.#restorer.restore(bytes, options)
      const backupTime = new Date(backup.timeMs).toISOString()
      log.info({ event: 'backup_restored', backupTime, bytes: bytes.length })
      const lost = dropped.filter(({ reason }) => reason !== 'expired')
      if (lost.length > 0) {
        const rules = [...new Set(lost.map(({ rule, reason }) => `${rule}: ${reason}`))]
        const message = 'nodes have not taken all counts of the backup: "weir restore" says why'
        log.warn({ event: 'restore_incomplete', backupTime, rules }, message)
      }
      return { limits, dropped }
    } finally {
      this.#running -= 1
    }
  }

  /**
   * Call it before an operator resets a key. The reset itself is counted only where the key has counts now.
   * A backup may have some in another tier, or a block, and a restore must not bring these back.
   */
  noteReset(check: Pick<RuleCheck, 'rule' | 'key' | 'descriptor' | 'limits'>): void {
    const { runtime, hashSecrets } = this.#dependencies
    const { book } = runtime.driver
    const rule = book.definitions.find(({ name }) => name === check.rule)
    if (rule === undefined) return
    const isForAllTiers =
      countsTiersApart(rule) &&
      check.limits === undefined &&
      book.possibleTiers(rule.name, check.descriptor).length > 0
    const counters = [
      ...(isForAllTiers ? [rule.name, ...book.countersOfTiers(rule.name)] : []),
      ...(rule.blockMs === undefined ? [] : [blockCounterName(rule.name)]),
    ]
    const text = canonicalKey(rule, check.key)
    for (const name of counters) {
      // The counter for keys with limits of their own exists only while there are such keys.
      const counter = runtime.driver.core.limiter.rule(name)
      const key = (counter ?? createRuleHasher(hashSecrets.hashKey, name)).hash(text)
      void runtime.driver.execute('check', { rule: RESET_RULE.name, key, cost: 1 })
    }
  }

  #begin(): void {
    if (this.#running >= RUNNING_MAX) {
      const message = `this node leads ${RUNNING_MAX} backups or restores already: try again when they have ended`
      throw new ClusterNotReadyError(message)
    }
    this.#running += 1
  }
}
