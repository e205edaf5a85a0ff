import type { Defect } from './defect.ts'

/** Defects in counting, merging and folding. */
export const COUNTING: readonly Defect[] = [
  {
    name: 'merge-by-sum',
    breaks: 'a received count is added to the held one instead of merged by maximum',
    edits: [
      {
        file: 'src/core/limiter/sync/merge-counts.ts',
        find: 'const added = store.raiseCount(row, index, first + offset, received)',
        replace: `const counters = store.counters[index] as SlicedCounters
        const held = counters.count(row, first + offset)
        const added = store.raiseCount(row, index, first + offset, held + received)`,
      },
    ],
    scenarios: ['kill-owner', 'crash-and-restart'],
  },
  {
    name: 'merge-by-last-write',
    breaks: 'the last received count replaces the held one, even if it is older',
    edits: [
      {
        file: 'crdt/sliced-counter.ts',
        find: 'if (rise <= 0) return 0',
        replace: 'if (rise === 0) return 0',
      },
      {
        file: 'src/core/limiter/store/key-store.ts',
        find: 'if (rise > 0) updateDigest(this, row, index, slice, rise)',
        replace: 'if (rise !== 0) updateDigest(this, row, index, slice, rise)',
      },
      {
        file: 'src/core/limiter/sync/merge-counts.ts',
        find: '> counters.count(row, slice + at - from)) return true',
        replace: '!== counters.count(row, slice + at - from)) return true',
      },
    ],
    scenarios: ['lossy-gossip', 'kill-owner'],
    invariant: 3,
  },
  {
    name: 'constant-incarnation',
    breaks: 'a node has the same actor after a restart',
    edits: [
      {
        file: 'crdt/node-id.ts',
        find: 'return first + ((randomBits & (RANDOM_VALUES - 1)) % (RANDOM_VALUES / step - DEBT_ACTORS)) * step',
        replace: 'return RANDOM_VALUES',
      },
    ],
    scenarios: ['crash-and-restart', 'rolling-kill'],
  },
  {
    name: 'own-counter-reset',
    breaks: 'a node resets its own counts after it has gossiped them',
    edits: [
      {
        file: 'src/core/limiter/sync/counts-writer.ts',
        find: 'if (OWN_ACTORS.includes(table.actor(row))) this.addRow(store, row, sinceMs)',
        replace: `if (OWN_ACTORS.includes(table.actor(row))) {
      this.addRow(store, row, sinceMs)
      for (const counters of store.counters) counters.clear(row)
    }`,
      },
    ],
    scenarios: ['kill-owner', 'steady-tenfold'],
  },
  {
    name: 'fold-from-zero',
    breaks: 'a fold assumes that the bucket was full of tokens before the oldest slice',
    edits: [
      {
        file: 'crdt/fold.ts',
        find: 'let level = fullLevel',
        replace: 'let level = 0',
      },
    ],
    scenarios: ['kill-owner', 'rolling-kill'],
  },
  {
    name: 'fold-adds-first',
    breaks: 'a fold adds the admissions of a slice before it drains the slice',
    edits: [
      {
        file: 'crdt/fold.ts',
        find: 'level = Math.max(0, level - meter.drainPerMs * (endMs - cursorMs))',
        replace: 'const drained = meter.drainPerMs * (endMs - cursorMs)',
      },
      {
        file: 'crdt/fold.ts',
        find: 'level += owed * meter.tokenUnits',
        replace: 'level = Math.max(0, level + owed * meter.tokenUnits - drained)',
      },
    ],
    scenarios: ['kill-owner', 'kill-owner-in-burst'],
  },
  {
    name: 'duplicates-count-twice',
    breaks: "counts that arrive twice raise the acting owner's bucket twice",
    edits: [
      {
        file: 'src/core/limiter/sync/merge-counts.ts',
        find: 'if (!hasNewCounts(store, row, index, first + skip, entries, start + skip, cursor)) continue',
        replace: '',
      },
      {
        file: 'src/core/limiter/sync/merge-counts.ts',
        find: 'if (before) applyLateCounts(',
        replace: `if (before && !isCredit && !isOfHolder) {
        const told = entries.slice(start + skip, cursor).reduce((sum, count) => sum + count, 0)
        const replicatedLevel = store.replicatedLevel(key, index, nowMs) - told * limit.tokenUnits
        applyLateCounts({ ...before, replicatedLevel }, { tokens: told, isCredit, slice: newest }, nowMs)
      } else if (before) applyLateCounts(`,
      },
    ],
    scenarios: ['crash-and-restart', 'pause-owner', 'kill-owner'],
  },
  {
    name: 'future-slices-accepted',
    breaks: 'counts of any future slice are accepted',
    edits: [
      {
        file: 'src/core/limiter/sync/future-counts.ts',
        find: 'if (isAhead && last > latestSlice(limit, nowMs)) {',
        replace: 'if (last === Number.POSITIVE_INFINITY) {',
      },
    ],
    scenarios: ['clock-forward-hour'],
  },
  {
    name: 'expired-slices-accepted',
    breaks: 'counts of expired slices overwrite newer slices',
    edits: [
      {
        file: 'src/core/limiter/sync/merge-counts.ts',
        find: 'if (last >= oldest && last >= first) isLive = true',
        replace: 'if (last >= first) isLive = true',
      },
      {
        file: 'src/core/limiter/sync/merge-counts.ts',
        find: 'const skip = Math.max(0, oldest - first)',
        replace: 'const skip = 0',
      },
      {
        file: 'crdt/sliced-counter.ts',
        find: 'else if (ahead <= -this.slicing.slices) return EXPIRED',
        replace: '',
      },
    ],
    scenarios: ['late-gossip'],
  },
  {
    name: 'cap-check-off',
    breaks: 'counts above what a limit can admit are accepted',
    edits: [
      {
        file: 'src/core/limiter/sync/merge-counts.ts',
        find: 'if (count > limit.sliceCountMax + returnedTokens(store, index, slice, entries, at, nowMs)) {',
        replace: 'if (count === Number.POSITIVE_INFINITY) {',
      },
    ],
    scenarios: ['inflating-stand-in'],
  },
  {
    name: 'live-key-evicted',
    breaks: 'a full table evicts any key, even one that is being refused',
    edits: [
      {
        file: 'src/core/limiter/store/eviction.ts',
        find: 'const worth = this.worthOf(store, row, nowMs, least)',
        replace: 'const worth = 0',
      },
    ],
    scenarios: ['key-flood'],
  },
  {
    name: 'window-forgets-early',
    breaks: 'a sliding window drops its oldest slice while a part of it is still in the window',
    edits: [
      {
        file: 'src/core/limiter/algorithms/sliding-window.ts',
        find: 'return Math.max(0, Math.floor((nowMs - windowLengthMs(limit) + 1) / limit.sliceMs))',
        replace:
          'return Math.max(0, Math.floor((nowMs - windowLengthMs(limit) + 1) / limit.sliceMs) + 1)',
      },
    ],
    scenarios: ['steady-sliding-window'],
  },
  {
    name: 'refund-below-nothing',
    breaks: 'a refund of more tokens than are in use allows admissions above the limit',
    edits: [
      {
        file: 'src/core/limiter/level/refund.ts',
        find: 'const left = Math.max(0, Math.ceil(level - weight * units), counted)',
        replace: 'const left = Math.ceil(level - weight * units)',
      },
      {
        file: 'src/core/limiter/algorithms/token-bucket.ts',
        find: 'return Math.max(0, buckets.bucketLevel(key, index) - elapsedMs * drainPerMs)',
        replace: `const level = buckets.bucketLevel(key, index)
    return level < 0 ? level : Math.max(0, level - elapsedMs * drainPerMs)`,
      },
    ],
    scenarios: [],
  },
]
