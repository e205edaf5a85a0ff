import { countText } from '../../base/terminal/count-text.ts'
import { CommandError } from '../../base/terminal/exit-code.ts'
import { applyChanges } from '../../control/managed/effective-rules.ts'
import type { LimitEntry } from '../../control/managed/limit-entry.ts'
import { keyLabel, type LimitTarget, limitTargets } from '../../control/managed/limit-targets.ts'
import { PERIODS_MS, type TargetUse } from '../../insight/keys/usage/cluster-peaks.ts'
import { KeyPeaks } from '../../insight/keys/usage/key-peaks.ts'
import type { RuleBook } from '../../rules/book/rule-book.ts'
import type { RunTimeLimits } from '../../rules/book/run-time-limits.ts'
import type { AppliedRule } from '../dry-run/dry-run.ts'
import type { Replay } from '../dry-run/log-replay.ts'
import {
  type Advice,
  type Goal,
  peakCount,
  refusableKeys,
  roundUp,
  withCount,
} from './suggested-limit.ts'

/**
 * A window of a limit overlaps at most this many periods of the clock. So this multiple of a key's
 * peak is enough for every algorithm. What is still refused has another cause, such as the burst.
 */
const PEAKS_IN_WINDOW = 3

const NO_RUN_TIME_LIMITS: RunTimeLimits = {
  keysOf: () => undefined,
  changeOfKey: () => undefined,
  changeOfRule: () => undefined,
  changeOfTier: () => undefined,
  canaryLimitsOf: () => undefined,
}

/** A replay with new limits. */
interface Trial {
  /** The number of refused keys of each target. */
  readonly refused: readonly number[]
  readonly requests: number
  readonly denied: number
}

/**
 * Suggests limits by an access log. The peaks of the keys give the first counts. Each prediction is the
 * result of a replay with the rules that the printed commands produce.
 */
export async function adviceFromLog(book: RuleBook, replay: Replay, goal: Goal): Promise<Advice> {
  const { uses, notes } = await measureUse(book, replay, goal)
  if (uses.length === 0) return { suggestions: [], notes }
  const trials = new Map<string, Trial>()
  const tryCounts = async (counts: readonly number[]) => {
    const trial =
      trials.get(counts.join()) ??
      (await runTrial(withCounts(book, uses, counts, goal), replay, uses))
    trials.set(counts.join(), trial)
    return trial
  }
  const counts = uses.map((use) => peakCount(use, goal))
  for (const [at, use] of uses.entries()) {
    const refusedBy = async (count: number) => {
      return (await tryCounts(counts.with(at, count))).refused[at] as number
    }
    counts[at] = await findCount(counts[at] as number, refusableKeys(use, goal), refusedBy)
  }
  const { refused, requests, denied } = await tryCounts(counts)
  const suggestions = uses.map((use, at) => {
    const count = counts[at] as number
    return { use, count, refused: refused[at] as number, ...withCount(use.limits, count, goal.per) }
  })
  return { suggestions, replayed: { requests, denied }, notes }
}

/** Raises the count from `peak` while too many keys are refused, and as far as that helps. */
async function findCount(
  peak: number,
  refusable: number,
  refusedBy: (count: number) => Promise<number>,
): Promise<number> {
  const refusedByPeak = await refusedBy(peak)
  if (refusedByPeak <= refusable) return peak
  let [tooLow, enough] = [peak, roundUp(PEAKS_IN_WINDOW * peak)]
  const reachable = Math.max(refusable, await refusedBy(enough))
  if (refusedByPeak <= reachable) return peak
  for (;;) {
    const middle = roundUp((tooLow + enough) / 2)
    if (middle >= enough) return enough
    if ((await refusedBy(middle)) <= reachable) enough = middle
    else tooLow = middle
  }
}

/** Finds the tokens that each key asks for. Targets that the rule has not used are left out. */
async function measureUse(book: RuleBook, replay: Replay, { rule, per }: Goal) {
  const targets = limitTargets(book, rule)
  const peaks = targets.map(() => new KeyPeaks(PERIODS_MS[per]))
  const costs = new Map(book.definitions.map(({ name, cost }) => [name, cost]))
  const used = new Set<number>()
  let [withOtherLimits, withoutKey] = [0, 0]
  const { notes } = await replay(book, ({ matched, denials }, { atMs }) => {
    for (const applied of matched) {
      const at = findTarget(targets, applied)
      const target = targets[at]
      if (target !== undefined) {
        const key = keyLabel(target, applied.rule, applied.key)
        peaks[at]?.add(key, atMs, costs.get(applied.rule) as number)
      }
      if (applied.rule !== rule) continue
      if (target === undefined) withOtherLimits++
      else used.add(at)
    }
    if (denials.some((denial) => denial.rule === rule && denial.lacksKey)) withoutKey++
  })
  const uses = targets.flatMap((target, at): TargetUse[] => {
    const found = peaks[at] as KeyPeaks
    const keys = found.keyCount
    return used.has(at) ? [{ ...target, keys, peaks: found.highest(keys) }] : []
  })
  const leftOut = (count: number, why: string) => {
    return count === 0
      ? []
      : [`Left out: ${countText(count, 'request has', 'requests have')} ${why}`]
  }
  return {
    uses,
    notes: [
      ...notes,
      ...leftOut(withoutKey, `no value for the key of ${rule}. Let the server log it`),
      ...leftOut(withOtherLimits, 'an override, or an unlimited or blocked tier. These stay'),
    ],
  }
}

/** The position of the target whose limits apply, or -1. */
function findTarget(targets: readonly LimitTarget[], applied: AppliedRule): number {
  if (applied.hasOwnLimits || applied.lacksKey) return -1
  return targets.findIndex(
    ({ tier, rules }) => tier === applied.tier && rules.includes(applied.rule),
  )
}

/** Changes the rules as a node does for the printed commands. */
function withCounts(
  book: RuleBook,
  targets: readonly LimitTarget[],
  counts: readonly number[],
  { rule, per }: Goal,
): RuleBook {
  const changes = targets.map(({ tier, limits: present }, at) => {
    const { limits } = withCount(present, counts[at] as number, per)
    const entry = (tier === undefined ? { rule, limits } : { tier, limits }) as LimitEntry
    return { id: JSON.stringify(entry), entry }
  })
  const changed = applyChanges(book, changes, NO_RUN_TIME_LIMITS)
  const errors = [...changed.refused].flatMap(([id, all]) =>
    all.map((one) => `${id}: ${one.message}`),
  )
  if (errors.length === 0) return changed.book
  throw new CommandError(
    [`no valid limit per ${per} fits the rule: try another --per`, ...errors],
    {
      exit: 'configuration',
    },
  )
}

async function runTrial(
  book: RuleBook,
  replay: Replay,
  targets: readonly LimitTarget[],
): Promise<Trial> {
  const keys = targets.map(() => new Set<string>())
  const { requests, denied } = await replay(book, ({ denials }) => {
    for (const denial of denials) {
      keys[findTarget(targets, denial)]?.add(`${denial.rule}\t${denial.key}`)
    }
  })
  return { refused: keys.map(({ size }) => size), requests, denied }
}
