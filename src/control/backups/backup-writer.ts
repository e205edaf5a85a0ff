import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { splitIntoFrames } from '../../../cluster/entries/entry-frames.ts'
import type { Pacer } from '../../base/pacer.ts'
import { currentRelease } from '../../base/release.ts'
import { blockCounterName, ruleNameOf } from '../../rules/book/counter-name.ts'
import type { Driver } from '../../runtime/driver.ts'
import { parseGrant } from '../managed/grants/grant.ts'
import { parseEntry } from '../managed/limit-entry.ts'
import type { ManagedLimits } from '../managed/managed-limits.ts'
import { ClusterNotReadyError, changingError, listNames, mayPass } from './backup-error.ts'
import { BackupEncoder, type BackupSummary, encodeLimits } from './backup-format.ts'
import type { CountExports } from './count-exports.ts'
import type { MemberSurvey, Survey } from './member-survey.ts'

/** How often the counts are read, if the members change meanwhile. Each time adds to the file. */
const PASSES_MAX = 4

export interface BackupWriterDependencies {
  readonly driver: Driver
  readonly limits: ManagedLimits
  readonly survey: MemberSurvey
  readonly countExports: CountExports
  readonly pacer: Pacer
  /** The fingerprint of the cluster, in hexadecimal digits. */
  readonly cluster: string
}

/**
 * Whether an entry belongs into a backup. Rollouts do not: one that is restored would count as observed
 * for all the time since. Removals do, so that an older backup cannot bring the limits back. Grants
 * count as limits.
 */
export function isLimitOrRemoval({ value }: EntryWrite): boolean {
  return value === null || (parseGrant(value) ?? parseEntry(value)) !== undefined
}

/** Writes one backup of the whole cluster: the limits of this node, and the counts of each owner. */
export class BackupWriter {
  readonly #dependencies: BackupWriterDependencies
  readonly #waitMs: number
  readonly #encoder = new BackupEncoder()
  readonly #summary = {
    firstStartMs: Number.POSITIVE_INFINITY,
    sinceMs: Number.POSITIVE_INFINITY,
    retentionMs: 0,
    members: 0,
    keys: 0,
    limits: 0,
  }

  /** `waitMs`: how long it waits for members that change or do not answer, each time. */
  constructor(dependencies: BackupWriterDependencies, waitMs: number) {
    this.#dependencies = dependencies
    this.#waitMs = waitMs
  }

  /** Throws `ClusterNotReadyError`, and then the bytes so far are no backup. */
  async *write(): AsyncGenerator<Buffer, BackupSummary> {
    const { driver, cluster } = this.#dependencies
    let before = await this.#waitForMembers()
    yield this.#encoder.begin({ cluster, timeMs: driver.timeMs(), release: currentRelease() })
    yield* this.#writeLimits()
    for (let pass = 1; ; pass++) {
      try {
        yield* this.#writeCounts(before)
        break
      } catch (error) {
        if (!mayPass(error) || pass === PASSES_MAX) throw error
      }
      before = await this.#waitForMembers()
    }
    const summary = { endMs: driver.timeMs(), ...this.#summary, warnings: this.#warnings() }
    yield this.#encoder.end(summary)
    return summary
  }

  #waitForMembers(): Promise<Survey> {
    const { survey } = this.#dependencies
    return survey.retry(this.#waitMs, async () => {
      const found = await survey.take()
      this.#assertComplete(found)
      this.#summary.firstStartMs = Math.min(this.#summary.firstStartMs, found.firstStartMs)
      this.#summary.sinceMs = Math.min(this.#summary.sinceMs, found.sinceMs)
      return found
    })
  }

  #assertComplete({ members }: Survey): void {
    const { driver, survey } = this.#dependencies
    const { membership, replicaSets } = driver.core.replica
    if (members.some(({ value }) => value.awaitsCounts)) throw changingError()
    if (members[0]?.value.hasAllLimits === false)
      throw new ClusterNotReadyError('this node still lacks limits of its peers: ask another one')
    const unreachable = membership.unreachable(driver.timeMs())
    const ids = [...unreachable.keys()]
    const mayHaveOnlyCopies =
      ids.length >= replicaSets.replicationFactor &&
      !replicaSets.zones.areInOne(ids) &&
      membership.mode.wasPartialSince(Math.min(...unreachable.values()))
    if (!mayHaveOnlyCopies) return
    throw new ClusterNotReadyError(
      `${listNames(ids.map((id) => survey.nameOf(id)))} cannot be reached, and may have the only copies of some keys: wait for them, or run "weir cluster forget" if they have ended`,
    )
  }

  async *#writeLimits(): AsyncGenerator<Buffer, void> {
    const { limits, pacer } = this.#dependencies
    const encode = (batch: readonly EntryWrite[]) => {
      const writes = batch.filter(isLimitOrRemoval)
      for (const { value, stamp } of writes) {
        if (value !== null) this.#summary.limits += 1
        this.#summary.sinceMs = Math.min(this.#summary.sinceMs, stamp.timestamp.wallMs)
      }
      return splitIntoFrames(writes).map(encodeLimits)
    }
    for await (const contents of pacer.runBatches(limits.store.current(), encode))
      for (const content of contents) yield this.#encoder.record({ type: 'limits', content })
  }

  async *#writeCounts(before: Survey): AsyncGenerator<Buffer, void> {
    const { countExports, survey } = this.#dependencies
    const summary = Object.assign(this.#summary, { members: before.members.length, keys: 0 })
    for (const member of before.members) {
      for await (const { records, keys, retentionMs } of countExports.read(member, before.view)) {
        summary.keys += keys
        summary.retentionMs = Math.max(summary.retentionMs, retentionMs)
        for (const content of records) yield this.#encoder.record({ type: 'counts', content })
      }
    }
    // With other rules, keys may have moved to tables that were not read.
    const after = await survey.take()
    const hasSameRules = after.members.every(({ id, value }) => {
      return before.members.some((one) => one.id === id && one.value.rules === value.rules)
    })
    if (after.view !== before.view || !hasSameRules) throw changingError()
    this.#assertComplete(after)
  }

  #warnings(): string[] {
    const { driver, survey } = this.#dependencies
    const { membership, lostCopies } = driver.core.replica
    const unreachable = [...membership.unreachable(driver.timeMs()).keys()]
    const warningsFor = (ids: typeof lostCopies.members, text: string) =>
      ids.length === 0 ? [] : [`${listNames(ids.map((id) => survey.nameOf(id)))} ${text}`]
    return [
      ...warningsFor(
        unreachable,
        'could not be reached; every key has another copy, so the backup lacks only what was admitted or changed there since',
      ),
      ...warningsFor(
        lostCopies.members.filter((id) => !unreachable.includes(id)),
        'ended together, so the cluster itself may have lost keys: restore an earlier backup',
      ),
      ...this.#missingRuleWarnings(),
    ]
  }

  /** With their counts in the backup, a rule that is removed on purpose would fail restores for months. */
  #missingRuleWarnings(): string[] {
    const { book, core } = this.#dependencies.driver
    const { peerMetadata } = core.replica
    const members = [peerMetadata.own, ...peerMetadata.descriptions()]
    const missing = new Set(members.flatMap((one) => one?.counters?.idle ?? []).map(ruleNameOf))
    for (const { name } of book.definitions) missing.delete(name)
    // The counters of blocks do not begin with the name of their rule.
    missing.delete(ruleNameOf(blockCounterName('')))
    if (missing.size === 0) return []
    return [
      `the rules lacked ${listNames([...missing])}, whose counts are not in the backup: if that is a mistake, correct the rules and take another backup`,
    ]
  }
}
