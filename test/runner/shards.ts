/** `--shard 2/4` is the second of four parts of a suite. */
export interface Shard {
  readonly index: number
  readonly count: number
}

/** Undefined if the text names no shard. */
export function parseShard(text: string): Shard | undefined {
  const [, index = 0, count = 0] = /^(\d{1,3})\/(\d{1,3})$/.exec(text)?.map(Number) ?? []
  return index >= 1 && index <= count ? { index, count } : undefined
}

/**
 * Divides files into shards that take about the same time: each file, from the longest to the shortest,
 * goes to the shard that has the least so far. The result does not depend on the order of `files`.
 */
export function filesOfShard<File extends { readonly path: string; readonly seconds: number }>(
  files: readonly File[],
  { index, count }: Shard,
): File[] {
  const loads = Array.from({ length: count }, () => 0)
  return files
    .toSorted((one, other) => other.seconds - one.seconds || (one.path < other.path ? -1 : 1))
    .filter(({ seconds }) => {
      const least = Math.min(...loads)
      const at = loads.indexOf(least)
      loads[at] = least + seconds
      return at === index - 1
    })
}
