import type { Logger } from 'pino'
import type { EntryVersions } from '../../../cluster/entries/entry-versions.ts'
import { COUNT_NUMBERS_MAX, FRAME_ACTORS_MAX } from '../../../cluster/wire/resource-limits.ts'
import { DataFile, messageOf } from '../../base/data-file.ts'
import { convertEntries } from '../../control/managed/converted-entries.ts'
import type { Control } from '../../control/open-control.ts'
import {
  type CountsByText,
  listCountsByText,
  mergeCountsByText,
} from '../../core/limiter/restore/rehash-counts.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { type HashSecrets, isSameHashes } from '../../runtime/cluster/hash-secrets.ts'
import type { KeyringReloader } from '../../runtime/cluster/keyring/keyring-reloader.ts'
import type { UnprovenKey } from '../../runtime/cluster/keyring/unproven-key.ts'
import type { Network } from '../../runtime/cluster/open-network.ts'
import { StartGuard } from '../../runtime/cluster/start-guard.ts'
import type { Runtime } from '../../runtime/open-runtime.ts'
import { inheritLimits } from '../inheritance.ts'
import type { NodeSettings } from '../node-settings.ts'
import { type DatedHashes, HashChoice } from './hash-choice.ts'
import { UnjoinedUsage } from './unjoined-usage.ts'

const FRAME_BOUNDS = { numbersMax: COUNT_NUMBERS_MAX / 2, actorsMax: FRAME_ACTORS_MAX }

export interface KeyChangesDependencies {
  readonly network: Network
  readonly keyring: KeyringReloader
  readonly unprovenKey: UnprovenKey
  readonly runtime: Runtime
  readonly control: Control
  /** The rules of the file. */
  readonly book: RuleBook
  readonly log: Logger
}

type KeyChangesOptions = Pick<NodeSettings, 'snapshotFile' | 'limitKeys'>

/** What a run leaves to the next one. */
export interface KeyBequest extends DatedHashes {
  readonly formerHashes: HashSecrets
  /** The former run may still admit checks while the next one opens. */
  readonly usage: () => CountsByText
  readonly entries: EntryVersions
}

/**
 * Keeps what a node with a secret file has admitted and confirmed while its hashes may still change: because
 * its key is wrong, or because its cluster has the key with other line ends.
 */
export class KeyChanges {
  readonly #dependencies: KeyChangesDependencies
  readonly #guard: StartGuard
  readonly #choice: HashChoice
  /** Undefined if the node has no disk, or must not store the texts of keys. */
  readonly #file: UnjoinedUsage | undefined
  #hasFile = false
  /** Whether stored files show that the key has changed, perhaps by mistake on all nodes. */
  #hasOtherKeyOnDisk: boolean
  #isRefused = false

