import type { EntryChange, EntryWrite } from '../../../cluster/entries/entry.ts'
import type { EntryReplication } from '../../../cluster/entries/entry-replication.ts'
import type { ClusterEvent } from '../../../cluster/event.ts'
import type { Disk } from './disk.ts'

/** Called when a change is on the disk of its node, and on one more member. */
type OnConfirmed = (write: EntryWrite) => void

interface PublishedWrite {
  readonly writes: readonly EntryWrite[]
  readonly sequences: readonly number[]
  readonly onConfirmed: OnConfirmed
}

export interface EntryWriterDependencies {
  readonly entries: EntryReplication
  readonly disk: Disk
  readonly nowMs: () => number
  /** Runs the callback when the disk has written something, if the process is still alive. */
  readonly afterDiskWrite: (callback: () => void) => void
}

/**
 * The entries of one process, as `src/control/store/replicated-entry-store.ts` stores them in
 * production: a change is written to the disk first, and then applied and sent.
 */
export class EntryWriter {
  readonly #dependencies: EntryWriterDependencies
  readonly #waiting: {
    readonly changes: readonly EntryChange[]
    readonly onConfirmed: OnConfirmed
  }[] = []
  #isWriting = false
  #published: PublishedWrite[] = []

  constructor(dependencies: EntryWriterDependencies) {
    this.#dependencies = dependencies
    dependencies.entries.restore(dependencies.disk.entryWrites, dependencies.nowMs())
  }

  /** Stores the changes together. */
  write(changes: readonly EntryChange[], onConfirmed: OnConfirmed): void {
    this.#waiting.push({ changes, onConfirmed })
    if (!this.#isWriting) this.#writeNext()
  }

  onEvent(event: ClusterEvent): void {
    const { entries, disk, afterDiskWrite } = this.#dependencies
    if (event.type === 'entries_merged') {
      afterDiskWrite(() => disk.addEntryWrites([...event.applied, ...event.replaced]))
    }
    if (event.type !== 'entries_acknowledged') return
    this.#published = this.#published.filter(({ writes, sequences, onConfirmed }) => {
      const isConfirmed = sequences.every((sequence) => entries.peersWith(sequence).size > 0)
      if (isConfirmed) {
        entries.release(sequences)
        for (const write of writes) onConfirmed(write)
      }
      return !isConfirmed
    })
  }

  #writeNext(): void {
    const { entries, disk, nowMs, afterDiskWrite } = this.#dependencies
    const next = this.#waiting.shift()
    this.#isWriting = next !== undefined
    if (next === undefined) return
    const { changes, onConfirmed } = next
    const signed = changes.map((change) => ({ ...change, author: 'operator', reason: '' }))
    const writes = entries.prepare(signed, nowMs())
    afterDiskWrite(() => {
      disk.addEntryWrites(writes)
      const { sequences } = entries.publish(writes, nowMs())
      this.#published.push({ writes, sequences, onConfirmed })
      this.#writeNext()
    })
  }
}
