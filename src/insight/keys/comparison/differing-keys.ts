import type { AnswerReason } from '../../../rules/evaluation/rule-answer.ts'

/** Keys of a rule that are kept. If there are more, the half with fewer differences is forgotten. */
export const DIFFERING_KEYS_MAX = 1_000

/** Why Weir has decided differently. */
export interface Difference {
  /** In UTC. */
  readonly time: string
  /** The name of the node that received the check. */
  readonly node: string
  readonly reason: AnswerReason
  readonly limit: number
  readonly remaining: number
}

/** A key about which Weir and the other limiter have decided differently. */
export interface DifferingKey<Last = Difference> {
  readonly key: string
  readonly onlyWeirDenies: number
  readonly onlyOtherDenies: number
  readonly last: Last
}

/** The keys of one rule with most differences, in bounded memory. */
export class DifferingKeys<Last = Difference> {
  #keys = new Map<string, DifferingKey<Last>>()

  add(key: string, pair: 'onlyWeirDenies' | 'onlyOtherDenies', last: Last): void {
    const former = this.#keys.get(key)
    const { onlyWeirDenies = 0, onlyOtherDenies = 0 } = former ?? {}
    const counts = { onlyWeirDenies, onlyOtherDenies }
    counts[pair] += 1
    // A new key may be a slice of a long URL, which would stay in memory with it.
    const name = former?.key ?? ` ${key}`.slice(1)
    this.#keys.set(name, { key: name, ...counts, last })
    if (this.#keys.size <= DIFFERING_KEYS_MAX) return
    const kept = this.highest(DIFFERING_KEYS_MAX / 2)
    this.#keys = new Map(kept.map((one) => [one.key, one]))
  }

  highest(length: number): readonly DifferingKey<Last>[] {
    return mostDifferences([...this.#keys.values()], length)
  }
}

/** Adds the counts of the same key on several nodes. */
export function mergeDifferingKeys(
  keys: readonly DifferingKey[],
  length: number,
): readonly DifferingKey[] {
  const merged = new Map<string, DifferingKey>()
  for (const one of keys) {
    const other = merged.get(one.key)
    merged.set(one.key, other === undefined ? one : sum(other, one))
  }
  return mostDifferences([...merged.values()], length)
}

function sum(one: DifferingKey, other: DifferingKey): DifferingKey {
  return {
    key: one.key,
    onlyWeirDenies: one.onlyWeirDenies + other.onlyWeirDenies,
    onlyOtherDenies: one.onlyOtherDenies + other.onlyOtherDenies,
    last: one.last.time > other.last.time ? one.last : other.last,
  }
}

function mostDifferences<Last>(
  keys: readonly DifferingKey<Last>[],
  length: number,
): readonly DifferingKey<Last>[] {
  const differences = (one: DifferingKey<Last>) => one.onlyWeirDenies + one.onlyOtherDenies
  const sorted = keys.toSorted(
    (a, b) => differences(b) - differences(a) || (a.key < b.key ? -1 : 1),
  )
  return sorted.slice(0, length)
}
