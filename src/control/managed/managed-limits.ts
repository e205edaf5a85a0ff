import { setTimeout as pause } from 'node:timers/promises'
import type { Logger } from 'pino'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { compareStamps, type Stamp } from '../../../crdt/stamp.ts'
import { Pacer } from '../../base/pacer.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import { acceptsGrants } from '../../rules/book/rule-counters.ts'
import type {
  CanaryLimits,
  Change,
  KeyGrants,
  KeyLimits,
  RunTimeLimits,
} from '../../rules/book/run-time-limits.ts'
import type { LimitSet, OverrideDefinition } from '../../rules/definition.ts'
import type { EntryStore } from '../store/entry-store.ts'
import { applyChanges, type EffectiveRules } from './effective-rules.ts'
import type { GrantIndex } from './grants/grant-index.ts'
import { entryAt, expiryMsOf } from './later-limits.ts'
import {
  describeTarget,
  entryText,
  type HashedKeyEntry,
  isKeyEntry,
  isOfOneKey,
  type KeyEntry,
  type KeyedRule,
  type LimitEntry,
  parseEntry,
  type Target,
  targetOf,
} from './limit-entry.ts'
import type { LimitIds } from './limit-ids.ts'
import { formOf, LimitIndex } from './limit-index.ts'
import type { ChangeErrors } from './merged-rules.ts'
import { TaskQueue } from './task-queue.ts'

/**
 * Before an update of the rules, the node pauses this many times as long as the last update took.
 * So updates use less than a tenth of its time, however many changes arrive.
 */
const UPDATE_SHARE = 10
/** Maximum number of limits without effect that are logged. Every stored change could be one. */
const PROBLEMS_LOGGED_MAX = 100
/** Maximum delay of a timer. */
const TIMER_MS_MAX = 2 ** 31 - 1

export interface ManagedLimitsDependencies {
  readonly store: EntryStore
  readonly log: Logger
  readonly nowMs: () => number
  readonly ids: LimitIds
  /** Whether hashes of keys are stored instead of their texts. Default: no. */
  readonly hashesKeys?: boolean
}

/** Limits that only some keys of a rule or tier have; see `CanaryLimits`. */
export interface CanarySource extends Pick<RunTimeLimits, 'canaryLimitsOf'> {
  readonly hasCanaries: boolean
}

/**
 * The limits that operators set at run time, as this node enforces them. Those of single keys are in
 * a table, where a change has an effect at once. All others are merged into the rules of the file,
 * which gives new rules.
 */
export class ManagedLimits implements RunTimeLimits {
  readonly store: EntryStore
  /** A change that depends on the current version must not run at the same time as another one. */
  readonly edits = new TaskQueue()
  readonly #log: Logger
  /** The time of the node. */
  readonly nowMs: () => number
  readonly ids: LimitIds
  readonly hashesKeys: boolean
  #file: RuleBook
  #book: RuleBook
  #index: LimitIndex
  /** The index that will replace `#index`, while it is filled. */
  #nextIndex: LimitIndex | undefined
  #refused: ChangeErrors = new Map()
  #canaries: CanarySource | undefined
  #onRulesChanged: (book: RuleBook) => void = () => undefined
  /** The last of all updates of the rules, which run one after another, and its error. */
  #lastUpdate: Promise<Error | undefined> = Promise.resolve(undefined)
  #isUpdateScheduled = false
  #hasWarnedOfTexts = false
  #updateMs = 0
  #expiryTimer: NodeJS.Timeout | undefined

