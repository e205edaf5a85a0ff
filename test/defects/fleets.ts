import type { Defect } from './defect.ts'

/** A random day of `test/oracles/fleet-day`, drawn from the seed. */
export const FLEET_DAY = 'fleet-day'
/** The same with CPU limits and a grace period of 2 s. */
export const SCARCE_DAY = 'scarce fleet-day'
/** Pods with little processor time move large tables. */
export const LARGE_TABLES = 'large tables'

function defect(name: string, breaks: string, file: string, find: string, replace: string): Defect {
  return { name, breaks, edits: [{ file, find, replace }], scenarios: [FLEET_DAY] }
}

const TAKE = '  take(job: Job, nowMs: number): number {'
const LEAVE = '  leave(nowMs: number): void {'

/** Mistakes that show when pods come and go. */
export const FLEETS: readonly Defect[] = [
  defect(
    'new-owner-does-not-fetch',
    'a new owner decides before any leaver has sent the key',
    'cluster/routing/awaited-keys.ts',
    '? undefined : replicas',
    '? undefined : undefined',
  ),
  defect(
    'copies-not-handed-over',
    'a leaving node sends only its latest counts',
    'cluster/hand-over/hand-over-sender.ts',
    "this.#begin('owners')",
    '',
  ),
  defect(
    'late-counts-not-handed-over',
    'a node ends without a confirmation of what it has admitted since it left',
    'src/core/node/shutdown.ts',
    'handOver.includeLateCounts(nowMs)',
    '',
  ),
  defect(
    'summary-counts-twice',
    'a summary is added to the counts that it contains',
    'crdt/summary.ts',
    '(sums[before] as number) + countAt',
    '(sums[index] as number) + countAt',
  ),
  defect(
    'copies-ignore-zones',
    'all copies of a key may be in one zone',
    'cluster/replication/zones.ts',
    'if (!this.#hasSeveral) return replicas',
    'return replicas',
  ),
  defect(
    'closed-links-ignored',
    'a killed pod counts as possibly alive',
    'cluster/membership/evidence/evidence-sources.ts',
    'if (change.isClosedByPeer)',
    'if (false)',
  ),
  defect(
    'any-dns-answer-counts',
    'members behind a split count as ended when they have successors',
    'cluster/membership/evidence/seed-listings.ts',
    'isFresh && (reachesAll || !unreachable.has(id))',
    'true',
  ),
  defect(
    'votes-follow-scaling',
    'a side of a split gains weight with each new pod',
    'cluster/partition/reachability.ts',
    '...(votes && { votes })',
    '...{}',
  ),
  defect(
    'joiners-miss-absences',
    'a new node does not count the members that were lost before',
    'cluster/message-handler.ts',
    'if (absences === undefined) return',
    'return',
  ),
  {
    name: 'leaver-pauses',
    breaks: 'a leaving node pauses for 3 s before its hand-over, and is killed after 2 s',
    edits: [
      {
        file: 'cluster/scheduler/work-budget.ts',
        find: '  isYielding = false\n',
        replace: '  isYielding = false\n  pausedUntilMs = 0\n',
      },
      {
        file: 'cluster/scheduler/work-budget.ts',
        find: TAKE,
        replace: `${TAKE} if (nowMs < this.pausedUntilMs) return 0`,
      },
      {
        file: 'cluster/replica.ts',
        find: LEAVE,
        replace: `${LEAVE} this.budget.pausedUntilMs = nowMs + 3_000`,
      },
    ],
    scenarios: [SCARCE_DAY],
    invariant: 1,
  },
  {
    name: 'repairs-before-checks',
    breaks: 'bulk frames and whole tables are handled at once, while checks wait',
    edits: [
      {
        file: 'cluster/scheduler/scheduler.ts',
        find: 'if (!this.#mayWait(from, frame, isQueued)) {',
        replace: 'if (true) {',
      },
      {
        file: 'cluster/scheduler/work-budget.ts',
        find: TAKE,
        replace: `${TAKE} this.#askedRank = 0; this.stepRows += this.#rowCount(); return Math.max(STEP_ROWS_MIN, this.#rowCount())`,
      },
    ],
    scenarios: [LARGE_TABLES],
    invariant: 2,
  },
]
