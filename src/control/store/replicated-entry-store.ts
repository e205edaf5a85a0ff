import type { Logger } from 'pino'
import { isEntryId } from '../../../cluster/entries/entry-id.ts'
import {
  ENTRIES_MAX,
  ENTRY_AUTHOR_BYTES_MAX,
  ENTRY_REASON_BYTES_MAX,
  ENTRY_VALUE_BYTES_MAX,
} from '../../../cluster/entries/resource-limits.ts'
import type { ClusterEvent } from '../../../cluster/event.ts'
import { isGone, type MemberRecord } from '../../../cluster/message.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { compareStamps, type Stamp } from '../../../crdt/stamp.ts'
import type { EntryLog } from './entry-log.ts'
import {
  type Acknowledgement,
  type ChangeDescription,
  type ConditionalChange,
  EntryError,
  type EntryStore,
  type EntryWrite,
  type HistoryItem,
  type RestoredEntries,
  type WriteOptions,
} from './entry-store.ts'
import { UnconfirmedWrites } from './unconfirmed-writes.ts'

/** Changes that are processed in one turn of the event loop, which takes one or two milliseconds. */
const TURN_CHANGES = 250
/** Changes of one call. They are validated in one turn. */
const WRITE_CHANGES_MAX = 10_000
/** Default time to wait for the acknowledgements of other members. */
export const ENTRY_ACKNOWLEDGE_MS = 5_000
/** Members get this long to apply a write, even if a silent member has used up the timeout. */
const APPLY_MS_MIN = 250

export interface ReplicatedEntryStoreDependencies {
  readonly replica: Pick<Replica, 'entries' | 'membership' | 'peerMetadata'>
  readonly nowMs: () => number
  readonly log: Logger
  /** Absent: the entries are lost when all nodes stop. */
  readonly entryLog: EntryLog | undefined
  readonly waitUntilApplied?: WaitUntilApplied | undefined
}

/** Resolves to the names of the members that have not put their received writes in force in time. */
export type WaitUntilApplied = (
  members: readonly NodeId[],
  timeoutMs: number,
) => Promise<readonly string[]>

type DescribedChange = ConditionalChange & ChangeDescription

/** Changes of one call of `write` that wait until the disk is free. */
interface Submission {
  readonly changes: readonly DescribedChange[]
  readonly isAllOrNone: boolean
  readonly resolve: (published: PublishedWrites) => void
  readonly reject: (error: unknown) => void
}

interface PublishedWrites {
  readonly writes: readonly EntryWrite[]
  readonly sequences: readonly number[]
}

/** The entries of this node, with its disk and its peers. */
export class ReplicatedEntryStore implements EntryStore {
  readonly #dependencies: ReplicatedEntryStoreDependencies
  readonly #listeners: ((changed: readonly EntryWrite[]) => void)[] = []
  readonly #submissions: Submission[] = []
  readonly #unconfirmed = new UnconfirmedWrites()
  #isWriting = false
  /** Called when a peer has acknowledged writes. */
  readonly #waiting = new Set<() => void>()
  #scheduleFlush: () => void = () => undefined
  #whyNoWrites: Parameters<EntryStore['guardWrites']>[0] | undefined
  /** The last history of all entries. It takes up to 30 ms to collect, and is too large to keep for good. */
  #latest:
    | { readonly revision: number; readonly items: WeakRef<readonly HistoryItem[]> }
    | undefined

  constructor(dependencies: ReplicatedEntryStoreDependencies) {
    this.#dependencies = dependencies
  }

