import { execFileSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import type { Limiter } from '../../../src/core/limiter/limiter.ts'
import { SnapshotFile } from '../../../src/runtime/snapshots/snapshot-file.ts'
import { SnapshotStore } from '../../../src/runtime/snapshots/snapshot-store.ts'
import { createMetrics, type Metrics } from '../../../src/telemetry/metrics/metrics.ts'
import { check, limiterOf, liveCounts, NOW_MS, stateOf } from '../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../support/core/policies.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { waitedMs } from '../../support/patient-clock.ts'
import { within } from '../../support/processes/real-node.ts'

// A limiter, a real file, and everything that can be wrong with the latter.

const SLOW = ruleOf(policyOf(60, 3_600_000, 60))
const FINGERPRINT = new Uint8Array(32).fill(7)

let folder: string
let path: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'weir-snapshots-'))
  path = join(folder, 'snapshot')
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

/** One life of a node, as far as snapshots are concerned. */
interface Life {
  readonly limiter: Limiter
  readonly snapshots: SnapshotStore
  readonly metrics: Metrics
  readonly log: { readonly event: string; readonly msg?: string; readonly reason?: string }[]
}

function begin({
  incarnation = 1,
  nowMs = NOW_MS,
  fingerprint = FINGERPRINT,
  everyMs: intervalMs = 3_600_000,
  keysMax = 256,
  rule = SLOW,
  file = new SnapshotFile(path),
} = {}): Life {
  const limiter = limiterOf([rule], 'n1', { incarnation, keysMax, numbersMax: 5_000 })
  const metrics = createMetrics({ book: { version: '1', definitions: [], coreRules: [] } })
  const log: Life['log'] = []
  const lines = { write: (line: string) => log.push(JSON.parse(line)) }
  const snapshots = new SnapshotStore(
    { limiter, clock: { nowMs: () => nowMs }, metrics, log: pino({ base: null }, lines) },
    { file, fingerprint, intervalMs },
  )
  return { limiter, snapshots, metrics, log }
}

async function metricOf({ metrics }: Life, series: string): Promise<number> {
  const lines = (await metrics.exposition()).split('\n')
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length))
}

async function until(holds: () => Promise<boolean> | boolean): Promise<void> {
  await within(PATIENCE_MS, async () => holds(), 5)
}

/** A node that has admitted something, and has ended in order. */
async function lastLife(): Promise<Life> {
  const life = begin()
  for (const key of ['a', 'b']) check(life.limiter, 5, NOW_MS, key)
  await life.snapshots.close()
  return life
}

