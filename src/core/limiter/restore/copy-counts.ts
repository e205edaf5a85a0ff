import { type LevelsBlock, readEntries, writeEntry } from '../../../../crdt/levels.ts'
import type { NodeId } from '../../../../crdt/node-id.ts'
import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import type { Limit } from '../limit.ts'
import type { Limiter } from '../limiter.ts'
import { latestSlice } from '../sync/future-counts.ts'
import { type BlockHead, type CountsRow, KeyCountsPacker, keysIn } from './key-counts.ts'
import { SlowKeyScan } from './slow-keys.ts'

const STEP_ROWS = 1_024
/** The counts travel in no frame, so any size would do. */
const PART_BOUNDS = { numbersMax: 65_536, actorsMax: 256 }

/** A limiter, and the time of its node. */
export interface LimiterAt {
  readonly limiter: Limiter
  readonly nowMs: number
}

/**
 * Copies all counts and the levels of keys in use to a limiter with the same hashes, whose time may differ.
 *
 * Counts keep their slices if they count there, because peers and the snapshot may have them, too. All others
 * move by the difference of the times: no node with the right time has taken them.
 */
export function copyCounts(from: LimiterAt, to: LimiterAt): void {
  const packer = new KeyCountsPacker(PART_BOUNDS, (counts) => {
    to.limiter.mergeBackup(counts, to.nowMs)
  })
  const tables = new Map(from.limiter.tables.map(({ store }) => [store.tableName, store.limits]))
  const scan = new SlowKeyScan(from.limiter, () => true, 0)
  const next = () => scan.next(STEP_ROWS, from.nowMs)
  for (let step = next(); step; step = next()) {
    for (const key of keysIn(step.counts)) {
      const limits = tables.get(key.head.rule) ?? []
      const heads = key.rows.map((row) => movedHead(key.head, row, limits, from.nowMs, to.nowMs))
      if (heads.every((head) => head === key.head)) packer.add(key)
      else
        for (const [at, row] of key.rows.entries())
          packer.add({ ...key, head: heads[at] as BlockHead, rows: [row] })
    }
  }
  packer.flush()
  const exported = from.limiter.exportKeys(() => NEXT_RUN, from.nowMs).get(NEXT_RUN)
  const levels = exported?.levels.flat().map((block) => levelsAt(block, to.nowMs))
  to.limiter.importLevels(levels ?? [], () => true, to.nowMs)
}

const NEXT_RUN = 'next run' as NodeId

/** The head under which the counts of a row count at `toMs`. `head` itself if they need not move. */
function movedHead(
  head: BlockHead,
  { numbers }: CountsRow,
  limits: readonly Limit[],
  fromMs: number,
  toMs: number,
): BlockHead {
  let cursor = 0
  const base = head.base.map((first, index) => {
    const [offset = 0, length = 0] = [numbers[cursor], numbers[cursor + 1]]
    cursor += 2 + length
    const limit = limits.find(({ sliceMs }) => sliceMs === head.sliceMs[index])
    if (limit === undefined || length === 0) return first
    const last = first + offset + length - 1
    const [then, now] = [sliceAt(limit, fromMs), sliceAt(limit, toMs)]
    const hasExpired = last < oldestLive(limit, now) && now - then >= limit.slices
    return hasExpired || last > latestSlice(limit, toMs) ? first + now - then : first
  })
  return base.every((first, index) => first === head.base[index]) ? head : { ...head, base }
}

function levelsAt(block: LevelsBlock, nowMs: number): LevelsBlock {
  const entries: number[] = []
  for (const key of readEntries(block)) {
    const levels = key.levels.map((level) => ({ ...level, atMs: level.atMs && nowMs }))
    writeEntry(entries, { ...key, levels })
  }
  return { ...block, entries }
}
