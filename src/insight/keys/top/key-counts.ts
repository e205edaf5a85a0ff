/** An estimate of how often a key was counted. */
export interface KeyCount {
  readonly key: string
  readonly count: number
  /** The expected square of the difference to the true number. 0: the count is exact. */
  readonly variance: number
}

/** The keys with the highest counts of a stream. */
export interface KeyCounts {
  /** The sum of all keys, also of those that are not listed. */
  readonly total: number
  /** An estimate of the highest count that an unlisted key can have. */
  readonly unlisted: number
  /** The highest count comes first. */
  readonly keys: readonly KeyCount[]
}

/** Two standard deviations: in 95 % of cases, the true number is within this distance. */
export function errorOf({ variance }: Pick<KeyCount, 'variance'>): number {
  return Math.ceil(2 * Math.sqrt(variance))
}

/** Returns the `length` highest counts. */
export function highestCounts(
  keys: readonly KeyCount[],
  { total, unlisted }: Omit<KeyCounts, 'keys'>,
  length: number,
): KeyCounts {
  const sorted = keys.toSorted((a, b) => b.count - a.count || (a.key < b.key ? -1 : 1))
  const dropped = sorted[length]?.count ?? 0
  return { total, unlisted: Math.max(unlisted, dropped), keys: sorted.slice(0, length) }
}

/** Adds the counts of several streams, for example of several nodes. */
export function mergeCounts(streams: readonly KeyCounts[], length: number): KeyCounts {
  // A stream may contain a key that it does not list, which adds to the variance of that key.
  const absent = streams.reduce((sum, { unlisted }) => sum + unlisted ** 2, 0)
  const merged = new Map<string, KeyCount>()
  for (const { unlisted, keys } of streams) {
    for (const { key, count, variance } of keys) {
      const other = merged.get(key) ?? { count: 0, variance: absent }
      merged.set(key, {
        key,
        count: other.count + count,
        variance: Math.max(0, other.variance + variance - unlisted ** 2),
      })
    }
  }
  const total = streams.reduce((sum, stream) => sum + stream.total, 0)
  const unlisted = streams.reduce((sum, stream) => sum + stream.unlisted, 0)
  return highestCounts([...merged.values()], { total, unlisted }, length)
}