describe('the next life of a node', () => {
  test('knows what the last one admitted, and its own counts begin anew', async () => {
    const last = await lastLife()
    expect(await metricOf(last, 'rate_limiter_snapshots_total{result="written"}')).toBe(1)
    const next = begin({ incarnation: 2 })
    await next.snapshots.load()
    expect(liveCounts(next.limiter, ['a', 'b'], NOW_MS)).toEqual(
      liveCounts(last.limiter, ['a', 'b'], NOW_MS),
    )
    check(next.limiter, 1, NOW_MS, 'a')
    expect(liveCounts(next.limiter, ['a'], NOW_MS)).toHaveLength(2)
    expect(next.log).toEqual([expect.objectContaining({ event: 'snapshot_loaded', counts: 2 })])
    const series = 'rate_limiter_snapshot_timestamp_seconds'
    expect(await metricOf(next, series)).toBe(NOW_MS / 1_000)
  })

  test('knows it of more keys than are written or read at once', async () => {
    const last = begin({ keysMax: 65_536 })
    for (let key = 0; key < 40_000; key++) check(last.limiter, 5, NOW_MS, `k${key}`)
    last.snapshots.start()
    // `close` may return without the file only after its 5 s. This timer always fires before that.
    const deadline = AbortSignal.timeout(5_000)
    await last.snapshots.close()
    expect(existsSync(path) || deadline.aborted).toBe(true)
    const written = 'rate_limiter_snapshots_total{result="written"}'
    await until(async () => (await metricOf(last, written)) === 1)
    expect(readFileSync(path).length).toBeGreaterThan(512 * 1024)
    const next = begin({ incarnation: 2, keysMax: 65_536 })
    await next.snapshots.load()
    expect(next.log).toEqual([expect.objectContaining({ event: 'snapshot_loaded' })])
    expect(stateOf(next.limiter).store.table.keyCount).toBe(40_000)
  })

  test('begins with nothing if there never was one', async () => {
    const first = begin()
    await first.snapshots.load()
    expect(stateOf(first.limiter).store.table.keyCount).toBe(0)
    expect(first.log).toEqual([])
  })

  test('finds the old one, whole, if the last one ended while it wrote', async () => {
    await lastLife()
    const file = readFileSync(path)
    writeFileSync(`${path}.tmp`, file.subarray(0, 50))
    const next = begin({ incarnation: 2 })
    await next.snapshots.load()
    expect(liveCounts(next.limiter, ['a', 'b'], NOW_MS)).toHaveLength(2)
    check(next.limiter, 1, NOW_MS, 'a')
    await next.snapshots.close()
    expect(readdirSync(folder)).toEqual(['snapshot', 'snapshot.former'])
  })

  test('is written every few seconds, too, for those that do not end in order', async () => {
    const life = begin({ everyMs: 20 })
    check(life.limiter, 5, NOW_MS, 'a')
    life.snapshots.start()
    const next = begin({ incarnation: 2 })
    await until(async () => {
      await next.snapshots.load()
      return liveCounts(next.limiter, ['a'], NOW_MS).length === 1
    })
    await life.snapshots.close()
  })
})

describe('a snapshot that cannot be used', () => {
  async function refused(reason: string, options: Parameters<typeof begin>[0] = {}): Promise<void> {
    const next = begin({ incarnation: 2, ...options })
    await next.snapshots.load()
    expect(stateOf(next.limiter).store.table.keyCount).toBe(0)
    expect(next.log).toEqual([expect.objectContaining({ event: 'snapshot_refused', reason })])
    expect(next.log[0]?.msg).toContain(path)
    const series = `rate_limiter_snapshots_refused_total{reason="${reason}"}`
    expect(await metricOf(next, series)).toBe(1)
  }

  test.each<[string, (file: Buffer) => Buffer]>([
    ['truncated', (file) => file.subarray(0, file.length - 1)],
    ['truncated', () => Buffer.alloc(0)],
    ['damaged', (file) => file.fill(0, 100, 101)],
    ['damaged', (file) => Buffer.concat([file, file])],
    ['version', (file) => file.fill(9, 11, 12)],
  ])('because it is %s is put aside, and changes nothing', async (reason, change) => {
    await lastLife()
    const changed = change(readFileSync(path))
    writeFileSync(path, changed)
    await refused(reason)
    expect(readdirSync(folder)).toEqual(['snapshot.rejected'])
    expect(readFileSync(`${path}.rejected`)).toEqual(changed)
  })

  test('because of where or when it was written is put aside, too', async () => {
    await lastLife()
    await refused('foreign', { fingerprint: new Uint8Array(32) })
    await lastLife()
    await refused('future', { nowMs: NOW_MS - 60_000 })
    expect(readdirSync(folder)).toEqual(['snapshot.rejected', 'snapshot.rejected-2'])
  })

  test('because its counts fit no table stays until a start has stored them again', async () => {
    await lastLife()
    for (let start = 0; start < 2; start++) {
      const wrong = begin({ incarnation: 2 + start, rule: { ...SLOW, name: 'other' } })
      await wrong.snapshots.load()
      await wrong.snapshots.close()
    }
    const next = begin({ incarnation: 4 })
    await next.snapshots.load()
    expect(liveCounts(next.limiter, ['a', 'b'], NOW_MS)).toHaveLength(2)
    expect(readdirSync(folder)).toEqual(['snapshot', 'snapshot.former', 'snapshot.rejected'])
    await next.snapshots.close()
    expect(readdirSync(folder)).toEqual(['snapshot', 'snapshot.former'])
  })

  test('because it cannot be read at all is put aside, too', async () => {
    mkdirSync(path)
    await refused('unreadable')
    expect(readdirSync(folder)).toEqual(['snapshot.rejected'])
  })

  test('is not replaced if it cannot be renamed either', async () => {
    await lastLife()
    const file = readFileSync(path).fill(9, 11, 12)
    writeFileSync(path, file)
    const snapshotFile = new SnapshotFile(path)
    const rename = vi.spyOn(snapshotFile, 'setAside').mockRejectedValue(new Error('not permitted'))
    const life = begin({ file: snapshotFile })
    await life.snapshots.load()
    expect(life.log[0]?.msg).toContain('nothing is written in its place until it is moved away')
    check(life.limiter, 5, NOW_MS, 'c')
    await life.snapshots.close()
    expect(readFileSync(path)).toEqual(file)
    rename.mockRestore()
    await life.snapshots.close()
    expect(readFileSync(`${path}.rejected`)).toEqual(file)
    expect(readFileSync(path)).not.toEqual(file)
  })

  test('is replaced once the operator has removed it', async () => {
    writeFileSync(path, 'not a snapshot')
    const snapshotFile = new SnapshotFile(path)
    const rename = vi.spyOn(snapshotFile, 'setAside').mockRejectedValue(new Error('not permitted'))
    const life = begin({ file: snapshotFile })
    await life.snapshots.load()
    rename.mockRestore()
    rmSync(path)
    check(life.limiter, 5, NOW_MS, 'c')
    await life.snapshots.close()
    expect(readdirSync(folder)).toEqual(['snapshot'])
  })
})