  /** `file`: the rules of the file. */
  constructor(file: RuleBook, dependencies: ManagedLimitsDependencies) {
    const { store, log, nowMs, ids, hashesKeys = false } = dependencies
    this.store = store
    this.ids = ids
    this.hashesKeys = hashesKeys
    this.#log = log
    this.nowMs = nowMs
    this.#file = file
    this.#book = file
    this.#index = new LimitIndex(file, store, ids)
    store.subscribe((writes) => this.#onWrites(writes))
  }

  /** Reads the entries that the store has from the start. Resolves when they are in force. */
  async load(): Promise<void> {
    if (this.store.size === 0) return
    await this.#readEntries(this.#file)
    this.#warnOfTexts()
    await this.#scheduleUpdate()
  }

  /** The rules of the file. */
  get file(): RuleBook {
    return this.#file
  }

  /** The rules in force: those of the file with all changes. */
  get book(): RuleBook {
    return this.#book
  }

  /** The entries that change the rules, by id. */
  get changes(): ReadonlyMap<string, LimitEntry> {
    return this.#index.changes
  }

  get grants(): GrantIndex {
    return this.#index.grants
  }

  /** Number of limits that are set. */
  get size(): number {
    return this.store.size - this.#index.others.size
  }

  /** The entries without effect, because they do not fit the rules file, and why. */
  get refused(): ChangeErrors {
    return this.#refused
  }

  /** Which limits have no effect, and why. */
  get problems(): readonly string[] {
    const names = new Set(this.#book.definitions.map(({ name }) => name))
    const unknownRules = this.#index.rulesWithKeys.filter((name) => !names.has(name))
    return [
      ...unknownRules.map((name) => `keys of rule ${name}: the rule is not defined`),
      ...[...this.#refused].flatMap(([id, errors]) => {
        const entry = this.changes.get(id)
        const subject = entry === undefined ? id : describeTarget(targetOf(entry))
        return errors.map(({ message }) => `${subject}: ${message}`)
      }),
    ]
  }

  /** `listener` is called with new rules, which the node must enforce. */
  start(listener: (book: RuleBook) => void): void {
    this.#onRulesChanged = listener
  }

  stop(): void {
    clearTimeout(this.#expiryTimer)
    this.#onRulesChanged = () => undefined
  }

  /**
   * Replaces the rules of the file. The changes stay. Resolves when the new rules are in force. Rejects
   * if they cannot be used; then the former ones stay.
   */
  async changeFile(file: RuleBook): Promise<void> {
    const former = this.#file
    this.#file = file
    this.#updateMs = 0
    const error = await this.#scheduleUpdate()
    if (error === undefined) return
    this.#file = former
    throw error
  }

  /** Resolves when the canary limits are in force. After they change, call `updateRules`. */
  async useCanaries(canaries: CanarySource): Promise<void> {
    this.#canaries = canaries
    if (canaries.hasCanaries) await this.updateRules()
  }

  /** Resolves when new rules are in force. */
  async updateRules(): Promise<void> {
    await this.#scheduleUpdate()
  }

  /** Resolves when all changes until now are in force on this node. */
  async settled(): Promise<void> {
    await this.#lastUpdate
  }

  rule(name: string): KeyedRule {
    return this.#index.rule(name)
  }

  toOverride(entry: KeyEntry | HashedKeyEntry): OverrideDefinition | undefined {
    return this.#index.toOverride(entry)
  }

  /** Undefined if the limits are not valid. */
  compile(limits: KeyEntry['limits']): LimitSet | undefined {
    return this.toOverride({ rule: '', key: '', limits })?.limits
  }

  isExpired(entry: LimitEntry): boolean {
    return expiryOf(entryAt(entry, this.nowMs())) <= this.nowMs()
  }

  /** Reads a stored value, without the limits that have made way for later ones. */
  presentEntry(value: string | null | undefined): LimitEntry | undefined {
    const entry = parseEntry(value)
    return entry && entryAt(entry, this.nowMs())
  }

  idOf(target: Target): string {
    // A hash does not show its visitor, so it must be that of the visitor.
    return this.#index.ids.idToChange(target, this.rule(target.name), !this.hashesKeys)
  }

  /** The value to store for an entry with this id. */
  valueOf(id: string, entry: LimitEntry): string {
    if (!this.hashesKeys || !isKeyEntry(entry)) return entryText(entry)
    const { key: _, ...others } = entry
    return entryText({ ...others, key_hash: this.ids.hashOf(id) })
  }

  keysOf(rule: string): KeyLimits | undefined {
    return this.#index.keysOf(rule)
  }

  grantsOf(rule: string): KeyGrants | undefined {
    return this.grants.rules.get(rule)
  }

  /** See `LimitIndex`. */
  differentLimits(rule: string): number {
    return this.#index.differentLimits(rule)
  }

  changeOfKey(rule: string, key: string): Change | undefined {
    return this.changeOf({ kind: 'key', name: rule, key })
  }

  changeOfRule(rule: string): Change | undefined {
    return this.changeOf({ kind: 'rule', name: rule })
  }

  changeOfTier(tier: string): Change | undefined {
    return this.changeOf({ kind: 'tier', name: tier })
  }

  canaryLimitsOf(rule: string, tier: string | undefined): CanaryLimits | undefined {
    return this.#canaries?.canaryLimitsOf(rule, tier)
  }

  /** See `RunTimeLimits`. */
  changeOf(target: Target): Change | undefined {
    const id = this.idOf(target)
    const write = this.store.get(id)
    if (write === undefined || this.#refused.has(id)) return undefined
    const entry = parseEntry(write.value)
    if (entry === undefined || this.isExpired(entry)) return undefined
    const { author, reason, stamp } = write
    return { author, reason, changed: new Date(stamp.timestamp.wallMs).toISOString() }
  }

  /** Returns a former write of an entry, if the history still has it. */
  findWrite(id: string, stamp: Stamp | undefined): EntryWrite | undefined {
    if (stamp === undefined) return undefined
    return this.store.history(id).find(({ write }) => compareStamps(write.stamp, stamp) === 0)
      ?.write
  }

  /** The value that an entry had before it was removed, as far as it is known. */
  formerValue(id: string): string | undefined {
    for (const { write } of this.store.history(id)) if (write.value !== null) return write.value
    return undefined
  }

  #onWrites(writes: readonly EntryWrite[]): void {
    let needsUpdate = false
    for (const write of writes) {
      if (this.#index.set(write)) needsUpdate = true
      if (this.#nextIndex?.set(write)) needsUpdate = true
    }
    this.#warnOfTexts()
    if (needsUpdate) void this.#scheduleUpdate()
    // Applies the limits without a pause, because the member that made the change reports success
    // as soon as this node has stored it.
    else if (this.#hasNewKeys()) this.#use(this.#applyChanges())
  }

  /** Other members, or earlier runs of this node, may not hash keys. Their limits still apply. */
  #warnOfTexts(): void {
    if (!this.hashesKeys || this.#hasWarnedOfTexts || !this.#index.hasTexts) return
    this.#hasWarnedOfTexts = true
    const message =
      'this node has texts of keys, although it stores only hashes: set "limitKeys: hash" on all nodes, and then these limits again'
    this.#log.warn({ event: 'key_texts_stored' }, message)
  }

  /**
   * Whether a rule has got its first grant or limits of single keys, which the rules in force do not
   * look up yet.
   */
  #hasNewKeys(): boolean {
    return this.#book.definitions.some((rule) => {
      const { name } = rule
      if (acceptsGrants(rule) && this.grantsOf(name) && !this.#book.hasGrants(name)) return true
      return this.keysOf(name) !== undefined && !this.#book.hasRunTimeKeys(name)
    })
  }

  /** The update includes all changes until it starts. Resolves to the error that has prevented it. */
  #scheduleUpdate(): Promise<Error | undefined> {
    if (this.#isUpdateScheduled) return this.#lastUpdate
    this.#isUpdateScheduled = true
    this.#lastUpdate = this.#lastUpdate.then(async () => {
      await pause(this.#updateMs * UPDATE_SHARE)
      this.#isUpdateScheduled = false
      try {
        await this.#updateRules()
        return undefined
      } catch (error) {
        // Otherwise a change that causes an error would stop every node, also after restarts.
        this.#log.error({ event: 'internal_error', err: error }, 'the rules stay as they are')
        return error instanceof Error ? error : new Error(String(error))
      }
    })
    return this.#lastUpdate
  }

  async #updateRules(): Promise<void> {
    const startMs = performance.now()
    const appliedMs = this.nowMs()
    let changed = this.#applyChanges()
    if (formOf(changed.book) !== this.#index.form) {
      await this.#readEntries(changed.book)
      changed = this.#applyChanges()
    }
    this.#use(changed)
    this.#updateMs = performance.now() - startMs
    this.#scheduleExpiry(appliedMs)
  }

  #use({ book, refused }: EffectiveRules): void {
    const problems = this.problems
    this.#onRulesChanged(book)
    this.#refused = refused
    this.#book = book
    this.#logProblems(problems)
  }

