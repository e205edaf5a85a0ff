import type { Counts } from '../../../../crdt/counts.ts'
import { type LevelsBlock, readEntries, writeEntry } from '../../../../crdt/levels.ts'
import { type NodeId, startOfIncarnation } from '../../../../crdt/node-id.ts'
import { oldestLive, sliceAt } from '../../../../crdt/sliced-counter.ts'
import { alignedWindow } from '../algorithms/aligned-window.ts'
import type { Limit } from '../limit.ts'
import type { Limiter } from '../limiter.ts'
import { latestSlice } from '../sync/future-counts.ts'
import { type BlockHead, type CountsRow, KeyCountsPacker, keysIn } from './key-counts.ts'
import { SlowKeyScan } from './slow-keys.ts'

/** A step takes a few milliseconds. */
const STEP_ROWS = 256
/** The counts travel in no frame, so any size would do. */
const PART_BOUNDS = { numbersMax: 65_536, actorsMax: 256 }
const NEXT_RUN = 'next run' as NodeId

/** A limiter, and the time of its node. */
export interface LimiterAt {
  readonly limiter: Limiter
  nowMs(): number
}

/** The times of both limiters when the copy has begun. They stay, so that a count moves equally each time. */
interface Times {
  readonly fromMs: number
  readonly toMs: number
}

/**
 * Copies all counts and the levels of keys in use to a limiter with the same hashes, whose time may differ.
 * `from` has left its cluster. It may decide checks between the steps: each step copies their keys again.
 */
export function* copyInSteps(from: LimiterAt, to: LimiterAt): Generator<void> {
  const times = { fromMs: from.nowMs(), toMs: to.nowMs() }
  const takeChanged = () =>
    from.limiter.tables.flatMap(({ store }) =>
      store.dirtyKeys.takeChanged().map((row) => ({ store, row })),
    )
  const scan = new SlowKeyScan(from.limiter, () => true, 0)
  const next = () => scan.next(STEP_ROWS, from.nowMs())
  takeChanged()
  for (let step = next(); step; step = next()) {
    mergeMoved(step.counts, from.limiter, to, times)
    yield
    const changed = takeChanged().filter(({ store }) => store !== from.limiter.slots)
    mergeMoved(from.limiter.countsOfRows(changed, from.nowMs()), from.limiter, to, times)
  }
  const exported = from.limiter.exportKeys(() => NEXT_RUN, from.nowMs()).get(NEXT_RUN)
  const nowMs = to.nowMs()
  const levels = exported?.levels.flat().map((block) => levelsAt(block, nowMs))
  to.limiter.importLevels(levels ?? [], () => true, nowMs)
}

function mergeMoved(messages: readonly Counts[], from: Limiter, to: LimiterAt, times: Times): void {
  const packer = new KeyCountsPacker(PART_BOUNDS, (counts) => {
    to.limiter.mergeBackup(counts, to.nowMs())
  })
  const tables = new Map(from.tables.map(({ store }) => [store.tableName, store.limits]))
  for (const key of keysIn(messages)) {
    const limits = tables.get(key.head.rule) ?? []
    const heads = key.rows.map((row) =>
      movedHead(key.head, row, limits, times, from.actors.isOwn(row.actor)),
    )
    if (heads.every((head) => head === key.head)) packer.add(key)
    else
      for (const [at, row] of key.rows.entries())
        packer.add({ ...key, head: heads[at] as BlockHead, rows: [row] })
  }
  packer.flush()
}

/**
 * The head under which the counts of a row count at `toMs`. `head` itself if they need not move.
 *
 * Counts keep their slices if they count there, because peers and the snapshot may have them, too. All others
 * move by the difference of the times: no node with the right time has taken them.
 */
function movedHead(
  head: BlockHead,
  { actor, numbers }: CountsRow,
  limits: readonly Limit[],
  { fromMs, toMs }: Times,
  isOwn: boolean,
): BlockHead {
  let cursor = 0
  const base = head.base.map((first, index) => {
    const [offset = 0, length = 0] = [numbers[cursor], numbers[cursor + 1]]
    cursor += 2 + length
    const limit = limits.find(({ sliceMs }) => sliceMs === head.sliceMs[index])
    if (limit === undefined || length === 0) return first
    const [then, now] = [sliceAt(limit, fromMs), sliceAt(limit, toMs)]
    // An own row may grow, and would count twice if it moved only then. A quota reads only one slice.
    const last = isOwn && limit.calendar === undefined ? then : first + offset + length - 1
    const hasExpired = last < oldestLive(limit, now) && now - then >= limit.slices
    // Only a run that has begun in the present window is sure to have admitted nothing in the former one.
    const isOfThisWindow =
      isOwn &&
      then < now &&
      limit.algorithm === alignedWindow &&
      sliceAt(limit, startOfIncarnation(actor.incarnation) + toMs - fromMs) === now
    const moves = hasExpired || isOfThisWindow || last > latestSlice(limit, toMs)
    return moves ? first + now - then : first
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
