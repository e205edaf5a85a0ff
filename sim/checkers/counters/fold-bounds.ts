import { every } from '../model/check-times.ts'
import { type HeldEvents, heldEvents } from '../model/held-events.ts'
import { ROUNDING } from '../model/meter.ts'
import type { Oracle } from '../oracle.ts'

/** Time between two samples, because each one sorts all events that a node holds. */
const EVERY_MS = 300

/**
 * Invariant 5: the fold of a node is never below the true level of the events that it holds. The
 * true level is the ideal meter of exactly these admissions from the ledger, timed by their actors'
 * clocks, without known refunds.
 *
 * Not checked after counts were inflated (claimed admissions have no time), if rules differ, and for
 * keys with limits of their own, whose counts may be in several tables.
 */
export const foldSafety: Oracle = foldOracle(5, 'fold is safe', (level, { trueLevel }) => {
  return level < trueLevel - ROUNDING ? `below the true ${trueLevel.toFixed(3)}` : undefined
})

/**
 * Invariant 6: the fold is at most what an honest fold can make of these events, as
 * `held-events.ts` defines. That is R·slice above the true level for a draining limit that was
 * empty meanwhile, and B otherwise. It is one slice's tokens for a window that may begin at any
 * time, and 0 for a window that is a slice.
 */
export const foldTightness: Oracle = foldOracle(
  6,
  'fold is tight',
  (level, { trueLevel, foldMax }) => {
    return level > foldMax + ROUNDING
      ? `more than ${(foldMax - trueLevel).toFixed(2)} above the true ${trueLevel.toFixed(3)}`
      : undefined
  },
)

type FoldCheck = (level: number, events: HeldEvents) => string | undefined

/** Checks one node at a time, in turn. */
function foldOracle(invariant: number, name: string, check: FoldCheck): Oracle {
  return {
    invariant,
    name,
    watch({ timeline, sample, judges, report }) {
      return every(EVERY_MS, (turn) => {
        const { key, held } = sample
        const heldKey = held[turn % Math.max(1, held.length)]
        const level = heldKey?.levelAt(heldKey.nowMs)
        if (key === undefined || heldKey === undefined || level === undefined) return
        const isApplicable =
          !timeline.hasInflatedCounts &&
          !timeline.rulesDiffer &&
          !timeline.mayCountEarlier(key.rule, heldKey.limit)
        const events = isApplicable ? heldEvents(key, heldKey) : undefined
        judges(events !== undefined)
        const what = events && check(level, events)
        if (what === undefined) return
        const { node, limitIndex } = heldKey
        report(`${node} folds ${key.name} (limit ${limitIndex}) to ${level.toFixed(3)}, ${what}`)
      })
    },
  }
}