  get #replication(): Replica['entries'] {
    return this.#dependencies.replica.entries
  }

  get size(): number {
    return this.#replication.versions.table.size
  }

  get isComplete(): boolean {
    return !this.#replication.isIncomplete
  }

  get isPersistent(): boolean {
    return this.#dependencies.entryLog !== undefined
  }

  get historyStartMs(): number {
    return this.#replication.versions.historyStartMs
  }

  get(id: string): EntryWrite | undefined {
    return this.#replication.versions.table.get(id)
  }

  *list(afterId = ''): Generator<EntryWrite, void> {
    for (const write of this.#replication.versions.table.writes('', afterId))
      if (write.value !== null) yield write
  }

  *current(): Generator<EntryWrite, void> {
    yield* this.#replication.versions.table.writes()
  }

  history(id?: string): readonly HistoryItem[] {
    const { versions } = this.#replication
    if (id !== undefined) return versions.historyOf(id)
    const known =
      this.#latest?.revision === versions.revision ? this.#latest.items.deref() : undefined
    const items = known ?? versions.latestHistory
    this.#latest = { revision: versions.revision, items: new WeakRef(items) }
    return items
  }

  isConfirmed(write: EntryWrite): boolean {
    return this.#unconfirmed.isConfirmed(write, this.#dependencies.nowMs())
  }

  subscribe(listener: (changed: readonly EntryWrite[]) => void): void {
    this.#listeners.push(listener)
  }

  guardWrites(whyNot: Parameters<EntryStore['guardWrites']>[0]): void {
    this.#whyNoWrites = whyNot
  }

  /** `scheduleFlush` sends the messages of the node soon. */
  start(scheduleFlush: () => void): void {
    this.#scheduleFlush = scheduleFlush
  }

  async close(): Promise<void> {
    await this.#dependencies.entryLog?.close()
  }

  async write(
    changes: readonly ConditionalChange[],
    about: ChangeDescription,
    options: WriteOptions = {},
  ): Promise<Acknowledgement> {
    const doubt = this.#whyNoWrites?.()
    const refusal = doubt && (await doubt)
    if (refusal !== undefined) throw new EntryError('not_stored', refusal)
    const submitted = this.#validate(changes, about)
    const { writes, sequences, error } = await this.#submitInChunks(submitted, options)
    const endMs = performance.now() + (options.timeoutMs ?? ENTRY_ACKNOWLEDGE_MS)
    try {
      const isReplicated = await this.#waitForPeers(sequences, options)
      this.#unconfirmed.end(writes, isReplicated)
      if (error !== undefined) throw error
      const missing = this.#membersWithout(sequences, options)
      if (options.waitForAll) missing.push(...(await this.#waitUntilApplied(sequences, endMs)))
      return { writes, missing, isReplicated }
    } finally {
      this.#replication.release(sequences)
    }
  }

  async restore(
    writes: readonly EntryWrite[],
  ): Promise<RestoredEntries & { readonly missing: readonly string[] }> {
    const orders = writes.map(({ id, stamp }) => {
      const current = this.get(id)
      return current === undefined ? 1 : Math.sign(compareStamps(stamp, current.stamp))
    })
    const withOrder = (order: number) => writes.filter((_, at) => orders[at] === order)
    const [added, known] = [withOrder(1), withOrder(0)]
    this.#assertRoomFor(added)
    const { entryLog } = this.#dependencies
    try {
      if (entryLog !== undefined && added.length > 0) await entryLog.append(added)
    } catch (cause) {
      throw notStored(0, added.length, cause)
    }
    // Other members may lack the known ones, if an earlier restore was interrupted.
    const published = this.#publish([...added, ...known])
    const { sequences } = published
    try {
      const isReplicated = await this.#waitForPeers(sequences, { waitForAll: true })
      this.#unconfirmed.end(published.writes, isReplicated)
      const count = (some: readonly EntryWrite[]) => some.filter(({ value }) => value).length
      const missing = this.#otherMembers()
        .filter(({ id, state }) => state !== 'dead' && !this.#has(id, sequences))
        .map(({ name }) => name)
      return {
        restored: count(added),
        known: count(known),
        outdated: count(withOrder(-1)),
        missing,
      }
    } finally {
      this.#replication.release(sequences)
    }
  }

  onClusterEvent(event: ClusterEvent): void {
    const { log } = this.#dependencies
    switch (event.type) {
      case 'entries_acknowledged':
        for (const check of this.#waiting) check()
        break
      case 'entries_merged':
        if (event.applied.length > 0) this.#notify(event.applied)
        this.#storeReceived(event.applied, event.replaced)
        break
      case 'entries_incomplete':
        log.warn(
          { event: 'limits_incomplete', waitedMs: event.waitedMs },
          'this node is ready, but has not received all limits that were set at run time: until then the rules file applies to their keys',
        )
        break
      default:
    }
  }

  #storeReceived(applied: readonly EntryWrite[], replaced: readonly EntryWrite[]): void {
    const stored = this.#dependencies.entryLog?.append([...applied, ...replaced])
    if (stored === undefined) return
    this.#unconfirmed.begin(applied)
    stored.then(
      () => this.#unconfirmed.end(applied, true),
      // The log writes everything again, as soon as the disk works.
      () => this.#unconfirmed.end(applied, false),
    )
  }

  /** An entry that a subscriber cannot process must not stop later writes, or the node. */
  #notify(changed: readonly EntryWrite[]): void {
    for (const listener of this.#listeners) {
      try {
        listener(changed)
      } catch (err) {
        this.#dependencies.log.error({ event: 'internal_error', err })
      }
    }
  }

  #validate(
    changes: readonly ConditionalChange[],
    { author, reason, batch }: ChangeDescription,
  ): readonly DescribedChange[] {
    assertLength('the name of the author', author, ENTRY_AUTHOR_BYTES_MAX)
    assertLength('the reason', reason, ENTRY_REASON_BYTES_MAX)
    const about = { author: wellFormed(author), reason: wellFormed(reason), batch }
    if (changes.length > WRITE_CHANGES_MAX) {
      const message = `${changes.length} changes are too many for one call: make at most ${WRITE_CHANGES_MAX}`
      throw new EntryError('too_many', message)
    }
    this.#assertRoomFor(changes)
    return changes.map(({ id, value, replaces }) => {
      // Other nodes would reject the whole frame.
      if (!isEntryId(id) || value === '') throw new RangeError(`invalid entry ${id}: ${value}`)
      if (value !== null) assertLength('the value', value, ENTRY_VALUE_BYTES_MAX)
      return {
        id,
        value: value && wellFormed(value),
        ...about,
        ...(replaces !== undefined && { replaces }),
      }
    })
  }

  #assertRoomFor(changes: readonly { readonly id: string }[]): void {
    const { table } = this.#replication.versions
    if (table.rows + changes.length <= ENTRIES_MAX) return
    const added = changes.filter(({ id }) => table.get(id) === undefined)
    if (added.length === 0 || table.rows + added.length <= ENTRIES_MAX) return
    const message = `there would be more than ${ENTRIES_MAX} limits, including those that were removed in the last 90 days: change a rule or a tier instead`
    throw new EntryError('too_many', message)
  }

  /** Submits the changes in chunks. If one fails, the chunks before it stay in effect. */
  async #submitInChunks(
    changes: readonly DescribedChange[],
    { isAllOrNone = false }: WriteOptions,
  ): Promise<PublishedWrites & { readonly error?: EntryError }> {
    const writes: EntryWrite[] = []
    const sequences: number[] = []
    for (let at = 0; at < changes.length; at += TURN_CHANGES) {
      try {
        const chunk = await this.#submit(changes.slice(at, at + TURN_CHANGES), isAllOrNone)
        writes.push(...chunk.writes)
        sequences.push(...chunk.sequences)
      } catch (cause) {
        return { writes, sequences, error: notStored(at, changes.length, cause) }
      }
    }
    return { writes, sequences }
  }

  #submit(changes: readonly DescribedChange[], isAllOrNone: boolean): Promise<PublishedWrites> {
    return new Promise((resolve, reject) => {
      this.#submissions.push({ changes, isAllOrNone, resolve, reject })
      if (!this.#isWriting) void this.#writeSubmissions()
    })
  }

  /**
   * Writes to the disk, and only then applies the writes and sends them. So a write that fails has
   * no effect, and this node never reuses a stamp that another node has seen. Waiting submissions
   * share one write to the disk.
   */
  async #writeSubmissions(): Promise<void> {
    this.#isWriting = true
    while (this.#submissions.length > 0) {
      const submissions = this.#withoutOutdated(this.#takeSubmissions())
      const changes = submissions.flatMap((submission) => submission.changes)
      const writes = this.#replication.prepare(changes, this.#dependencies.nowMs())
      try {
        if (writes.length > 0) await this.#dependencies.entryLog?.append(writes)
      } catch (error) {
        for (const { reject } of submissions) reject(error)
        continue
      }
      let at = 0
      for (const { changes: own, resolve } of submissions) {
        resolve(this.#publish(writes.slice(at, at + own.length)))
        at += own.length
      }
    }
    this.#isWriting = false
  }

  /** The next submissions, together about as many changes as one turn can process. */
  #takeSubmissions(): Submission[] {
    let changes = 0
    let count = 0
    while (count < this.#submissions.length && changes < TURN_CHANGES) {
      changes += this.#submissions[count]?.changes.length ?? 0
      count += 1
    }
    return this.#submissions.splice(0, count)
  }

  /** Removes changes that must replace a write which is no longer current. */
  #withoutOutdated(submissions: readonly Submission[]): readonly Submission[] {
    const changed = new Set<string>()
    return submissions.map((submission) => {
      const current = submission.changes.filter(({ id, replaces }) => {
        return replaces === undefined || (!changed.has(id) && this.#is(id, replaces))
      })
      const isRefused = submission.isAllOrNone && current.length < submission.changes.length
      const changes = isRefused ? [] : current
      for (const { id } of changes) changed.add(id)
      return { ...submission, changes }
    })
  }

  /** Whether this is the current write of an entry. Null: it has none. */
  #is(id: string, stamp: Stamp | null): boolean {
    const current = this.get(id)?.stamp
    if (current === undefined || stamp === null) return current === undefined && stamp === null
    return compareStamps(current, stamp) === 0
  }

  #publish(writes: readonly EntryWrite[]): PublishedWrites {
    this.#unconfirmed.begin(writes)
    const { applied, sequences } = this.#replication.publish(writes, this.#dependencies.nowMs())
    this.#notify(applied)
    this.#scheduleFlush()
    return { writes, sequences }
  }

  /** Resolves to whether another member has all writes, or none is needed. */
  async #waitForPeers(
    sequences: readonly number[],
    { waitForAll = false, timeoutMs = ENTRY_ACKNOWLEDGE_MS }: WriteOptions,
  ): Promise<boolean> {
    const others = this.#otherMembers()
    if (others.length === 0) return true
    const isReplicated = () => {
      return sequences.every((sequence) => this.#replication.peersWith(sequence).size > 0)
    }
    const isDone = () => (waitForAll ? this.#haveAllConfirmed(sequences) : isReplicated())
    // Without a linked member, waiting does not help.
    if (isDone() || this.#replication.receivers.length === 0) return isReplicated()
    await new Promise<void>((resolve) => {
      const check = () => {
        if (isDone()) finish()
      }
      const finish = () => {
        clearTimeout(timer)
        this.#waiting.delete(check)
        resolve()
      }
      const timer = setTimeout(finish, timeoutMs)
      this.#waiting.add(check)
    })
    return isReplicated()
  }

  /** A member confirms a write on receipt, but builds new rules later. Returns the late members. */
  async #waitUntilApplied(sequences: readonly number[], endMs: number): Promise<readonly string[]> {
    const { waitUntilApplied } = this.#dependencies
    if (waitUntilApplied === undefined || sequences.length === 0) return []
    const members = this.#otherMembers()
      .map(({ id }) => id)
      .filter((id) => this.#has(id, sequences))
    return waitUntilApplied(members, Math.max(APPLY_MS_MIN, endMs - performance.now()))
  }

  /** Whether all members that are not dead have the writes. */
  #haveAllConfirmed(sequences: readonly number[]): boolean {
    return this.#otherMembers().every(({ id, state }) => {
      return state === 'dead' || this.#has(id, sequences)
    })
  }

  #has(member: NodeId, sequences: readonly number[]): boolean {
    return sequences.every((sequence) => this.#replication.peersWith(sequence).has(member))
  }

  /**
   * With `waitForAll`, the members that have not confirmed all writes. Otherwise those that were not
   * sent them, or are dead and have not confirmed them.
   */
  #membersWithout(sequences: readonly number[], { waitForAll }: WriteOptions): string[] {
    const receivers = new Set(this.#replication.receivers)
    return this.#otherMembers()
      .filter(({ id, state }) => {
        const isEnough = waitForAll !== true && state !== 'dead' && receivers.has(id)
        return !isEnough && !this.#has(id, sequences)
      })
      .map(({ name }) => name)
  }

  /** A node without a data folder has another id after a restart. Its former one does not count. */
  #otherMembers(): MemberRecord[] {
    const { membership } = this.#dependencies.replica
    const { self, records } = membership
    const living = new Set(records.filter(({ state }) => !isGone(state)).map(({ name }) => name))
    return records.filter(({ id, name, state }) => {
      const hasLeft = membership.shownState(id) === 'left'
      return id !== self.id && !hasLeft && !(state === 'dead' && living.has(name))
    })
  }
}

/** `stored`: how many of the changes were stored before the disk has failed. */
function notStored(stored: number, count: number, cause: unknown): EntryError {
  const problem =
    stored === 0
      ? 'the change cannot be stored, and has no effect'
      : `only the first ${stored} of ${count} changes are stored, and the others have no effect`
  const message = `${problem}: free disk space, and let this user write to the data folder`
  return new EntryError('not_stored', message, { cause })
}

function assertLength(what: string, text: string, bytesMax: number): void {
  const bytes = Buffer.byteLength(text)
  if (bytes <= bytesMax) return
  throw new EntryError(
    'too_large',
    `${what} has ${bytes} bytes, at most ${bytesMax} are possible: shorten it`,
  )
}

/**
 * Replaces lone surrogates. UTF-8 cannot encode them, so other nodes would receive a different
 * text.
 */
function wellFormed(text: string): string {
  return text.replace(/\p{Surrogate}/gu, '\ufffd')
}
