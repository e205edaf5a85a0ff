import type { Defect } from './defect.ts'

/** Defects that lose or invent use when limits change or tokens are returned. */
export const CHANGED_LIMITS: readonly Defect[] = [
  {
    name: 'use-elsewhere-ignored',
    breaks: 'a limit ignores what its key has used under other limits',
    edits: [
      {
        file: 'src/core/limiter/changes/use-elsewhere.ts',
        find: 'if (at >= 0) tokens[at] = (tokens[at] as number) + used',
        replace: 'if (at >= 0 && used < 0) tokens[at] = used',
      },
    ],
    scenarios: ['8-800013.json'],
  },
  {
    name: 'kept-bucket-emptied',
    breaks: 'a change of a rule empties a bucket whose rate and burst stay',
    edits: [
      {
        file: 'src/core/limiter/changes/limit-change.ts',
        find: '  const isSameBurst =',
        replace: `  for (let row = 0; keepsLevels && row < table.highWaterRow; row++) {
    if (table.hasFlag(row, ACTING)) store.setLevel(row, 0, 0, nowMs)
  }
  const isSameBurst =`,
      },
    ],
    scenarios: ['1-7920104.json'],
  },
  {
    name: 'former-use-counts-again',
    breaks: 'use under former limits counts as new whenever the key has been idle',
    edits: [
      {
        file: 'src/core/limiter/changes/use-elsewhere.ts',
        find: 'sliceAt(limit, usedMs) - first\n    if (at >= 0) tokens',
        replace: 'sliceAt(limit, Math.max(usedMs, nowMs)) - first\n    if (at >= 0) tokens',
      },
      {
        file: 'src/core/limiter/tables/rule-tables.ts',
        find: 'if (present !== undefined) return present',
        replace: 'if (present?.level(present.table.find(key.hi, key.lo), 0, nowMs)) return present',
      },
      {
        file: 'src/core/limiter/level/other-limits.ts',
        find: 'continueBuckets(place, buckets, lastMs, nowMs)',
        replace: 'continueBuckets(place, buckets.slice(0, 0), lastMs, nowMs)',
      },
      {
        file: 'src/core/limiter/level/other-limits.ts',
        find: 'noteLastUse(store, row, lastMs)',
        replace: 'noteLastUse(store, row, nowMs)',
      },
    ],
    scenarios: ['2-1.json'],
  },
  {
    name: 'former-use-is-debt',
    breaks: 'use above a lowered limit has to drain at the new rate',
    edits: [
      {
        file: 'crdt/fold.ts',
        find: 'level += fill(elsewhere, slice, fullLevel - level, meter.tokenUnits)',
        replace: 'level += fill(elsewhere, slice, Number.MAX_SAFE_INTEGER, meter.tokenUnits)',
      },
      {
        file: 'src/core/limiter/algorithms/token-bucket.ts',
        find: 'if (lastUseMs <= (limit.sinceMs ?? 0)) used = Math.min(used, limit.capacityUnits + owed)',
        replace: 'used += 0 * owed',
      },
      {
        file: 'src/core/limiter/limit.ts',
        find: 'debtUnitsMax: capacityUnits + drainPerMs * slices * sliceMs',
        replace: 'debtUnitsMax: 1_000 * capacityUnits',
      },
      {
        file: 'crdt/fold.ts',
        find: 'slice * slicing.sliceMs <= debtSinceMs) level = levelMax',
        replace: 'debtSinceMs < 0) level = levelMax',
      },
      {
        file: 'src/core/limiter/level/other-limits.ts',
        find: 'if (level > levelMax) store.setLevel(row, index, levelMax, nowMs)',
        replace: 'if (levelMax < 0) store.setLevel(row, index, levelMax, nowMs)',
      },
    ],
    scenarios: ['2-1.json'],
  },
  {
    name: 'history-ignored',
    breaks: 'a long limit forgets what a key has used under short ones meanwhile',
    edits: [
      {
        file: 'src/core/limiter/changes/use-elsewhere.ts',
        find: 'const source = sourceIndexOfKey(limit, other, nowMs)',
        replace: 'const source = 0',
      },
    ],
    scenarios: ['1-1.json'],
  },
  {
    name: 'own-limits-not-restored',
    breaks: 'after a restart of all nodes, keys with limits of their own are full again',
    edits: [
      {
        file: 'src/core/limiter/tables/persisted-rules.ts',
        find: '({ store }) => hasSlowLimit(store)',
        replace: '({ rule, store }) => hasSlowLimit(store) && !rule.isInternal',
      },
    ],
    scenarios: ['whole-cluster-restart-own-limits'],
  },
  {
    name: 'refund-in-split-not-counted',
    breaks:
      'in a split, a refund returns the additional charge first, and the counts keep the tokens',
    edits: [
      {
        file: 'src/core/limiter/adjustments/refund.ts',
        find: 'const uncounted = isMultiplied ? 0',
        replace: 'const uncounted = isMultiplied && nowMs < 0 ? 0',
      },
      {
        file: 'src/core/limiter/level/refund.ts',
        find: 'Math.max(0, Math.ceil(level - weight * units), counted)',
        replace: 'Math.max(0, Math.ceil(level - weight * units))',
      },
    ],
    scenarios: ['5-1.json'],
  },
]