  private constructor(
    dependencies: KeyChangesDependencies,
    { snapshotFile, limitKeys }: KeyChangesOptions,
    sinceMs: number,
  ) {
    const { network, keyring, runtime, control } = dependencies
    const { driver, status } = runtime
    const { transport, start, lacksKey, hashSecrets } = network
    if (transport === undefined) throw new Error('a node with a keyring has a transport')
    this.#dependencies = dependencies
    this.#hasOtherKeyOnDisk = network.hasForeignFiles
    const hasTemporaryHashes = lacksKey && limitKeys === 'hash'
    const waitsForSeeds = () => status.waitsForSeeds
    this.#guard = new StartGuard({ driver, transport, start, hasTemporaryHashes, waitsForSeeds })
    this.#choice = new HashChoice(driver.core, keyring, sinceMs)
    const mayStore = snapshotFile !== undefined && limitKeys !== 'hash'
    this.#file = mayStore ? new UnjoinedUsage(snapshotFile, hashSecrets) : undefined
    status.startGuard = this.#guard
    control.limits.store.guardWrites(() => this.#guard.whyNoChanges())
    control.backups.onOtherHashes((cluster) => this.#choice.followBackup(cluster, driver.timeMs()))
  }

  /** Call it after the snapshot is loaded, and before the driver starts. */
  static async open(
    dependencies: KeyChangesDependencies,
    options: KeyChangesOptions,
    former: KeyBequest | undefined,
  ): Promise<KeyChanges> {
    const { control, book } = dependencies
    const { hashSecrets } = dependencies.network
    const { driver } = dependencies.runtime
    const isChosen = former !== undefined && isSameHashes(former.hashes, hashSecrets)
    const sinceMs = Math.min(driver.timeMs(), isChosen ? former.sinceMs : Number.POSITIVE_INFINITY)
    const changes = new KeyChanges(dependencies, options, sinceMs)
    const hasChanged = former !== undefined && !isSameHashes(former.formerHashes, hashSecrets)
    // Counts need their limits, so these come first.
    if (hasChanged)
      await inheritLimits(convertEntries(former.entries, book, control.limits.ids).writes, control)
    await changes.#loadFile()
    if (hasChanged) changes.#merge(former.usage())
    changes.#tickChoice(driver.timeMs())
    driver.onUpkeep((nowMs) => changes.#tick(nowMs))
    return changes
  }

  /** Why the node must start again, if it must. */
  get restartReason(): string | undefined {
    const { keyring, runtime } = this.#dependencies
    // A node that has refused its rules file would join with former rules.
    if (runtime.status.rulesError !== null) return undefined
    if (keyring.needsRestart) return 'the secret file was corrected'
    return this.#choice.next && 'the cluster has its hashes from the key with other line ends'
  }

  /** Call it after `close`, and before the network opens again. */
  bequeath(): KeyBequest {
    const { network, runtime } = this.#dependencies
    const { hashSecrets: formerHashes } = network
    const next = this.#choice.next ?? { hashes: formerHashes, sinceMs: this.#choice.sinceMs }
    network.nextHashes = next.hashes
    const entries = runtime.driver.core.replica.entries.versions
    return { ...next, formerHashes, usage: () => this.#usage(), entries }
  }

  async close(): Promise<void> {
    const { network, log } = this.#dependencies
    const isWrong = network.lacksKey || this.#isRefused
    if (!isWrong && !this.#hasOtherKeyOnDisk) return
    const usage = this.#usage()
    if (usage.counts.length === 0) return
    const problem = await (this.#file?.write(usage).catch(messageOf) ??
      'it has no dataDir, or limitKeys is hash')
    if (problem === undefined || !isWrong || this.restartReason !== undefined) return
    log.warn(
      { event: 'hand_over_incomplete' },
      `this node has not joined its cluster, and the usage of the ${usage.texts.length} keys that it has admitted is lost: ${problem}`,
    )
  }

  #tick(nowMs: number): void {
    const { runtime, unprovenKey, log } = this.#dependencies
    const { status, driver } = runtime
    const { refusals } = driver.core.replica
    const { ready, state } = status.readiness()
    if (state === 'leaving') return
    this.#guard.tick(status.hasStarted)
    unprovenKey.observe(ready && refusals.addresses.length === 0, nowMs, this.#choice.isNew(nowMs))
    const { isProven } = unprovenKey
    this.#isRefused = refusals.isRefused || (!isProven && this.#guard.isRefusedByStartedNode)
    this.#hasOtherKeyOnDisk &&= unprovenKey.hasTexts
    this.#tickChoice(nowMs)
    // A snapshot and the peers have its counts by now.
    if (!this.#hasFile || !isProven || this.#hasOtherKeyOnDisk) return
    this.#hasFile = false
    this.#file?.remove().catch((err: unknown) => log.error({ event: 'internal_error', err }))
  }

  #tickChoice(nowMs: number): void {
    this.#choice.tick(this.#dependencies.unprovenKey.isProven, nowMs)
  }

  #usage(): CountsByText {
    const { runtime, unprovenKey } = this.#dependencies
    const { driver } = runtime
    return listCountsByText(driver.core.limiter, unprovenKey.texts, FRAME_BOUNDS, driver.timeMs())
  }

  #merge(usage: CountsByText): void {
    const { runtime, network, unprovenKey } = this.#dependencies
    const { driver } = runtime
    const to = { limiter: driver.core.limiter, hashKey: network.hashSecrets.hashKey }
    mergeCountsByText(to, usage, driver.timeMs())
    for (const text of usage.texts) unprovenKey.onKey(text)
  }

  async #loadFile(): Promise<void> {
    if (this.#file === undefined) return
    const { path } = this.#file
    try {
      const usage = await this.#file.read()
      if (usage === undefined) return
      this.#merge(usage)
      this.#hasFile = true
      this.#hasOtherKeyOnDisk ||= usage.hasSameKey
    } catch {
      // The message of an error could quote keys.
      const { outcome } = await new DataFile(path).refuse()
      this.#dependencies.log.warn(
        { event: 'snapshot_refused', path, reason: 'damaged' },
        `the usage in ${path} is not used, because the file cannot be read; ${outcome}`,
      )
    }
  }
}
