import type { Logger } from 'pino'
import type { Replica } from '../../../cluster/replica.ts'
import type { CanaryLimits, KeyGroup } from '../../rules/book/run-time-limits.ts'
import { renderDuration } from '../../rules/values/duration.ts'
import { type OnDefect, throwUncaught } from '../../runtime/defects.ts'
import type { RolloutFigures } from '../../telemetry/metrics/rollout-metrics.ts'
import { describeTarget, type Target } from '../managed/limit-entry.ts'
import type { CanarySource, ManagedLimits } from '../managed/managed-limits.ts'
import { versionOf } from '../managed/views/limit-view.ts'
import type {
  Acknowledgement,
  ChangeDescription,
  ConditionalChange,
  EntryWrite,
} from '../store/entry-store.ts'
import { idsOf, limitsEntryOf, rolloutId, targetOfRollout } from './rollout-entries.ts'
import { RolloutRecords } from './rollout-records.ts'
import { type RolloutCounts, SLOW_MS } from './trial/group-counts.ts'
import { parseRollout, type Rollout, type RolloutEnd, rolloutText } from './trial/rollout.ts'
import { Trial } from './trial/trial.ts'
import { REPLACED, REVIEW_MS, TrialReviewer } from './trial/trial-reviewer.ts'

/** Reports have no author. */
const NOBODY: ChangeDescription = { author: '', reason: '' }

export interface RolloutsDependencies {
  readonly limits: ManagedLimits
  readonly replica: Pick<Replica, 'membership' | 'reachability'>
  readonly log: Logger
  /** Default: a defect ends the process. */
  readonly onDefect?: OnDefect
}

/**
 * Runs the rollouts of limits on this node. It has the timer, and stores what `TrialReviewer`
 * decides.
 */
export class Rollouts implements CanarySource {
  readonly records: RolloutRecords
  readonly #dependencies: RolloutsDependencies
  readonly #reviewer: TrialReviewer
  /** By the id of the rollout. */
  readonly #running = new Map<string, CanaryGroups>()
  /** The rollouts that this node is ending. */
  readonly #ending = new Set<string>()
  #timer: NodeJS.Timeout | undefined
  #isStopped = false