  #applyChanges(): EffectiveRules {
    const nowMs = this.nowMs()
    const changes = [...this.changes]
      .map(([id, entry]) => ({ id, entry: entryAt(entry, nowMs) }))
      .filter(({ entry }) => expiryOf(entry) > nowMs)
      .sort((a, b) => (a.id < b.id ? -1 : 1))
    const hasCanaries = this.#canaries?.hasCanaries === true
    const hasKeys = this.#index.rulesWithKeys.length > 0 || this.grants.rules.size > 0
    const isUnchanged = changes.length === 0 && !hasKeys && !hasCanaries
    return isUnchanged
      ? { book: this.#file, refused: new Map() }
      : applyChanges(this.#file, changes, this)
  }

  /** Creates the index again, in short steps. Writes that come meanwhile are in both indexes. */
  async #readEntries(book: RuleBook): Promise<void> {
    const index = new LimitIndex(book, this.store, this.ids)
    this.#nextIndex = index
    const pacer = new Pacer('urgent')
    for (const { id } of this.store.list()) {
      const write = this.store.get(id)
      if (write !== undefined) index.set(write)
      if (pacer.isPauseDue) await pacer.pause()
    }
    this.#index = index
    this.#nextIndex = undefined
  }

  #logProblems(before: readonly string[]): void {
    const known = new Set(before)
    const all = this.problems.filter((problem) => !known.has(problem))
    if (all.length === 0) return
    const rest = all.length - PROBLEMS_LOGGED_MAX
    const problems = all.slice(0, PROBLEMS_LOGGED_MAX)
    if (rest > 0) problems.push(`... and ${rest} more`)
    const message =
      'these limits were set at run time and do not fit the rules: they have no effect'
    this.#log.warn({ event: 'limits_without_effect', problems }, message)
  }

  /** When the limits of a pattern expire, its former ones or those of the file apply again. */
  #scheduleExpiry(appliedMs: number): void {
    clearTimeout(this.#expiryTimer)
    const expiries = [...this.changes.values()]
      .map((entry) => expiryOf(entryAt(entry, appliedMs)))
      .filter((atMs) => atMs > appliedMs)
    const nextMs = Math.min(...expiries)
    if (nextMs === Number.POSITIVE_INFINITY) return
    const delayMs = Math.min(Math.max(0, nextMs - this.nowMs()), TIMER_MS_MAX)
    this.#expiryTimer = setTimeout(() => void this.#scheduleUpdate(), delayMs).unref()
  }
}

function expiryOf(entry: LimitEntry): number {
  return expiryMsOf(isOfOneKey(entry) ? entry : {})
}
