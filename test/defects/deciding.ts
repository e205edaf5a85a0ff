import type { Defect } from './defect.ts'

/** Defects in who decides, when, and by which share of the limit. */
export const DECIDING: readonly Defect[] = [
  {
    name: 'share-by-live-count',
    breaks: 'a side of a split computes its share from the members that it still reaches',
    edits: [
      {
        file: 'cluster/partition/reachability.ts',
        find: 'const partitionedForMs = nowMs - Math',
        replace: `const live = members - unreachable.size
    if (live > 0) return { reached: live, members: live, partitionedForMs: 0 }
    const partitionedForMs = nowMs - Math`,
      },
    ],
    scenarios: ['alone-3-share', 'split-1-2-share'],
  },
  {
    name: 'split-called-exact',
    breaks: 'a node that misses members calls its answers exact',
    edits: [
      {
        file: 'src/core/node/answer-builder.ts',
        find: `'partitioned',
      overshootBound:
        fallbackOvershoot`,
        replace: `'exact',
      overshootBound:
        fallbackOvershoot`,
      },
    ],
    scenarios: ['split-2-1-share'],
    invariant: 50,
  },
  {
    name: 'surcharge-kept',
    breaks: 'the additional cost of checks in a split remains after the split',
    edits: [
      {
        file: 'src/core/limiter/admission.ts',
        find: `if (partitionLimit.type === 'unpartitioned') endShare(store, row, nowMs)
  else if`,
        replace: 'if',
      },
    ],
    scenarios: ['alone-3-share'],
  },
  {
    name: 'joiner-decides-first',
    breaks: 'a joining node enters the ring before it knows the counts of its keys',
    edits: [
      {
        file: 'cluster/membership/join-barrier.ts',
        find: 'return active.every(hasBeenPulled)',
        replace: 'return true',
      },
      {
        file: 'cluster/routing/ownership-transfer.ts',
        find: 'this.isPending = this.#pendingPeers.size > 0',
        replace: 'this.isPending = false',
      },
    ],
    scenarios: ['join-after-burst', 'join-saturated'],
  },
  {
    name: 'late-counts-ignored',
    breaks: "late counts do not raise the acting owner's bucket",
    edits: [
      {
        file: 'src/core/limiter/level/late-counts.ts',
        find: 'estimateRise(before,',
        replace: 'if (tokens < 0) estimateRise(before,',
      },
    ],
    scenarios: ['flapping-split', 'pause-owner'],
  },
  {
    name: 'previous-not-resent',
    breaks: 'gossip contains only counts since the last frame, which may be lost',
    edits: [
      {
        file: 'cluster/gossip/gossip-schedule.ts',
        find: 'this.#deltaSinceMs = this.#previousRoundMs',
        replace: 'this.#deltaSinceMs = this.#lastRoundMs',
      },
    ],
    scenarios: ['kill-owner', 'lossy-gossip'],
  },
  {
    name: 'origin-admits-on-timeout',
    breaks: 'a check is admitted if its owner does not answer in time',
    edits: [
      {
        file: 'cluster/routing/request-router.ts',
        find: 'for (const check of this.#forwarder.takeTimedOut(nowMs)) this.reroute(check, nowMs)',
        replace: `for (const check of this.#forwarder.takeTimedOut(nowMs)) {
      const { id } = check
      const numbers = { limit: 0, remaining: 0, retryAfterMs: 0, resetMs: 0, delayMs: 0 }
      this.#complete(check, { id, verdict: 'allowed', ...numbers }, this.#membership.self.id, nowMs)
    }`,
      },
    ],
    scenarios: ['pause-owner', 'power-off-owner'],
  },
  {
    name: 'hand-off-without-stopping',
    breaks: 'a leaving node transfers its keys but continues to decide them',
    edits: [
      {
        file: 'cluster/replica.ts',
        find: `ownershipTransfer.send(membership.linkedPeers(), nowMs, { finalDeltaFor })`,
        replace: `ownershipTransfer.send(membership.linkedPeers(), nowMs, { finalDeltaFor })
    this.membership.setOwnState('active', nowMs)`,
      },
    ],
    scenarios: ['leave-saturated', 'rolling-restart'],
  },
  {
    name: 'retry-after-short',
    breaks: '`retryAfterMs` is 10 % too short',
    edits: [
      {
        file: 'src/core/limiter/admission.ts',
        find: 'store.timeToFreeMs(row, index, excess, nowMs)',
        replace: 'store.timeToFreeMs(row, index, 0.9 * excess, nowMs)',
      },
    ],
    scenarios: ['steady-tenfold'],
  },
  {
    name: 'ring-by-insertion-order',
    breaks: "a member's place on the ring depends on when it was heard of",
    edits: [
      {
        file: 'cluster/ring/placement.ts',
        find: 'const sorted = withId(this.members, id, isIn)',
        replace: 'const sorted = this.members.filter((one) => one !== id).concat(isIn ? id : [])',
      },
      {
        file: 'cluster/ring/placement.ts',
        find: 'this.members[sortedIndexOf(this.members, member)] === member',
        replace: 'this.members.includes(member)',
      },
      {
        file: 'cluster/ring/ring-index.ts',
        find: 'members.map(ringPointsOf)',
        replace: 'members.map((_, at) => ringPointsOf(String(at) as NodeId))',
      },
      {
        // Simulated nodes would share one ring.
        file: 'cluster/ring/ring-index.ts',
        find: 'of ringIndexCache) {',
        replace: 'of ringIndexCache.filter((one) => one.members.join() === members.join())) {',
      },
    ],
    scenarios: [],
  },
  {
    name: 'stand-ins-tell-holders-only',
    breaks: 'admissions by a fallback are sent only to the replicas of the key',
    edits: [
      {
        file: 'cluster/replication/replica-sets.ts',
        find: 'if (replicas.includes(membership.self.id)) return this.#withSpareCopy(replicas, hashHi)',
        replace: 'if (replicas.length > 0) return replicas',
      },
    ],
    scenarios: ['large-kill-fallback'],
  },
  {
    name: 'bucket-kept-untold',
    breaks: 'a former replica reuses its old bucket when it decides the key again',
    edits: [
      {
        file: 'cluster/replication/replica-sets.ts',
        find: 'return this.#membership.mode.isPartial && this.#membership.unreachable(nowMs).size === 0',
        replace: 'return nowMs < 0',
      },
    ],
    scenarios: ['large-grow-and-shrink'],
  },
  {
    name: 'lease-not-recorded',
    breaks: 'leased tokens are not counted as admitted',
    edits: [
      {
        file: 'src/core/limiter/leasing.ts',
        find: `  store.recordAdmission(key, tokens, nowMs)
  store.issuedLeases.add(key, tokens, nowMs + forMs)
  `,
        replace: '',
      },
    ],
    scenarios: ['leases-steady', 'leases-reload'],
  },
  {
    name: 'lease-drains-at-once',
    breaks: 'leased tokens drain from the start of the lease, not from its end',
    edits: [
      {
        file: 'src/core/limiter/leasing.ts',
        find: `  store.issuedLeases.add(key, tokens, nowMs + forMs)
  `,
        replace: '',
      },
      {
        file: 'src/core/limiter/leasing.ts',
        find: `    if (drainPerMs > 0) continue
    `,
        replace: '',
      },
    ],
    scenarios: ['leases-late'],
  },
]
