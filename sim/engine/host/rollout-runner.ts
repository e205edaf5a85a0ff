import type { EntryChange } from '../../../cluster/entries/entry.ts'
import type { EntryDigest } from '../../../cluster/entries/entry-digest.ts'
import type { Replica } from '../../../cluster/replica.ts'
import type { NodeId } from '../../../crdt/node-id.ts'
import { SLOW_MS } from '../../../src/control/rollouts/trial/group-counts.ts'
import {
  parseRollout,
  type Rollout,
  type RolloutEnd,
  type RolloutIds,
  rolloutText,
} from '../../../src/control/rollouts/trial/rollout.ts'
import { Trial } from '../../../src/control/rollouts/trial/trial.ts'
import { REVIEW_MS, TrialReviewer } from '../../../src/control/rollouts/trial/trial-reviewer.ts'
import type { Answer, CheckRequest, Rejection } from '../../../src/core/limiter/check.ts'
import type { LimitPolicy } from '../../../src/core/limiter/policy.ts'
import { rolloutIdsOf } from '../entry-ids.ts'
import { getOrCreate } from '../maps.ts'

/**
 * An operator starts a rollout at a node. Nothing happens if the node is down, or if a rollout of the
 * rule is running. The rule must have `acceptsLimits`. Times count from when the cluster is ready.
 */
export interface RolloutStart {
  readonly atMs: number
  readonly node: NodeId
  readonly rule: string
  /** The new limits, without calendars. */
  readonly limits: readonly LimitPolicy[]
  /** The part of the keys that get them first. */
  readonly share: number
  readonly observeMs: number
  /** How it must end. Default: in any way. */
  readonly expects?: 'promoted' | 'reverted'
}

export interface RolloutRunnerDependencies {
  readonly replica: Replica
  readonly nowMs: () => number
  /** Stores the changes together. */
  readonly write: (changes: readonly EntryChange[]) => void
}

/** What a node knows of the rollout of one rule. */
class RuleEntries {
  readonly ids: RolloutIds
  /** The digest of all entries when these were read. */
  digest: EntryDigest = { hi: 0, lo: 0 }
  rollout: Rollout | undefined
  /** The limits that an earlier rollout has given to all keys. */
  limits: readonly LimitPolicy[] | undefined
  trial: Trial | undefined

  constructor(rule: string) {
    this.ids = rolloutIdsOf(rule)
  }
}

/**
 * The rollouts of one process, as `src/control/rollouts/rollouts.ts` runs them in production. After a
 * promotion, each check contains the new limits. In production the node gets new rules.
 */
export class RolloutRunner {
  readonly #dependencies: RolloutRunnerDependencies
  readonly #reviewer: TrialReviewer
  readonly #rules = new Map<string, RuleEntries>()
  #nextReviewMs = 0

  constructor(dependencies: RolloutRunnerDependencies) {
    const { replica } = dependencies
    this.#dependencies = dependencies
    this.#reviewer = new TrialReviewer({
      entries: replica.entries.versions.table,
      replica,
      versionOf: (stamp) => JSON.stringify(stamp),
    })
  }

  start({ rule, limits, share, observeMs }: RolloutStart, seed: string): void {
    const { nowMs, write } = this.#dependencies
    const { ids, trial } = this.#read(rule)
    if (trial !== undefined) return
    const replaces = this.#reviewer.versionOfLimits(ids)
    const rollout: Rollout = {
      change: { rule, limits },
      seed,
      share,
      startMs: nowMs(),
      observeMs,
      author: 'operator',
      reason: '',
      ...(replaces !== undefined && { replaces }),
      state: 'running',
    }
    write([{ id: ids.rollout, value: rolloutText(rollout) }])
  }

  /** The last rollout of the rule that this node knows. */
  rolloutOf(rule: string): Rollout | undefined {
    return this.#read(rule).rollout
  }

  /** The limits of all keys, if they are not those of the rule. */
  limitsForAll(rule: string): readonly LimitPolicy[] | undefined {
    return this.#read(rule).limits
  }

  /** The limits that this node enforces for a key in place of those of the rule. */
  limitsOf({ rule, key }: CheckRequest): readonly LimitPolicy[] | undefined {
    const { trial, limits } = this.#read(rule)
    return trial?.isCanary(key) ? (trial.rollout.change.limits as readonly LimitPolicy[]) : limits
  }

  /** A client of this node has got an answer. */
  observe({ rule, key }: CheckRequest, answer: Answer | Rejection, elapsedMs: number): void {
    const { trial } = this.#read(rule)
    if (trial === undefined || answer.type !== 'answer') return
    const failed = answer.decidedBy === 'replica'
    const problems = { refused: !answer.allowed, failed, slow: elapsedMs > SLOW_MS }
    trial.observe(trial.isCanary(key) ? 'canaries' : 'others', key, problems)
  }

  tick(): void {
    const { nowMs, write } = this.#dependencies
    if (nowMs() < this.#nextReviewMs) return
    this.#nextReviewMs = nowMs() + REVIEW_MS
    for (const rule of this.#rules.keys()) {
      const { trial } = this.#read(rule)
      const tasks = trial && this.#reviewer.review(trial, nowMs())
      if (tasks?.report !== undefined) write([tasks.report])
      if (tasks?.end !== undefined) write(this.#changesAtEnd(trial as Trial, tasks.end))
    }
  }

  #changesAtEnd(trial: Trial, end: RolloutEnd): readonly EntryChange[] {
    const { ids, rollout } = trial
    const counts = this.#reviewer.countsOf(ids, rollout, trial)
    const ended = { ...rollout, ...end, endMs: this.#dependencies.nowMs(), counts }
    const limits = { id: ids.limits, value: JSON.stringify(rollout.change) }
    return [
      ...(end.state === 'promoted' ? [limits] : []),
      { id: ids.rollout, value: rolloutText(ended) },
      ...this.#reviewer.reportsToRemove(ids),
    ]
  }

  /** Reads the entries again only if any entry has changed. */
  #read(rule: string): RuleEntries {
    const { table } = this.#dependencies.replica.entries.versions
    const entries = getOrCreate(this.#rules, rule, () => new RuleEntries(rule))
    const { ids, digest } = entries
    const { hi, lo } = table.digest
    if (digest.hi === hi && digest.lo === lo) return entries
    entries.digest = { hi, lo }
    const rollout = parseRollout(table.get(ids.rollout)?.value)
    const limits = table.get(ids.limits)?.value ?? undefined
    entries.rollout = rollout
    entries.limits = limits === undefined ? undefined : JSON.parse(limits).limits
    if (rollout?.state !== 'running') entries.trial = undefined
    else if (entries.trial?.rollout.seed !== rollout.seed)
      entries.trial = this.#createTrial(ids, rollout)
    return entries
  }

  #createTrial(ids: RolloutIds, rollout: Rollout): Trial {
    const { replica, nowMs } = this.#dependencies
    const { membership } = replica
    return new Trial(ids, rollout, {
      duration: `${rollout.observeMs}ms`,
      nodes: () => membership.placement.members.length,
      report: this.#reviewer.reportOf(ids, rollout, membership.self.id),
      startMs: nowMs(),
    })
  }
}
