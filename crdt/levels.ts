/**
 * Exact bucket levels of one rule's keys, from the node that decided these keys, as flat numbers:
 *
 *     entry = hash high, hash low, then for each of the rule's limits: level, fold, age
 *
 * Levels and folds are in units of the limit. The fold is computed from the counts of the sending
 * node. A receiver with further counts adds the difference of its own fold. The age is the number
 * of milliseconds since the window opened, for limits whose windows open with their first use. For a
 * bucket under `on_partition: fair`, the field has the time of the level. Otherwise it is 0.
 */
export interface LevelsBlock {
  readonly rule: string
  /** For each limit: units of a token, units that drain per millisecond, and units of the burst. */
  readonly meters: readonly number[]
  readonly entries: readonly number[]
}

/** Numbers per limit in an entry. */
export const LEVEL_FIELDS = 3