describe('a disk', () => {
  test('that cannot be written to costs a line in the log, and the old snapshot stays', async () => {
    await lastLife()
    const file = readFileSync(path)
    mkdirSync(`${path}.tmp`)
    const life = begin()
    check(life.limiter, 5, NOW_MS, 'c')
    await life.snapshots.close()
    expect(life.log).toEqual([expect.objectContaining({ event: 'snapshot_failed' })])
    expect(await metricOf(life, 'rate_limiter_snapshots_total{result="failed"}')).toBe(1)
    expect(readFileSync(path)).toEqual(file)
  })

  test('that hangs delays no decision, and is not asked a second time meanwhile', async () => {
    // Whoever opens a pipe to write into it waits for somebody who reads.
    execFileSync('mkfifo', [`${path}.tmp`])
    const life = begin({ everyMs: 10 })
    life.snapshots.start()
    const skipped = () => metricOf(life, 'rate_limiter_snapshots_total{result="skipped"}')
    let decided = 0
    // There is no reader yet, so a decision that waited for the write would never end.
    await until(async () => {
      check(life.limiter, 1, NOW_MS, `k${decided++ % 100}`)
      return (await skipped()) > 5
    })
    const reader = await open(`${path}.tmp`, 'r')
    const drained = (async () => {
      const piece = Buffer.alloc(65_536)
      while ((await reader.read(piece, 0, piece.length, null)).bytesRead > 0);
    })()
    await life.snapshots.close()
    await drained
    await reader.close()
    expect(life.log.map(({ event }) => event)).toContain('snapshot_skipped')
  })

  test('that hangs at the end delays it by no more than it may', async () => {
    execFileSync('mkfifo', [`${path}.tmp`])
    const life = begin()
    expect(await waitedMs(() => life.snapshots.close())).toBeLessThan(15_000)
    expect(life.log).toEqual([expect.objectContaining({ event: 'snapshot_failed' })])
    const reader = await open(`${path}.tmp`, 'r')
    await reader.close()
  })
})