  constructor(dependencies: RolloutsDependencies) {
    const { limits, replica } = dependencies
    this.#dependencies = dependencies
    this.records = new RolloutRecords(limits)
    this.#reviewer = new TrialReviewer({ entries: limits.store, replica, versionOf })
    limits.store.subscribe((writes) => this.#onWrites(writes))
  }

  stop(): void {
    this.#isStopped = true
    clearInterval(this.#timer)
  }

  canaryLimitsOf(rule: string, tier: string | undefined): CanaryLimits | undefined {
    const targets: Target[] = [{ kind: 'rule', name: rule }]
    if (tier !== undefined) targets.push({ kind: 'tier', name: tier })
    // Limits for all keys apply at once, although the next review ends the rollout.
    return targets
      .map((target) => this.#canariesOf(target))
      .find((canaries) => canaries !== undefined && !this.#reviewer.isReplaced(canaries.trial))
  }

  get hasCanaries(): boolean {
    return [...this.records.list()].some(([, { state }]) => state === 'running')
  }

  /** The version of the limits that all keys have. Undefined if they are from the rules file. */
  versionOfLimits(target: Target): string | undefined {
    return this.#reviewer.versionOfLimits(idsOf(target, this.#dependencies.limits))
  }

  /** The checks of both groups on all nodes, as far as this node knows. */
  countsOf(id: string, rollout: Rollout): RolloutCounts {
    if (rollout.counts !== undefined) return rollout.counts
    const trial = this.#running.get(id)?.trial
    const own = trial?.rollout.seed === rollout.seed ? trial : undefined
    const ids = idsOf(targetOfRollout(rollout), this.#dependencies.limits)
    return this.#reviewer.countsOf(ids, rollout, own)
  }

  /** The last rollout of each rule and tier, for metrics. */
  get figures(): readonly RolloutFigures[] {
    return [...this.records.list()].map(([id, rollout]) => {
      const of = describeTarget(targetOfRollout(rollout))
      return { of, state: rollout.state, ...this.countsOf(id, rollout) }
    })
  }

  /**
   * Ends a rollout. If it is promoted, its limits apply to all keys. If somebody else has changed the
   * limits of all keys, it is aborted instead. Returns undefined if it is not running any more.
   */
  end(id: string, end: RolloutEnd, about: ChangeDescription): Promise<Acknowledgement | undefined> {
    const { limits } = this.#dependencies
    return limits.edits.run(id, async () => {
      for (let isPossible = true; ; isPossible = false) {
        const rollout = this.records.get(id)
        if (rollout?.state !== 'running') return undefined
        const ids = idsOf(targetOfRollout(rollout), limits)
        const isReplaced = !isPossible || this.#reviewer.isReplaced({ ids, rollout })
        const actual = end.state === 'promoted' && isReplaced ? REPLACED : end
        const changes = this.#changesAtEnd(id, rollout, actual)
        const acknowledgement = await limits.store.write(changes, about, { isAllOrNone: true })
        if (acknowledgement.writes.length === 0) continue
        await limits.settled()
        return acknowledgement
      }
    })
  }

  #changesAtEnd(id: string, rollout: Rollout, end: RolloutEnd): readonly ConditionalChange[] {
    const { limits } = this.#dependencies
    const ids = idsOf(targetOfRollout(rollout), limits)
    const ended = { ...end, endMs: limits.nowMs(), counts: this.countsOf(id, rollout) }
    const setsLimits = end.state === 'promoted' && !this.#reviewer.isApplied({ ids, rollout })
    return [
      ...(setsLimits ? [this.records.promotionOf(rollout, ids.limits)] : []),
      { id, value: rolloutText({ ...rollout, ...ended }) },
      ...this.#reviewer.reportsToRemove(ids),
    ]
  }

  #canariesOf(target: Target): CanaryGroups | undefined {
    const id = rolloutId(target)
    const rollout = this.records.get(id)
    const known = this.#running.get(id)
    if (rollout?.state !== 'running') return undefined
    if (known?.trial.rollout.seed === rollout.seed) return known
    const { limits, replica } = this.#dependencies
    const compiled = limits.compile(limitsEntryOf(rollout).limits)
    if (compiled === undefined) return undefined
    const ids = idsOf(target, limits)
    const { membership } = replica
    const trial = new Trial(ids, rollout, {
      duration: renderDuration(rollout.observeMs),
      nodes: () => membership.placement.members.length,
      report: this.#reviewer.reportOf(ids, rollout, membership.self.id),
      startMs: limits.nowMs(),
    })
    const canaries = new CanaryGroups(trial, compiled)
    this.#running.set(id, canaries)
    if (!this.#isStopped) this.#timer ??= setInterval(this.#onReviewDue, REVIEW_MS).unref()
    return canaries
  }

  #onWrites(writes: readonly EntryWrite[]): void {
    for (const write of writes) {
      const { id, value } = write
      this.#reviewer.onWrite(write)
      const rollout = parseRollout(value)
      if (rollout === undefined) continue
      this.#logState(rollout)
      void this.#dependencies.limits.updateRules()
      if (rollout.state === 'aborted' || rollout.state === 'reverted') this.#takeBack(id, rollout)
    }
  }

  #logState(rollout: Rollout): void {
    const { log } = this.#dependencies
    const { state, why } = rollout
    const of = describeTarget(targetOfRollout(rollout))
    if (state === 'running') log.info({ event: 'rollout_started', of })
    else if (state === 'promoted') log.info({ event: 'rollout_promoted', of, why })
    else if (state === 'aborted') log.info({ event: 'rollout_aborted', of, why })
    else log.warn({ event: 'rollout_reverted', of, why }, 'the new limits were harmful')
  }

  readonly #onReviewDue = (): void => {
    const { onDefect = throwUncaught } = this.#dependencies
    try {
      this.#review()
    } catch (error) {
      onDefect(error)
    }
  }

  #review(): void {
    const { limits } = this.#dependencies
    for (const [id, { trial }] of this.#running) {
      const tasks = this.#reviewer.review(trial, limits.nowMs())
      if (tasks === undefined) {
        this.#running.delete(id)
        continue
      }
      const { report, end } = tasks
      // A failed write loses nothing, because the next report includes these counts.
      if (report !== undefined) limits.store.write([report], NOBODY).catch(() => undefined)
      if (end !== undefined && !this.#ending.has(id)) this.#endAsDecided(id, end, trial.rollout)
    }
    if (this.#running.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  /** After an error the next review tries again. */
  #endAsDecided(id: string, end: RolloutEnd, { author, reason }: Rollout): void {
    this.#ending.add(id)
    this.end(id, end, { author, reason })
      .catch(() => undefined)
      .finally(() => this.#ending.delete(id))
  }

  /**
   * If this node has promoted the limits while somebody else has ended the rollout in another way,
   * the other decision counts. Then this node restores the limits that it has replaced.
   */
  #takeBack(id: string, rollout: Rollout): void {
    const { limits, replica } = this.#dependencies
    const { store } = limits
    const promotion = store.history(id).find(({ write }) => {
      const { state, seed: other } = parseRollout(write.value) ?? {}
      return state === 'promoted' && other === rollout.seed
    })?.write.stamp
    const target = limits.idOf(targetOfRollout(rollout))
    const current = store.get(target)
    const isOwn =
      promotion?.node === replica.membership.self.id &&
      current?.stamp.node === promotion.node &&
      current.stamp.timestamp.wallMs === promotion.timestamp.wallMs
    if (!isOwn) return
    const former = limits.findWrite(target, current.replaces)?.value ?? null
    const reason = 'the rollout of these limits was ended in another way at the same time'
    store.write([{ id: target, value: former }], { author: '', reason }).catch(() => undefined)
  }
}

/** The keys of a trial, as rules need them. */
class CanaryGroups implements CanaryLimits {
  readonly trial: Trial
  readonly limits: CanaryLimits['limits']
  readonly ignoresTiers: boolean
  readonly #canaries: KeyGroup
  readonly #others: KeyGroup

  constructor(trial: Trial, limits: CanaryLimits['limits']) {
    this.trial = trial
    this.limits = limits
    this.ignoresTiers = trial.rollout.ignoresTiers === true
    this.#canaries = createGroup(trial, true)
    this.#others = createGroup(trial, false)
  }

  groupOf(key: string): KeyGroup {
    return this.trial.isCanary(key) ? this.#canaries : this.#others
  }
}

function createGroup(trial: Trial, isCanary: boolean): KeyGroup {
  const { author, reason, startMs } = trial.rollout
  return {
    isCanary,
    rollout: trial.ids.rollout,
    change: { author, reason, changed: new Date(startMs).toISOString() },
    observe({ key, isRefused, isFailed, elapsedMs }) {
      const isSlow = elapsedMs > SLOW_MS
      const group = isCanary ? 'canaries' : 'others'
      trial.observe(group, key, { refused: isRefused, failed: isFailed, slow: isSlow })
    },
  }
}
