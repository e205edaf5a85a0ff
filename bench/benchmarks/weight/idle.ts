import { setTimeout as delay } from 'node:timers/promises'
import { startCluster } from '../../harness/cluster.ts'
import { idleShareOf } from '../../harness/cpu-time.ts'
import { megabytesOf } from '../../harness/process-memory.ts'
import type { TestBed } from '../../harness/test-bed.ts'
import { median } from '../../results/interleave.ts'
import { createFigure, numberText, type RowResult, type Scale } from '../../results/row.ts'

/** V8 collects the garbage of the start within this many warm-ups. */
const SETTLINGS = 3
const ROUNDS = 3

export async function measureIdle(stand: TestBed, scale: Scale): Promise<RowResult[]> {
  const bare = await stand.worker<null, number>('libp2p', 'load').ask(null)
  const pids = (await startCluster(stand, ['server', 'server', 'server'])).map(({ pid }) => pid)
  await delay(SETTLINGS * scale.warmUpMs)
  const percents: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    percents.push((100 * (await idleShareOf(pids, scale.watchMs))) / pids.length)
  }
  const megabytes = pids.map((pid) => megabytesOf(pid, 'RssAnon'))
  const bareMegabytes = megabytesOf(bare, 'RssAnon')
  const memory = `node ${numberText(median(megabytes))} MB, libp2p ${numberText(bareMegabytes)} MB`
  return [
    createFigure(percents, `${ROUNDS} times ${scale.watchMs / 1_000} s`),
    createFigure(
      megabytes.map((used) => used / bareMegabytes),
      memory,
    ),
  ]
}
