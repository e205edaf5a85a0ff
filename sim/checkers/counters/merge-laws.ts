import type { Counts, RequestedBuckets } from '../../../crdt/counts.ts'
import type { Actor, NodeId } from '../../../crdt/node-id.ts'
import { DIGEST_BUCKETS, digestBucketOf } from '../../../crdt/slice-digest.ts'
import { Limiter } from '../../../src/core/limiter/limiter.ts'
import { countEntriesOf } from '../../engine/network/count-entries.ts'
import { every } from '../model/check-times.ts'
import { tableNameOf } from '../model/key-sample.ts'
import type { ReferenceKey } from '../model/reference-model.ts'
import type { Oracle, OracleContext } from '../oracle.ts'

/** Rows for the keys of one digest bucket, with all their actors. */
const ROWS_MAX = 512

/**
 * Invariant 3: merging is commutative, associative and idempotent on real states. Every 5 s the
 * oracle reads what three live nodes hold of the sampled key's digest bucket. It merges these
 * counts into empty limiters in several orders and twice, and compares the results.
 */
export const mergeLaws: Oracle = {
  invariant: 3,
  name: 'merge laws',
  watch(context) {
    const { sample, judges, report } = context
    return every(5_000, (turn) => {
      const { key } = sample
      judges(key !== undefined)
      const what = key && violatedLaw(context, key, turn)
      if (what !== undefined) report(`merging ${key?.name} ${what}`)
    })
  },
}

function violatedLaw(context: OracleContext, key: ReferenceKey, turn: number): string | undefined {
  const { world } = context
  const { liveNodes } = world
  if (liveNodes.length === 0) return undefined
  const nowMs = Math.floor(world.nowMs)
  const [a, b, c] = [0, 1, 2].map((step) => {
    const id = liveNodes[(turn + step) % liveNodes.length] as NodeId
    return countsOf(world.host(id).node.limiter, key, nowMs)
  }) as [Counts[], Counts[], Counts[]]
  const merged = (...states: Counts[][]) => {
    const scratch = scratchLimiter(context)
    // It has the first rules of the run. Counts of a higher limit must not be rejected as too high,
    // because that depends on whether their refunds have arrived first.
    const mayExceedLimits = true
    for (const counts of states.flat()) scratch.merge(counts, undefined, nowMs, mayExceedLimits)
    return scratch
  }
  const ab = merged(a, b)
  const one = countsText(ab, key, nowMs)
  if (one !== countsText(merged(b, a), key, nowMs)) return 'depends on the order'
  if (one !== countsText(merged(a, b, b, a), key, nowMs)) return 'twice changes the result'
  const left = countsText(merged(countsOf(ab, key, nowMs), c), key, nowMs)
  const right = countsText(merged(a, countsOf(merged(b, c), key, nowMs)), key, nowMs)
  return left === right ? undefined : 'depends on the grouping'
}

/** An actor that no node has. */
const SCRATCH_ACTOR = { node: 'nobody' as NodeId, incarnation: 1 }
const UNLIMITED = 1_000_000

function scratchLimiter({ experiment, gossipIntervalMs }: OracleContext): Limiter {
  const options = {
    hashKey: { hi: 0, lo: 0 },
    keysMax: ROWS_MAX,
    gossipIntervalMs,
    earlyFlushBurstShare: 1,
    aheadMsMax: UNLIMITED,
    numbersMax: UNLIMITED,
    actorsMax: UNLIMITED,
    rulesMax: UNLIMITED,
    levelNumbersMax: UNLIMITED,
  }
  return new Limiter(experiment.rules, SCRATCH_ACTOR, options)
}

/** Everything that a limiter holds in this key's digest bucket. Reading changes nothing. */
function countsOf(limiter: Limiter, key: ReferenceKey, nowMs: number): Counts[] {
  const bits = new Uint8Array(DIGEST_BUCKETS / 8)
  const bucket = digestBucketOf(key.hash.hi)
  bits[bucket >> 3] = 1 << (bucket & 7)
  const wanted: RequestedBuckets[] = [{ rule: tableNameOf(key), bits }]
  return limiter.nextRepairBatch(wanted, { rule: 0, row: 0 }, UNLIMITED, nowMs).counts
}

/** Equal texts for equal states, whatever the order of their rows. */
function countsText(limiter: Limiter, key: ReferenceKey, nowMs: number): string {
  const lines: string[] = []
  for (const { actors, blocks } of countsOf(limiter, key, nowMs)) {
    for (const block of blocks) {
      for (const { actor, at, ...entry } of countEntriesOf(block)) {
        const { node, incarnation, credit = false } = actors[actor] as Actor
        lines.push(JSON.stringify([block.rule, block.base, node, incarnation, credit, entry]))
      }
    }
  }
  return lines.sort().join('\n')
}
