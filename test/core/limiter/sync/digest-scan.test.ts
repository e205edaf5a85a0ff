import { expect, it } from 'vitest'
import type { DigestBlock } from '../../../../crdt/counts.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { DIGEST_BUCKETS } from '../../../../crdt/slice-digest.ts'
import type { Limiter } from '../../../../src/core/limiter/limiter.ts'
import {
  check,
  NOW_MS,
  rowOf,
  sendCounts,
  stateOf,
  twoLimiters,
} from '../../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../../support/core/policies.ts'

const RULE = ruleOf(policyOf(60, 60_000, 60), policyOf(1_000, 3_600_000, 100))
const N1 = 'n1' as NodeId
const keys = Array.from({ length: 50 }, (_, index) => `key ${index}`)

/** Two nodes admitted tokens of every key, and n1 has the counts of both. */
function usedLimiter(): Limiter {
  const [limiter, other] = twoLimiters(RULE)
  for (const [index, key] of keys.entries()) {
    for (const node of [limiter, other]) check(node, 1 + (index % 5), NOW_MS + index * 1_000, key)
  }
  sendCounts(other, limiter, NOW_MS + 50_000)
  return limiter
}

function emptyOf(blocks: readonly DigestBlock[]): DigestBlock[] {
  return blocks.map((block) => ({ ...block, buckets: new Uint32Array(DIGEST_BUCKETS) }))
}

function scanAll(
  limiter: Limiter,
  digestsOf: Parameters<Limiter['scanDigests']>[0],
  isHeld?: (hashHi: number) => boolean,
): number {
  let cursor: { rule: number; row: number } | undefined = { rule: 0, row: 0 }
  let steps = 0
  for (; cursor !== undefined; steps++) {
    cursor = limiter.scanDigests(digestsOf, cursor, 7, NOW_MS + 50_000, isHeld)
  }
  return steps
}

it('a scan of all keys gives the running digests', () => {
  const limiter = usedLimiter()
  const running = limiter.digest(Number.POSITIVE_INFINITY, NOW_MS + 50_000)
  const scanned = emptyOf(running)
  expect(scanAll(limiter, () => scanned)).toBeGreaterThan(10)
  expect(scanned).toEqual(running)
  expect(running.some(({ buckets }) => buckets.some((word) => word !== 0))).toBe(true)
})

it('scans of parts add up to the digests of the whole', () => {
  const limiter = usedLimiter()
  const running = limiter.digest(Number.POSITIVE_INFINITY, NOW_MS + 50_000)
  const [own, others] = [emptyOf(running), emptyOf(running)]
  scanAll(limiter, (_, writer) => (writer === N1 ? own : others))
  const sums = own.map(({ buckets }, index) =>
    buckets.map((word, at) => word + ((others[index] as DigestBlock).buckets[at] as number)),
  )
  expect(sums).toEqual(running.map(({ buckets }) => buckets))
  expect(limiter.differingBuckets(running, own)).toHaveLength(1)
  expect(limiter.differingBuckets(own, own)).toEqual([])
})

it('a scan makes keys that are given up start from their counts', () => {
  const limiter = usedLimiter()
  const { store } = stateOf(limiter)
  const row = rowOf(limiter, 'key 49')
  const noDigests = () => []
  const folded = store.replicatedLevel(row, 0, NOW_MS + 50_000)
  // Counts that expired before they arrived are missing in the bucket.
  store.setLevel(row, 0, 0, NOW_MS + 50_000)
  scanAll(limiter, noDigests, () => true)
  expect(store.conservativeLevel(row, 0, NOW_MS + 50_000)).toBe(0)
  scanAll(limiter, noDigests, () => false)
  expect(store.conservativeLevel(row, 0, NOW_MS + 50_000)).toBe(folded)
  expect(folded).toBeGreaterThan(0)
})
