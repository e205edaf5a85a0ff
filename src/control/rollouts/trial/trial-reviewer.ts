import type { EntryChange, EntryWrite } from '../../../../cluster/entries/entry.ts'
import { bitsOfId } from '../../../../cluster/entries/entry-id.ts'
import type { Replica } from '../../../../cluster/replica.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import type { Stamp } from '../../../../crdt/stamp.ts'
import { type RolloutCounts, sumCounts } from './group-counts.ts'
import {
  parseReport,
  parseRollout,
  type Rollout,
  type RolloutEnd,
  type RolloutIds,
  type RolloutReport,
  type RolloutVerdict,
  reportText,
} from './rollout.ts'
import type { Trial } from './trial.ts'
import { isHealthySince } from './unconfirmed-problems.ts'
import { judge } from './verdict.ts'

/** How often a node looks whether it has to report its counts, or to end a rollout. */
export const REVIEW_MS = 500
/**
 * A node reports whenever its number of checks has doubled, because fewer new checks cannot change
 * the comparison much. It also reports up to `REPORTS` times at even intervals of the observation.
 * All nodes together make at most `CLUSTER_REPORTS_MAX` reports at intervals, because each takes
 * space in the history of changes.
 */
const REPORTS = 60
const CLUSTER_REPORTS_MAX = 600
const REPORT_MS_MIN = 1_000
const TAKEOVER_MS = 5_000
/** A node that has just started does not promote: it may not know the other nodes yet. */
const JOIN_MS = 10_000

export interface TrialReviewerDependencies {
  /** The entries of this node. */
  readonly entries: { get(id: string): EntryWrite | undefined }
  readonly replica: Pick<Replica, 'membership' | 'reachability'>
  /** The text that `Rollout.replaces` has for a write. */
  readonly versionOf: (stamp: Stamp) => string
}

/** The end of a rollout if somebody changes the limits of all keys. */
export const REPLACED: RolloutEnd = {
  state: 'aborted',
  why: 'these limits were changed for all keys meanwhile',
}

const APPLIED: RolloutEnd = {
  state: 'promoted',
  why: 'these limits were set for all keys meanwhile',
}

/** What this node has to do for a running rollout. */
export interface TrialTasks {
  /** Store this entry with the counts and the vote of this node. */
  readonly report: EntryChange | undefined
  /** End the rollout in this way. */
  readonly end: RolloutEnd | undefined
}

/**
 * Decides what a node does for its rollouts. Every node counts the checks that it receives, and
 * reports the counts as entries. The owner of the rollout's id on the ring compares the groups and
 * votes first. If it does not, for example because its disk is full, the next node does so after
 * `TAKEOVER_MS`. The others follow, unless they see harm. The votes of more than half of the members
 * end the rollout. So it never ends in two ways, also if a split begins at the same time.
 */
export class TrialReviewer {
  readonly #entries: TrialReviewerDependencies['entries']
  readonly #replica: TrialReviewerDependencies['replica']
  readonly #versionOf: TrialReviewerDependencies['versionOf']
  /** By the ids of their reports. They include nodes that had left before this one started. */
  readonly #reporters = new Map<string, NodeId>()

  constructor({ entries, replica, versionOf }: TrialReviewerDependencies) {
    this.#entries = entries
    this.#replica = replica
    this.#versionOf = versionOf
  }

  /** Call it for each new write of an entry. */
  onWrite({ id, value, stamp }: EntryWrite): void {
    if (value === null) this.#reporters.delete(id)
    else if (parseReport(value) !== undefined) this.#reporters.set(id, stamp.node)
  }

