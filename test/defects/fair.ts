import type { Defect } from './defect.ts'
import { FLEET_DAY } from './fleets.ts'

/** The experiments of the swarm whose customers stay within their limits. */
export const HONEST_SWARM = 'swarm with honest customers'

/** Mistakes in `on_partition: fair`. */
export const FAIR: readonly Defect[] = [
  {
    name: 'share-for-all-keys',
    breaks: 'under `fair`, a key has the share although it was never refused',
    edits: [
      {
        file: 'src/core/node/fair/fair-share.ts',
        find: 'return isRefused ?',
        replace: 'return row !== NO_ROW ?',
      },
    ],
    scenarios: [HONEST_SWARM],
    invariant: 49,
  },
  {
    name: 'replaced-pods-still-missed',
    breaks: 'under `fair`, lost pods keep their shares although new ones have replaced them',
    edits: [
      {
        file: 'cluster/partition/partition-policy.ts',
        find: 'reach.arePresumedEnded || missed <= (hasMajority ? 1 : 0)',
        replace: 'members - reached <= (hasMajority ? 1 : 0)',
      },
      {
        file: 'cluster/partition/reachability.ts',
        find: 'shareOf(reached, against)',
        replace: 'shareOf(reached, others)',
      },
    ],
    scenarios: [FLEET_DAY],
    invariant: 14,
  },
  {
    name: 'takeover-at-highest-level',
    breaks: 'a new decider assumes the highest level that the counts allow',
    edits: [
      {
        file: 'src/core/limiter/level/estimate.ts',
        find: '{ known: 0, highest }',
        replace: '{ known: highest, highest }',
      },
    ],
    scenarios: [HONEST_SWARM],
    invariant: 49,
  },
  {
    name: 'late-counts-at-highest-level',
    breaks: 'after a split, the counts of the other side raise a bucket as if they were new',
    edits: [
      {
        file: 'src/core/limiter/level/estimate.ts',
        find: '{ known: before.level, highest }',
        replace: '{ known: highest, highest }',
      },
    ],
    scenarios: [HONEST_SWARM],
    invariant: 49,
  },
  {
    name: 'late-counts-in-open-window',
    breaks: 'late counts of an earlier window fill the open one',
    edits: [
      {
        file: 'src/core/limiter/level/estimate.ts',
        find: 'recountWindow(before, tokens, nowMs)',
        replace: 'store.setLevel(row, index, highest, nowMs)',
      },
    ],
    scenarios: [HONEST_SWARM],
    invariant: 49,
  },
  {
    name: 'reports-fresh-after-takeover',
    breaks: 'a new owner counts old reports as fresh tokens',
    edits: [
      {
        file: 'src/core/limiter/overshoot/idle-times.ts',
        find: 'UNKNOWN_MS_MAX = 600_000',
        replace: 'UNKNOWN_MS_MAX = 0',
      },
    ],
    scenarios: ['49-1112.json'],
    invariant: 49,
  },
  {
    name: 'waiting-makes-a-burst',
    breaks: 'a check that has waited for a silent node counts from its decision',
    edits: [
      {
        file: 'src/core/limiter/fair/delayed-check.ts',
        find: 'nowMs - waitedMs',
        replace: 'nowMs',
      },
    ],
    scenarios: [HONEST_SWARM],
    invariant: 49,
  },
]
