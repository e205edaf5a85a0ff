import {
  type DigestBlock,
  type MergeResult,
  NO_COUNTS,
  type RequestedBuckets,
} from '../../crdt/counts.ts'
import { compareNodeIds, type NodeId } from '../../crdt/node-id.ts'
import type { Membership } from '../membership/membership.ts'
import { type DigestMessage, type RepairMessage, UNSOLICITED_ROUND } from '../message.ts'
import type { Outbox } from '../outbox.ts'
import type { Random } from '../random.ts'
import type { ReplicatedState, ScanCursor } from '../replicated-state.ts'
import type { ReplicaSets } from '../replication/replica-sets.ts'
import { STEP_ROWS_MAX, type WorkBudget } from '../scheduler/work-budget.ts'
import { HAND_OVER_MS_MAX, sliceSealedAfterMs, turnMsMax, unnoticedStallMs } from '../timing.ts'
import { FRAME_DIGESTS_MAX } from '../wire/resource-limits.ts'
import { type DigestComparison, DigestScan } from './digest-scan.ts'
import { pushedCounts } from './push.ts'
import {
  ANTI_ENTROPY_INTERVAL_MS,
  CALM_ANTI_ENTROPY_INTERVAL_MS,
  COMPARISON_INTERVAL_MS,
  COMPARISONS_PER_INTERVAL,
  COPIES_REPAIR_MS,
  JOIN_PROGRESS_MS,
  JOINER_REPAIR_BATCHES_PER_TICK,
  LARGE_RESYNC_INTERVAL_MS,
  LATE_SCAN_REST_MS,
  REPAIR_JOBS_MAX,
  SETTLED_RING_MS,
} from './resource-limits.ts'

/** A repair in progress. Each tick sends a bounded number of rows. */
interface RepairJob {
  readonly peer: NodeId
  readonly round: number
  readonly buckets: readonly RequestedBuckets[]
  cursor: ScanCursor
  /** The buckets that this node requests in return. Sent once, in the first frame. */
  requestedBuckets: readonly RequestedBuckets[]
  /** Selects the entries to send. Default: all entries in the requested buckets. */
  readonly filter: EntryFilter | undefined
}

/** Digests that a peer has not completely answered yet. */
interface PendingDigests {
  digests: readonly DigestMessage[]
  /** When the last digest was sent, or the last part of an answer arrived. */
  lastProgressMs: number
}

type EntryFilter = (hashHi: number, writer: NodeId) => boolean

export interface AntiEntropyDependencies {
  readonly membership: Pick<
    Membership,
    | 'gossipIntervalMs'
    | 'mode'
    | 'joiningPeers'
    | 'leavingPeers'
    | 'placement'
    | 'ringChangedMs'
    | 'self'
  >
  readonly state: ReplicatedState
  readonly replicaSets: ReplicaSets
  readonly random: Random
  readonly outbox: Outbox
  readonly budget: WorkBudget
  /** Whether earlier messages still wait to be sent to this peer. Default: never. */
  readonly isCongested?: ((peer: NodeId) => boolean) | undefined
  /** Whether this peer has other rules, for example during a reload. Default: never. */
  readonly hasOtherRules?: ((peer: NodeId) => boolean) | undefined
  /** Whether this node has recently lacked processor time. Default: never. */
  readonly isLate?: ((nowMs: number) => boolean) | undefined
}

/**
 * Repairs what gossip has lost (Demers et al. 1987): two replicas compare digests and exchange the
 * buckets that differ.
 *
 *     A → B  digest            fingerprints of A's entries
 *     B → A  repair ... last   B's entries in the buckets that differ, and a request for A's
 *     A → B  repair ... last   A's entries
 *
 * In each interval, which is longer while it is calm, a node compares sealed slices, which no longer change,
 * with the next peer. It compares everything whenever a link opens; this is also how a joining node gets its
 * state. With partial replication, two nodes compare only entries that concern both. All nodes
 * compare everything with each other after a change of the ring: see `ReplicaSets.takeRingChanged`.
 * In a large cluster they do it with a few peers at a time.
 *
 * If a peer's answers make no progress for `ANTI_ENTROPY_INTERVAL_MS`, the same digests are sent
 * again. Counts that then arrive twice change nothing.
 *
 * Nodes with different rules cannot compare the tables of those rules. So a sync with such a peer is
 * repeated when both have the same rules.
 */
