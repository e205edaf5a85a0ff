import type { Counts } from '../../../../crdt/counts.ts'
import { createRuleHasher, type KeyHash, keyId } from '../key-hash.ts'
import type { Limiter } from '../limiter.ts'
import { ruleOfSharedTable } from '../tables/shared-table.ts'
import { type KeyCounts, KeyCountsPacker, keysIn } from './key-counts.ts'
import { SlowKeyScan } from './slow-keys.ts'

const STEP_ROWS = 1_024
/** Counts are merged without a frame, so any size would do. */
const PART_BOUNDS = { numbersMax: 65_536, actorsMax: 256 }

export interface RehashTarget {
  readonly limiter: Limiter
  readonly hashKey: KeyHash
}

/** Counts that fit every `hashKey`. In place of the hash of a key, `hi` has its index in `texts`. */
export interface CountsByText {
  readonly texts: readonly string[]
  readonly counts: readonly Counts[]
}

/** Tables have only the hashes of keys, so this finds only the keys in `known`. */
export function listCountsByText(
  from: Limiter,
  known: readonly string[],
  bounds: typeof PART_BOUNDS,
  nowMs: number,
): CountsByText {
  const counts: Counts[] = []
  const indexOf = new Map<string, number>()
  if (known.length === 0) return { texts: [], counts }
  const packer = new KeyCountsPacker(bounds, (part) => counts.push(part))
  const scan = new SlowKeyScan(from, () => true, 0)
  // The scan reads one counter after the other.
  let last = { name: '', textOf: new Map<number, string>() }
  for (let step = scan.next(STEP_ROWS, nowMs); step; step = scan.next(STEP_ROWS, nowMs)) {
    for (const key of keysIn(step.counts)) {
      const counter = from.tablesOf(counterOf(key))?.own
      if (counter === undefined) continue
      const { name } = counter.rule
      if (name !== last.name)
        last = { name, textOf: new Map(known.map((text) => [keyId(counter.hash(text)), text])) }
      const text = last.textOf.get(keyId(key))
      if (text === undefined) continue
      const hi = indexOf.get(text) ?? indexOf.size
      indexOf.set(text, hi)
      packer.add({ ...key, hi, lo: 0 })
    }
  }
  packer.flush()
  return { texts: [...indexOf.keys()], counts }
}

export function mergeCountsByText(
  { limiter, hashKey }: RehashTarget,
  { texts, counts }: CountsByText,
  nowMs: number,
): void {
  const packer = new KeyCountsPacker(PART_BOUNDS, (part) => limiter.mergeBackup(part, nowMs))
  for (const key of keysIn(counts)) {
    const name = limiter.tablesOf(counterOf(key))?.own.rule.name ?? counterOf(key)
    // The counter for keys with limits of their own exists only while there are such keys.
    const hasher = limiter.rule(name) ?? createRuleHasher(hashKey, name)
    packer.add({ ...key, ...hasher.hash(texts[key.hi] ?? '') })
  }
  packer.flush()
}

function counterOf({ head }: KeyCounts): string {
  return ruleOfSharedTable(head.rule) ?? head.rule
}
