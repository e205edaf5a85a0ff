import type { NodeId } from '../../crdt/node-id.ts'
import type { EntryWrite } from './entry.ts'
import type { EntryWritesMessage } from './entry-message.ts'
import {
  ENTRY_RESEND_FRAMES_MAX,
  ENTRY_RESEND_MS,
  ENTRY_UNACKNOWLEDGED_MAX,
} from './resource-limits.ts'

interface OverdueWrites {
  readonly message: EntryWritesMessage
  readonly peers: readonly NodeId[]
}

const NO_PEERS: ReadonlySet<NodeId> = new Set()
const NOTHING_OVERDUE: readonly OverdueWrites[] = []

/** The frames of writes whose acknowledgements a client awaits. */
export class UnacknowledgedWrites {
  readonly #frames = new Map<
    number,
    { readonly message: EntryWritesMessage; readonly peers: Set<NodeId> }
  >()
  #lastSequence = 0
  #nextResendMs = 0

  add(writes: readonly EntryWrite[], nowMs: number): EntryWritesMessage {
    this.#lastSequence += 1
    const sequence = this.#lastSequence
    const message: EntryWritesMessage = { type: 'entry-writes', sequence, writes }
    if (this.#frames.size === 0) this.#nextResendMs = nowMs + ENTRY_RESEND_MS
    if (this.#frames.size < ENTRY_UNACKNOWLEDGED_MAX)
      this.#frames.set(sequence, { message, peers: new Set() })
    return message
  }

  /** Returns false if the acknowledgement is not awaited, or known. */
  acknowledge(sequence: number, peer: NodeId): boolean {
    const peers = this.#frames.get(sequence)?.peers
    if (peers === undefined || peers.has(peer)) return false
    peers.add(peer)
    return true
  }

  peersWith(sequence: number): ReadonlySet<NodeId> {
    return this.#frames.get(sequence)?.peers ?? NO_PEERS
  }

  delete(sequence: number): void {
    this.#frames.delete(sequence)
  }

  /** The messages to send again, and to whom. `receivers`: the peers that can get them now. */
  takeOverdue(receivers: () => readonly NodeId[], nowMs: number): readonly OverdueWrites[] {
    if (this.#frames.size === 0 || nowMs < this.#nextResendMs) return NOTHING_OVERDUE
    this.#nextResendMs = nowMs + ENTRY_RESEND_MS
    const candidates = receivers()
    const overdue: OverdueWrites[] = []
    for (const { message, peers } of this.#frames.values()) {
      const missing = candidates.filter((peer) => !peers.has(peer))
      if (missing.length > 0) overdue.push({ message, peers: missing })
      if (overdue.length === ENTRY_RESEND_FRAMES_MAX) break
    }
    return overdue
  }
}
