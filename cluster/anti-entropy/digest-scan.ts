import type { DigestBlock } from '../../crdt/counts.ts'
import type { NodeId } from '../../crdt/node-id.ts'
import { DIGEST_BUCKETS } from '../../crdt/slice-digest.ts'
import type { ReplicatedState, ScanCursor } from '../replicated-state.ts'
import type { ReplicaSets } from '../replication/replica-sets.ts'
import type { WorkBudget } from '../scheduler/work-budget.ts'
import { REPAIR_JOBS_MAX } from './resource-limits.ts'

/** A comparison with a peer that this node started, or that the peer requested. */
export interface DigestComparison {
  readonly peer: NodeId
  readonly request: { readonly round: number; readonly blocks: readonly DigestBlock[] } | undefined
  /** This node's digests. */
  readonly ownDigests: readonly DigestBlock[]
}

interface PendingComparison extends Pick<DigestComparison, 'peer' | 'request'> {
  /** Only slices that ended before this are compared. */
  readonly untilMs: number
  /** If given, only these are compared. */
  readonly blocks?: readonly DigestBlock[]
}

interface ScanPass {
  comparisons: readonly DigestComparison[]
  /** All digests for each peer. */
  readonly digests: ReadonlyMap<NodeId, readonly DigestBlock[]>
  cursor: ScanCursor
}

/**
 * Computes digests for pairs of nodes with partial replication. They cover the entries that concern
 * both nodes: both replicate the key, or one wrote the entry and the other replicates the key. (A
 * fallback writes counts of keys that it does not replicate.)
 *
 * There is no running digest of such a part of the table, so the table must be read: a few rows per
 * tick, in one pass for all pending comparisons.
 */
export class DigestScan {
  readonly #self: NodeId
  readonly #state: ReplicatedState
  readonly #replicaSets: ReplicaSets
  readonly #budget: WorkBudget
  #pending: PendingComparison[] = []
  #pass: ScanPass | undefined
  #passEndMs = Number.NEGATIVE_INFINITY
  #isResting = false

  constructor(self: NodeId, state: ReplicatedState, replicaSets: ReplicaSets, budget: WorkBudget) {
    this.#budget = budget
    this.#self = self
    this.#state = state
    this.#replicaSets = replicaSets
  }

  /** Compares the digests that the peer has sent. */
  compareRequested(peer: NodeId, request: DigestComparison['request']): void {
    this.#enqueue({ peer, request, untilMs: 0 })
  }

  /** Begins a comparison of the tables that the peer lacks, and so has left out of its digests. */
  compareTables(peer: NodeId, blocks: readonly DigestBlock[]): void {
    if (blocks.length > 0) this.#enqueue({ peer, request: undefined, untilMs: 0, blocks })
  }

  compareWith(peer: NodeId, untilMs: number): void {
    const isSame = (comparison: PendingComparison) =>
      comparison.peer === peer && comparison.request === undefined
    const earlier = this.#pending.find(isSame)
    if (earlier !== undefined)
      this.#pending = this.#pending.filter((comparison) => comparison !== earlier)
    this.#enqueue({ peer, request: undefined, untilMs: Math.max(untilMs, earlier?.untilMs ?? 0) })
  }

  /** Whether this node is about to send a digest to the peer. */
  isRequesting(peer: NodeId): boolean {
    return this.#isPending(
      (comparison) => comparison.peer === peer && comparison.request === undefined,
    )
  }

  /** Whether any digest of the peer is still to be compared. */
  hasRequestOf(peer: NodeId): boolean {
    return this.#isPending(
      (comparison) => comparison.peer === peer && comparison.request !== undefined,
    )
  }

  /** Whether the peer's digest with this round number is still to be compared. */
  isAnswering(peer: NodeId, round: number): boolean {
    return this.#isPending(
      (comparison) => comparison.peer === peer && comparison.request?.round === round,
    )
  }

  forget(peer: NodeId): void {
    const isOtherPeer = (comparison: PendingComparison | DigestComparison) =>
      comparison.peer !== peer
    this.#pending = this.#pending.filter(isOtherPeer)
    if (this.#pass !== undefined) {
      this.#pass.comparisons = this.#pass.comparisons.filter(isOtherPeer)
    }
  }

  endRest(): void {
    this.#passEndMs = Number.NEGATIVE_INFINITY
    this.#isResting = false
  }

  get isActive(): boolean {
    return this.#pass !== undefined || (this.#pending.length > 0 && !this.#isResting)
  }

  /**
   * Continues the current pass. Returns the comparisons when it is complete. `restMs`: for how long
   * after a pass the next one collects comparisons.
   */
  tick(nowMs: number, restMs = 0): readonly DigestComparison[] {
    this.#isResting = restMs > 0 && nowMs - this.#passEndMs < restMs
    const rows = this.isActive ? this.#budget.take('digest', nowMs) : 0
    if (rows === 0) return NO_COMPARISONS
    this.#pass ??= this.#startPass(nowMs)
    const { comparisons, cursor } = this.#pass
    const digestsOf = this.#digestsOf(this.#pass)
    const isHeld = this.#replicaSets.canDropKeys(nowMs)
      ? (hashHi: number) => this.#replicaSets.replicas(hashHi).includes(this.#self)
      : undefined
    const next = this.#state.scanDigests(digestsOf, cursor, rows, nowMs, isHeld)
    if (next === undefined) {
      this.#pass = undefined
      this.#passEndMs = nowMs
      return comparisons
    }
    this.#pass.cursor = next
    return NO_COMPARISONS
  }

  #isPending(matches: (comparison: PendingComparison | DigestComparison) => boolean): boolean {
    return this.#pending.some(matches) || this.#pass?.comparisons.some(matches) === true
  }

  #enqueue(comparison: PendingComparison): void {
    if (this.#pending.length < REPAIR_JOBS_MAX) this.#pending.push(comparison)
  }

  #startPass(nowMs: number): ScanPass {
    const digests = new Map<NodeId, DigestBlock[]>()
    const comparisons = this.#pending.map(({ peer, request, untilMs, blocks }) => {
      const ownDigests = (request?.blocks ?? blocks ?? this.#state.digest(untilMs, nowMs)).map(
        withEmptyBuckets,
      )
      digests.set(peer, [...(digests.get(peer) ?? []), ...ownDigests])
      return { peer, request, ownDigests }
    })
    this.#pending = []
    return { comparisons, digests, cursor: { rule: 0, row: 0 } }
  }

  #digestsOf({ digests }: ScanPass): (hashHi: number, writer: NodeId) => readonly DigestBlock[] {
    return (hashHi, writer) => {
      const replicas = this.#replicaSets.replicas(hashHi)
      if (writer !== this.#self && !replicas.includes(this.#self)) return NO_DIGESTS
      let selected = replicas.includes(writer) ? undefined : digests.get(writer)
      for (let at = 0; at < replicas.length; at++) {
        const ofPeer = digests.get(replicas[at] as NodeId)
        if (ofPeer !== undefined) selected = selected?.concat(ofPeer) ?? ofPeer
      }
      return selected ?? NO_DIGESTS
    }
  }
}

function withEmptyBuckets(block: DigestBlock): DigestBlock {
  return { ...block, buckets: new Uint32Array(DIGEST_BUCKETS) }
}

const NO_COMPARISONS: readonly DigestComparison[] = []
const NO_DIGESTS: readonly DigestBlock[] = []