  #possibleReporters(): NodeId[] {
    const members = this.#replica.membership.records.map(({ id }) => id)
    return [...new Set([...members, ...this.#reporters.values()])]
  }

  /** What a member has reported of this rollout. */
  reportOf(ids: RolloutIds, { seed }: Rollout, member: NodeId): RolloutReport | undefined {
    const report = parseReport(this.#entries.get(ids.report(member))?.value)
    return report?.seed === seed ? report : undefined
  }

  /** The checks of both groups on all nodes, also those that have ended since. */
  countsOf(ids: RolloutIds, rollout: Rollout, trial: Trial | undefined): RolloutCounts {
    const { self } = this.#replica.membership
    const others = this.#possibleReporters().filter((id) => id !== self.id)
    const reports = others.flatMap((id) => this.reportOf(ids, rollout, id)?.counts ?? [])
    return sumCounts(trial === undefined ? reports : [trial.counts, ...reports])
  }

  /** Undefined if the rollout is not running any more. */
  review(trial: Trial, nowMs: number): TrialTasks | undefined {
    const { ids, rollout } = trial
    const current = parseRollout(this.#entries.get(ids.rollout)?.value)
    if (current?.state !== 'running' || current.seed !== rollout.seed) return undefined
    trial.confirmProblems(this.#areMembersHealthy(nowMs), nowMs)
    const votes = this.#votes(trial)
    trial.vote ??= this.#chooseVote(trial, votes, nowMs)
    const end = this.#endOf(trial, votes, nowMs)
    trial.endMs = end && (trial.endMs ?? nowMs)
    const isDue = this.#isTurn(trial, trial.endMs, nowMs)
    return { report: this.#report(trial, votes, nowMs), end: isDue ? end : undefined }
  }

  #areMembersHealthy(nowMs: number): boolean {
    const { membership } = this.#replica
    const isComplete = membership.unreachable(nowMs).size === 0
    return isComplete && isHealthySince(membership.ringChangedMs, nowMs)
  }

  /** The version of the limits for all keys. Undefined if they are only in the rules file. */
  versionOfLimits({ limits }: Pick<RolloutIds, 'limits'>): string | undefined {
    const write = this.#entries.get(limits)
    return write === undefined || write.value === null ? undefined : this.#versionOf(write.stamp)
  }

  /**
   * Whether an operator has changed the limits for all keys since. If they are the new limits of the
   * rollout, it is not replaced: see `isApplied`.
   */
  isReplaced({ ids, rollout }: Pick<Trial, 'ids' | 'rollout'>): boolean {
    const { replaces, change, startMs } = rollout
    const write = this.#entries.get(ids.limits)
    // Limits that were set and removed again have no version, like those of the file.
    if (write?.value === null && write.stamp.timestamp.wallMs > startMs) return true
    if (this.versionOfLimits(ids) === replaces) return false
    const text = this.#entries.get(ids.limits)?.value ?? ''
    return !text.includes(`"limits":${JSON.stringify(change.limits)}`)
  }

  /** Whether all keys have the new limits already, by a promotion or because an operator has set them. */
  isApplied(trial: Pick<Trial, 'ids' | 'rollout'>): boolean {
    return this.versionOfLimits(trial.ids) !== trial.rollout.replaces && !this.isReplaced(trial)
  }

  /**
   * A change of the limits for all keys ends a rollout. That needs no votes, but this node must reach
   * a majority.
   */
  #endOf(
    trial: Trial,
    votes: ReadonlyMap<NodeId, RolloutVerdict>,
    nowMs: number,
  ): RolloutEnd | undefined {
    if (this.isReplaced(trial)) return this.#reachesMajority(nowMs) ? REPLACED : undefined
    const isApplied = this.isApplied(trial) && this.#reachesMajority(nowMs)
    return this.#agreement(votes) ?? (isApplied ? APPLIED : undefined)
  }

  /** When a rollout has ended, its reports are no longer needed. */
  reportsToRemove(ids: RolloutIds): readonly EntryChange[] {
    return this.#possibleReporters()
      .map((id) => ids.report(id))
      .filter((id) => (this.#entries.get(id)?.value ?? null) !== null)
      .map((id) => ({ id, value: null }))
  }

  /**
   * Whether it is this node's turn to do what has been due since `sinceMs`. The owner of the
   * rollout's id acts at once, and each next node on the ring `TAKEOVER_MS` later.
   */
  #isTurn({ ids }: Trial, sinceMs: number | undefined, nowMs: number): boolean {
    if (sinceMs === undefined) return false
    const { placement, self } = this.#replica.membership
    const order = placement.preferenceList(positionOf(ids.rollout), placement.members.length)
    const rank = order.indexOf(self.id)
    return rank >= 0 && nowMs >= sinceMs + rank * TAKEOVER_MS
  }

  /** The votes that are stored, also that of this node. */
  #votes({ ids, rollout }: Trial): ReadonlyMap<NodeId, RolloutVerdict> {
    const { records } = this.#replica.membership
    return new Map(
      records.flatMap(({ id }) => {
        const vote = this.reportOf(ids, rollout, id)?.vote
        return vote === undefined ? [] : [[id, vote] as const]
      }),
    )
  }

  #chooseVote(
    trial: Trial,
    votes: ReadonlyMap<NodeId, RolloutVerdict>,
    nowMs: number,
  ): RolloutVerdict | undefined {
    const { ids, rollout, duration, startMs } = trial
    const verdict = judge(rollout, this.countsOf(ids, rollout, trial), duration, nowMs)
    const isNew = nowMs < startMs + Math.min(JOIN_MS, rollout.observeMs)
    const own = verdict?.state === 'promoted' && isNew ? undefined : verdict
    trial.verdictMs = own && (trial.verdictMs ?? nowMs)
    const [first] = votes.values()
    if (first !== undefined) return own?.state === 'reverted' ? own : first
    const mayPropose = this.#isTurn(trial, trial.verdictMs, nowMs) && this.#reachesMajority(nowMs)
    return mayPropose ? own : undefined
  }

  /** Whether this node reaches more than half of the members. */
  #reachesMajority(nowMs: number): boolean {
    const { membership, reachability } = this.#replica
    const { reached, members } = reachability.reachableFor(membership.self.id, nowMs)
    return 2 * reached > members
  }

  /**
   * How the members end the rollout. A member that has voted counts also after its death. If all
   * have voted and no end has a majority, the limits are reverted.
   */
  #agreement(votes: ReadonlyMap<NodeId, RolloutVerdict>): RolloutVerdict | undefined {
    const { membership } = this.#replica
    const voters = new Set([...membership.possiblyAlive(), ...votes.keys()])
    const all = [...votes.values()]
    const reverted = all.filter(({ state }) => state === 'reverted')
    const promoted = all.filter(({ state }) => state === 'promoted')
    if (2 * promoted.length > voters.size) return promoted[0]
    const isTie = membership.records.every(({ id }) => votes.has(id))
    return isTie || 2 * reverted.length > voters.size ? reverted[0] : undefined
  }

  #report(
    trial: Trial,
    votes: ReadonlyMap<NodeId, RolloutVerdict>,
    nowMs: number,
  ): EntryChange | undefined {
    const { ids, rollout, counts, reported, vote } = trial
    const { self, placement } = this.#replica.membership
    const checks = counts.canaries.checks + counts.others.checks
    const reports = Math.min(REPORTS, CLUSTER_REPORTS_MAX / placement.members.length)
    const intervalMs = checks >= 2 * reported.checks ? 0 : rollout.observeMs / reports
    const hasNewChecks = checks !== reported.checks
    const isOften = nowMs < reported.atMs + REPORT_MS_MIN
    // A disk that was full may have refused the last report.
    const lacksVote = vote !== undefined && !votes.has(self.id)
    const isDue = lacksVote
      ? !reported.hasVote || !isOften
      : hasNewChecks && !isOften && nowMs >= reported.atMs + intervalMs
    if (!isDue) return undefined
    trial.reported = { checks, atMs: nowMs, hasVote: vote !== undefined }
    const report = { seed: rollout.seed, counts, ...(vote !== undefined && { vote }) }
    return { id: ids.report(self.id), value: reportText(report) }
  }
}

/** The position of a rollout on the ring, as that of a key: 32 bits. */
export function positionOf(id: string): number {
  return bitsOfId(id, 0, 5) * 4
}
