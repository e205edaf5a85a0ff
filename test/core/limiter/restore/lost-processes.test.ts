import { expect, test } from 'vitest'
import type { Counts } from '../../../../crdt/counts.ts'
import {
  type Actor,
  CARRIER,
  debtActorsOf,
  incarnationAt,
  type NodeId,
} from '../../../../crdt/node-id.ts'
import { scopeOf } from '../../../../crdt/summary.ts'
import {
  type CountsRow,
  KeyCountsPacker,
  keysIn,
} from '../../../../src/core/limiter/restore/key-counts.ts'
import { LostProcesses } from '../../../../src/core/limiter/restore/lost-processes.ts'

const HEAD = { rule: 'api', sliceMs: [1_000, 60_000], base: [0, 0] }
const CLUSTER = { firstStartMs: 900, runningSinceMs: [950] }

function startedAt(startMs: number): Actor {
  return { node: `n${startMs}` as NodeId, incarnation: incarnationAt(startMs, 0) }
}

/** The rows of one key after a journey through messages with at most 64 actors. */
function restore(rows: readonly CountsRow[]): readonly CountsRow[] {
  const messages: Counts[] = []
  const packer = new KeyCountsPacker({ numbersMax: 5_000, actorsMax: 64 }, (one) =>
    messages.push(one),
  )
  packer.add({ head: HEAD, hi: 1, lo: 2, rows })
  packer.flush()
  const lost = new LostProcesses({ fromMs: 100, toMs: 1_000 }, CLUSTER)
  return keysIn(messages).flatMap((key) => lost.summarise(key).rows)
}

test('a key whose rows fill several messages gets one sum for each slice', () => {
  const rows = Array.from({ length: 200 }, (_, at) => {
    return { actor: startedAt(100 + at), numbers: at % 2 ? [5, 2, 1, 2, 0, 0] : [2, 1, 3, 7, 1, 1] }
  })
  const [only, ...others] = restore(rows)
  expect([only?.numbers, others]).toEqual([[2, 5, 300, 0, 0, 100, 200, 7, 1, 100], []])
  expect(scopeOf(only?.actor as Actor)).toMatchObject({ fromMs: 100, toMs: 900, isRestored: true })
})

test('credits and debts have their own sums, and what the cluster may know stays as it is', () => {
  const lost = startedAt(100)
  const known = [startedAt(900), CARRIER]
  const actors = [lost, { ...lost, credit: true } as const, ...debtActorsOf(lost), ...known]
  const rows = restore(actors.map((actor) => ({ actor, numbers: [0, 1, 1, 0, 0] })))
  const sums = rows.slice(0, 3).map(({ actor, numbers }) => [scopeOf(actor).kind, numbers[2]])
  expect(sums).toEqual([
    [0, 1],
    [1, 1],
    [2, 3],
  ])
  expect(rows.slice(3).map(({ actor }) => actor)).toEqual(known)
})
