import type { KeyHasher } from '../../../core/limiter/key-hash.ts'
import {
  type CountingGroups,
  countingGroups,
  type GroupProblem,
  type RolloutCounts,
} from './group-counts.ts'
import {
  hasherOf,
  isCanary,
  type Rollout,
  type RolloutIds,
  type RolloutReport,
  type RolloutVerdict,
} from './rollout.ts'
import { UnconfirmedProblems } from './unconfirmed-problems.ts'
import { PROBLEMS_MIN } from './verdict.ts'

export interface TrialOptions {
  /** The length of the observation as text, such as `30m`. */
  readonly duration: string
  /** Returns the number of nodes that count the same key; see `RefusalCap`. */
  readonly nodes: () => number
  /** What this node has reported before it restarted. */
  readonly report: RolloutReport | undefined
  /** Since when this node counts. */
  readonly startMs: number
}

/** A running rollout on this node: who has the new limits, and what the node counts. */
export class Trial {
  readonly ids: RolloutIds
  readonly rollout: Rollout
  readonly startMs: number
  readonly duration: string
  readonly #hasher: KeyHasher
  readonly #cap: RefusalCap
  readonly #unconfirmed = new UnconfirmedProblems()
  readonly #counts: CountingGroups
  /** How this node wants to end the rollout. It never changes. */
  vote: RolloutVerdict | undefined
  /** The last report. */
  reported = { checks: 0, atMs: 0, hasVote: false }
  /** When this node reached its own verdict. Undefined while it has none. */
  verdictMs: number | undefined
  /** When the votes or an operator's change decided the end. Undefined while it is open. */
  endMs: number | undefined

  constructor(
    ids: RolloutIds,
    rollout: Rollout,
    { duration, nodes, report, startMs }: TrialOptions,
  ) {
    this.ids = ids
    this.rollout = rollout
    this.startMs = startMs
    this.duration = duration
    this.#hasher = hasherOf(rollout)
    this.#cap = new RefusalCap(this.#hasher, nodes)
    this.#counts = countingGroups(report?.counts)
    this.vote = report?.vote
  }

  get counts(): RolloutCounts {
    return countingGroups(this.#counts)
  }

  /** Whether the key has the new limits. */
  isCanary(key: string): boolean {
    return isCanary(key, this.#hasher, this.rollout.share)
  }

  /** Counts a check of one of the two groups. */
  observe(
    group: keyof RolloutCounts,
    key: string,
    problems: Readonly<Record<GroupProblem, boolean>>,
  ): void {
    if (problems.refused && !this.#cap.add(key)) return
    const counts = this.#counts[group]
    counts.checks++
    if (problems.refused) counts.refused++
    if (problems.failed) this.#unconfirmed.add(group, 'failed')
    if (problems.slow) this.#unconfirmed.add(group, 'slow')
  }

  /** Counts slow and failed checks, if no member has failed; see `UnconfirmedProblems`. */
  confirmProblems(isHealthy: boolean, nowMs: number): void {
    const { canaries, others } = this.#unconfirmed.review(isHealthy, nowMs)
    for (const problem of ['failed', 'slow'] as const) {
      this.#counts.canaries[problem] += canaries[problem]
      this.#counts.others[problem] += others[problem]
    }
  }
}

const SLOTS = 2 ** 16

/**
 * Limits how many refusals of a single key are counted. Otherwise one client that never stops asking
 * would revert harmless limits, or hide harmful ones among the keys that they are compared with.
 *
 * Keys with equal slots share a counter. So with many refused keys, fewer refusals are counted.
 */
export class RefusalCap {
  readonly #hasher: KeyHasher
  readonly #refusals = new Uint8Array(SLOTS)
  readonly #nodes: () => number

  /**
   * `nodes`: the number of nodes that count the same key. They divide the cap, so that the refusals
   * of one key stay below `PROBLEMS_MIN` in total. Each node counts at least one.
   */
  constructor(hasher: KeyHasher, nodes: () => number) {
    this.#hasher = hasher
    this.#nodes = nodes
  }

  /** Returns whether one more refusal of the key counts. */
  add(key: string): boolean {
    const slot = this.#hasher.hash(key).lo % SLOTS
    const refusals = this.#refusals[slot] as number
    const max = Math.max(1, Math.floor((PROBLEMS_MIN - 1) / Math.max(1, this.#nodes())))
    if (refusals >= max) return false
    this.#refusals[slot] = refusals + 1
    return true
  }
}