export class AntiEntropy {
  readonly #membership: AntiEntropyDependencies['membership']
  readonly #isCongested: (peer: NodeId) => boolean
  readonly #hasOtherRules: (peer: NodeId) => boolean
  readonly #isLate: (nowMs: number) => boolean
  readonly #state: ReplicatedState
  readonly #random: Random
  readonly #outbox: Outbox
  readonly #budget: WorkBudget
  readonly #replicaSets: ReplicaSets
  readonly #digestScan: DigestScan
  readonly #repairJobs: RepairJob[] = []
  readonly #pendingDigests = new Map<NodeId, PendingDigests>()
  /** Linked peers that have answered all digests at least once. */
  readonly #answeredPeers = new Set<NodeId>()
  /** Peers with which this node compares everything at present. */
  readonly #syncingPeers = new Set<NodeId>()
  /** Peers that had other rules during a sync. */
  readonly #peersToSyncAgain = new Set<NodeId>()
  /** Peers with which this node has yet to compare after a change of the ring. */
  #peersToCompare: NodeId[] = []
  #nextComparisonsMs = 0
  /** When this node has last compared with all peers after a long stall. */
  #resyncedMs = Number.NEGATIVE_INFINITY
  /** See `compareWithAllSoon`. */
  #mustCompareAll = false
  /** Whether replication was partial since this node has last compared with all. */
  #wasPartial = false
  #round = 0
  /** The peer of the last periodic round. */
  #lastPeer: NodeId | undefined
  #lastProgressMs = 0
  /** When joiners next need a sign of progress. Undefined while there is no work. */
  #nextSignMs: number | undefined
  #nextSyncMs: number
  #lastRoundMs = Number.NEGATIVE_INFINITY

  constructor(self: NodeId, dependencies: AntiEntropyDependencies, nowMs: number) {
    const { membership, state, replicaSets, random, outbox, budget } = dependencies
    this.#membership = membership
    this.#isCongested = dependencies.isCongested ?? (() => false)
    this.#hasOtherRules = dependencies.hasOtherRules ?? (() => false)
    this.#isLate = dependencies.isLate ?? (() => false)
    this.#state = state
    this.#replicaSets = replicaSets
    this.#digestScan = new DigestScan(self, state, replicaSets, budget)
    this.#budget = budget
    this.#random = random
    this.#outbox = outbox
    this.#nextSyncMs = nowMs + random.nextInt(ANTI_ENTROPY_INTERVAL_MS)
  }

  /** Whether work is in progress that needs the next tick. */
  get isActive(): boolean {
    return this.#repairJobs.length > 0 || this.#digestScan.isActive
  }

  /** Whether this node compares everything with a peer, or is about to. */
  get isSyncing(): boolean {
    return this.#peersToCompare.length + this.#syncingPeers.size + this.#repairJobs.length > 0
  }

  /** When the last part of a repair arrived; 0 if none has. */
  get lastProgressMs(): number {
    return this.#lastProgressMs
  }

  /** Whether the peer has answered all digests of this node. */
  isSynced(peer: NodeId): boolean {
    return !this.#pendingDigests.has(peer) && !this.#digestScan.isRequesting(peer)
  }

  /**
   * Whether the peer was synced since its link opened. While counts change quickly, the next sync
   * may already be in progress.
   */
  wasSynced(peer: NodeId): boolean {
    return this.#answeredPeers.has(peer) || this.isSynced(peer)
  }

  /** Compares everything with a peer, for example because its link has just opened. */
  startSync(peer: NodeId, nowMs: number): void {
    this.#syncingPeers.add(peer)
    if (this.#hasOtherRules(peer)) this.#peersToSyncAgain.add(peer)
    this.#compareWith(peer, Number.POSITIVE_INFINITY, nowMs)
  }

  /** This node has got further tables. If it is joining, its digests have not asked for them. */
  onTablesAdded(nowMs: number): void {
    if (this.#membership.self.state !== 'joining') return
    const peers = new Set([...this.#syncingPeers, ...this.#answeredPeers])
    this.#answeredPeers.clear()
    for (const peer of peers) this.startSync(peer, nowMs)
  }

  /** Compares with all replicas from the next tick on, because some of them may lack counts. */
  compareWithAllSoon(): void {
    this.#mustCompareAll = true
  }

  /**
   * In a large cluster, one comparison for each pair is enough. A joiner starts it, and a member that
   * returns from the dead changes the ring, after which all nodes compare.
   */
  onLinkUp(peer: NodeId, nowMs: number): void {
    const { self, placement } = this.#membership
    const isTurn = placement.has(peer) && compareNodeIds(self.id, peer) < 0
    if (self.state === 'joining' || !this.#isSparing) this.startSync(peer, nowMs)
    else if (isTurn) this.#compareSoon([peer])
  }

  /**
   * This node was stalled, and others may have decided its keys. Returns the peers with which it
   * compares its counts. In a large cluster these are usually a few: by their answers, this node has
   * read what has arrived on all links. Leavers are skipped there, because they send all their counts anyway.
   */
  resync(peers: readonly NodeId[], stallMs: number, nowMs: number): readonly NodeId[] {
    const needsAll =
      stallMs > unnoticedStallMs(this.#membership.gossipIntervalMs) &&
      nowMs - this.#resyncedMs >= LARGE_RESYNC_INTERVAL_MS
    if (needsAll) this.#resyncedMs = nowMs
    const leaving = this.#isSparing ? this.#membership.leavingPeers() : []
    const staying = peers.filter((peer) => !leaving.includes(peer))
    const chosen = this.#isSparing && !needsAll ? this.#chooseFew(staying) : staying
    this.#digestScan.endRest()
    for (const peer of chosen) this.startSync(peer, nowMs)
    return chosen
  }

  #chooseFew(peers: readonly NodeId[]): readonly NodeId[] {
    const first = this.#random.nextInt(Math.max(1, peers.length))
    return [...peers.slice(first), ...peers.slice(0, first)].slice(0, COMPARISONS_PER_INTERVAL)
  }

  /** A member that was marked dead is alive, and its link has stayed open or has opened again. */
  onMemberReturned(peer: NodeId, nowMs: number): void {
    if (!this.#isSparing) this.startSync(peer, nowMs)
    // Its own ring may not have changed, so it may not start the comparison that is its turn.
    else if (compareNodeIds(peer, this.#membership.self.id) < 0) this.#compareSoon([peer])
  }

  get #sealedAfterMs(): number {
    const { gossipIntervalMs, placement } = this.#membership
    const turnMs = this.#isSparing ? turnMsMax(gossipIntervalMs, placement.members.length) : 0
    return sliceSealedAfterMs(gossipIntervalMs) + turnMs
  }

  get #isSparing(): boolean {
    return this.#membership.mode.isLarge && this.#membership.mode.isPartial
  }

  onLinkDown(peer: NodeId): void {
    this.#peersToCompare = this.#peersToCompare.filter((other) => other !== peer)
    this.#pendingDigests.delete(peer)
    this.#answeredPeers.delete(peer)
    this.#syncingPeers.delete(peer)
    this.#peersToSyncAgain.delete(peer)
    this.#digestScan.forget(peer)
    if (this.#repairJobs.length === 0) return
    const kept = this.#repairJobs.filter((job) => job.peer !== peer)
    this.#repairJobs.splice(0, this.#repairJobs.length, ...kept)
  }

  onDigest(from: NodeId, { round, blocks, isPairwise }: DigestMessage, nowMs: number): void {
    if (this.#isAnswering(from, round)) return
    if (isPairwise) this.#membership.mode.onPartialPeer(nowMs)
    if (this.#isJoiningThrough(from)) {
      this.#sendLastRepair(from, round, [])
      return
    }
    if (isPairwise) {
      this.#digestScan.compareRequested(from, { round, blocks })
    } else {
      const differing = this.#differingBuckets(from, blocks)
      // A joining node that knows no ring yet asks for everything, and gets the keys that it will
      // replicate.
      this.#answerDigest(from, round, blocks, differing, this.#replicaSets.isJoining(from))
    }
    if (this.#isJoiner(from)) return
    const missing = this.#state.digest(nowMs - this.#sealedAfterMs, nowMs, blocks)
    if (isPairwise) this.#digestScan.compareTables(from, missing)
    else this.#sendDigests(from, missing, false, nowMs)
  }

  /** Returns the result of merging the counts. `mayExceedLimits`: see `ReplicatedState.merge`. */
  onRepair(
    from: NodeId,
    repair: RepairMessage,
    nowMs: number,
    mayExceedLimits = false,
  ): MergeResult {
    this.#lastProgressMs = nowMs
    const result = this.#state.merge(repair.counts, undefined, nowMs, mayExceedLimits)
    const { raised } = result
    if (raised > 0) this.#outbox.emit({ type: 'counts_repaired', peer: from, counts: raised })
    this.#trackProgress(from, repair, nowMs)
    if (repair.requestedBuckets.length > 0) {
      this.#startRepair(
        from,
        UNSOLICITED_ROUND,
        repair.requestedBuckets,
        [],
        this.#membership.mode.isPartial,
      )
    }
    return result
  }

  tick(replicas: () => readonly NodeId[], nowMs: number): void {
    this.#continueRepair(nowMs)
    this.#resendDigests(nowMs)
    if (this.#peersToSyncAgain.size > 0) this.#syncAgain(nowMs)
    for (const comparison of this.#digestScan.tick(nowMs, this.#scanRestMs(nowMs)))
      this.#onScanned(comparison, nowMs)
    this.#showProgress(nowMs)
    if (this.#replicaSets.takeRingChanged(nowMs) || this.#mustCompareAll)
      this.#compareAll(replicas())
    this.#wasPartial ||= this.#membership.mode.isPartial
    if (this.#peersToCompare.length > 0) this.#compareNext(nowMs)
    if (nowMs < this.#nextSyncMs) return
    this.#nextSyncMs = nowMs + ANTI_ENTROPY_INTERVAL_MS
    if (this.#skipsRound(nowMs)) return
    this.#lastRoundMs = nowMs
    const peer = this.#nextPeer(replicas())
    // A peer that still has to answer gets the same digests again, but no further ones.
    if (peer !== undefined && this.isSynced(peer))
      this.#compareWith(peer, nowMs - this.#sealedAfterMs, nowMs)
  }

  /** Only a change of the ring causes many comparisons. Those of a joiner cannot wait. */
  #scanRestMs(nowMs: number): number {
    const membership = this.#membership
    const hasJoiner = membership.self.state === 'joining' || membership.joiningPeers().length > 0
    const isAfterChange = nowMs - membership.ringChangedMs < SETTLED_RING_MS
    return this.#isLate(nowMs) && isAfterChange && !hasJoiner ? LATE_SCAN_REST_MS : 0
  }

  /** A joiner gives up after `JOIN_TIMEOUT_MS` without a frame, but a scan sends none until its end. */
  #showProgress(nowMs: number): void {
    this.#nextSignMs = this.isActive ? (this.#nextSignMs ?? nowMs + JOIN_PROGRESS_MS) : undefined
    if (this.#nextSignMs === undefined || nowMs < this.#nextSignMs) return
    this.#nextSignMs = undefined
    for (const peer of this.#membership.joiningPeers())
      if (this.#digestScan.hasRequestOf(peer)) this.#outbox.send(peer, pushedCounts(NO_COUNTS))
  }

  #skipsRound(nowMs: number): boolean {
    const ringAgeMs = nowMs - this.#membership.ringChangedMs
    // Until all hand-overs have ended, a round would only repeat what they send.
    const mayWait = ringAgeMs > SETTLED_RING_MS || ringAgeMs < HAND_OVER_MS_MAX
    const isRecent = nowMs - this.#lastRoundMs < CALM_ANTI_ENTROPY_INTERVAL_MS
    return mayWait && isRecent && !this.#replicaSets.needsBroadcasts
  }

  #syncAgain(nowMs: number): void {
    for (const peer of this.#peersToSyncAgain) {
      if (this.#hasOtherRules(peer) || !this.isSynced(peer)) continue
      this.#peersToSyncAgain.delete(peer)
      this.startSync(peer, nowMs)
    }
  }

  /**
   * Of two nodes, the one with the lower id sends the digest. The repair goes both ways. A node that
   * holds all keys again asks all peers, because each node changes its mode at its own time.
   */
  #compareAll(peers: readonly NodeId[]): void {
    const { self } = this.#membership
    const isFullAgain = this.#wasPartial && !this.#membership.mode.isPartial
    this.#wasPartial = false
    this.#mustCompareAll = false
    this.#compareSoon(peers.filter((peer) => isFullAgain || compareNodeIds(self.id, peer) < 0))
  }

  /** Peers that still wait keep their turn, so that further changes do not delay them for ever. */
  #compareSoon(peers: readonly NodeId[]): void {
    const hasLeft = this.#membership.self.state === 'left'
    this.#peersToCompare = hasLeft ? [] : [...new Set([...this.#peersToCompare, ...peers])]
  }

  #compareNext(nowMs: number): void {
    const { mode, ringChangedMs, gossipIntervalMs } = this.#membership
    // While members return after a split, each comparison would have to be repeated.
    const dueMs = Math.max(this.#nextComparisonsMs, ringChangedMs + gossipIntervalMs)
    // After partial replication, all peers would send the same missing keys at once.
    const isFilling =
      !this.#membership.mode.isPartial &&
      this.#membership.mode.wasPartialSince(nowMs - COPIES_REPAIR_MS)
    if ((mode.isLarge || isFilling) && nowMs < dueMs) return
    this.#nextComparisonsMs = nowMs + COMPARISON_INTERVAL_MS
    const count = mode.isLarge ? COMPARISONS_PER_INTERVAL : this.#peersToCompare.length
    for (const peer of this.#peersToCompare.splice(0, isFilling || this.#isLate(nowMs) ? 1 : count))
      this.startSync(peer, nowMs)
  }

  /**
   * The next peer in order of id, starting with a random one. With N nodes, each is chosen at least
   * once in N - 1 rounds.
   */
  #nextPeer(peers: readonly NodeId[]): NodeId | undefined {
    const last = this.#lastPeer
    this.#lastPeer =
      last === undefined
        ? peers[this.#random.nextInt(Math.max(1, peers.length))]
        : (peers.find((peer) => compareNodeIds(peer, last) > 0) ?? peers[0])
    return this.#lastPeer
  }

  /** True while this digest is being answered; the peer retries. */
  #isAnswering(peer: NodeId, round: number): boolean {
    const isInProgress = this.#repairJobs.some((job) => job.peer === peer && job.round === round)
    return isInProgress || this.#digestScan.isAnswering(peer, round)
  }

  /**
   * Whether this node is joining and the peer still answers its digests. That answer covers all
   * differences in both directions, so an answer to the peer's digests would repeat them.
   */
  #isJoiningThrough(peer: NodeId): boolean {
    const { self } = this.#membership
    return self.state === 'joining' && this.#membership.placement.has(peer) && !this.isSynced(peer)
  }

  #isJoiner(peer: NodeId): boolean {
    return this.#membership.joiningPeers().includes(peer)
  }

  #differingBuckets(
    peer: NodeId,
    blocks: readonly DigestBlock[],
    scanned?: readonly DigestBlock[],
  ): readonly RequestedBuckets[] {
    return this.#state.differingBuckets(
      blocks,
      scanned,
      this.#isJoiner(peer),
      this.#hasOtherRules(peer),
    )
  }

  #onScanned({ peer, request, ownDigests }: DigestComparison, nowMs: number): void {
    if (request === undefined) this.#sendDigests(peer, ownDigests, true, nowMs)
    else {
      const { round, blocks } = request
      const differing = this.#differingBuckets(peer, blocks, ownDigests)
      this.#answerDigest(peer, round, blocks, differing, true)
    }
  }

  /**
   * Answers a digest. Usually nothing differs, and the answer is sent immediately without a repair
   * job. Only tables of the digest are requested: a joining node does not have the others.
   */
  #answerDigest(
    to: NodeId,
    round: number,
    blocks: readonly DigestBlock[],
    differing: readonly RequestedBuckets[],
    isPairwise: boolean,
  ): void {
    if (differing.length === 0) {
      this.#sendLastRepair(to, round, [])
      return
    }
    const names = new Set(blocks.map(({ rule }) => rule))
    const requested = differing.filter(({ rule }) => names.has(rule))
    this.#startRepair(to, round, differing, requested, isPairwise)
  }

  #startRepair(
    peer: NodeId,
    round: number,
    buckets: readonly RequestedBuckets[],
    requestedBuckets: readonly RequestedBuckets[],
    isPairwise: boolean,
  ): void {
    if (this.#repairJobs.length >= REPAIR_JOBS_MAX) return
    const isRelevant: EntryFilter = (hashHi, writer) =>
      this.#replicaSets.isRelevantTo(peer, hashHi, writer)
    const filter = isPairwise ? isRelevant : undefined
    this.#repairJobs.push({
      peer,
      round,
      buckets,
      cursor: this.#state.startRepair(buckets),
      requestedBuckets,
      filter,
    })
  }

  #compareWith(peer: NodeId, untilMs: number, nowMs: number): void {
    if (this.#membership.mode.isPartial) this.#digestScan.compareWith(peer, untilMs)
    else this.#sendDigests(peer, this.#state.digest(untilMs, nowMs), false, nowMs)
  }

  #sendDigests(
    peer: NodeId,
    blocks: readonly DigestBlock[],
    isPairwise: boolean,
    nowMs: number,
  ): void {
    for (let at = 0; at < blocks.length; at += FRAME_DIGESTS_MAX)
      this.#sendDigest(peer, blocks.slice(at, at + FRAME_DIGESTS_MAX), isPairwise, nowMs)
  }

  #sendDigest(
    peer: NodeId,
    blocks: readonly DigestBlock[],
    isPairwise: boolean,
    nowMs: number,
  ): void {
    this.#round += 1
    const digest = { type: 'digest', round: this.#round, blocks, isPairwise } as const
    const earlier = this.#pendingDigests.get(peer)?.digests ?? []
    this.#pendingDigests.set(peer, { digests: [...earlier, digest], lastProgressMs: nowMs })
    this.#outbox.send(peer, digest)
  }

  /** An answer may be lost, and a peer with too many pending repairs does not answer. */
  #resendDigests(nowMs: number): void {
    for (const [peer, pending] of this.#pendingDigests) {
      if (nowMs - pending.lastProgressMs < ANTI_ENTROPY_INTERVAL_MS) continue
      pending.lastProgressMs = nowMs
      for (const digest of pending.digests) this.#outbox.send(peer, digest)
    }
  }

  /**
   * Continues one repair. The repairs take turns, so that a long one does not delay the others. A
   * joining node gets more at once, because it decides nothing before it has everything.
   */
  #continueRepair(nowMs: number): void {
    const at = this.#repairJobs.findIndex(({ peer }) => !this.#isCongested(peer))
    const rows = at < 0 ? 0 : this.#budget.take('repair', nowMs)
    const [job] = rows === 0 ? [] : this.#repairJobs.splice(at, 1)
    if (job === undefined) return
    const batches = this.#isJoiner(job.peer)
      ? (JOINER_REPAIR_BATCHES_PER_TICK * rows) / STEP_ROWS_MAX
      : 1
    let isDone = false
    for (let batch = 0; batch < batches && !isDone; batch++) {
      isDone = this.#sendRepairBatch(job, rows, nowMs)
    }
    if (isDone) this.#sendLastRepair(job.peer, job.round, job.requestedBuckets)
    else this.#repairJobs.push(job)
  }

  /** Returns whether the repair is complete. */
  #sendRepairBatch(job: RepairJob, rows: number, nowMs: number): boolean {
    const { peer, round, buckets, cursor, filter } = job
    const step = this.#state.nextRepairBatch(buckets, cursor, rows, nowMs, filter)
    for (const counts of step.counts) {
      this.#outbox.send(peer, {
        type: 'repair',
        round,
        counts,
        requestedBuckets: job.requestedBuckets,
        isLast: false,
      })
      job.requestedBuckets = []
    }
    if (step.next !== undefined) job.cursor = step.next
    return step.next === undefined
  }

  #sendLastRepair(to: NodeId, round: number, requestedBuckets: readonly RequestedBuckets[]): void {
    this.#outbox.send(to, {
      type: 'repair',
      round,
      counts: NO_COUNTS,
      requestedBuckets,
      isLast: true,
    })
  }

  #trackProgress(from: NodeId, { round, isLast }: RepairMessage, nowMs: number): void {
    const pending = this.#pendingDigests.get(from)
    if (pending === undefined) return
    pending.lastProgressMs = nowMs
    if (isLast) pending.digests = pending.digests.filter((digest) => digest.round !== round)
    if (pending.digests.length > 0) return
    this.#pendingDigests.delete(from)
    this.#answeredPeers.add(from)
    // On a new link, the rules of the peer are unknown when the sync starts.
    if (this.#syncingPeers.delete(from) && this.#hasOtherRules(from))
      this.#peersToSyncAgain.add(from)
  }
}
