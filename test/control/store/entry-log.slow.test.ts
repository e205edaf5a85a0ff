import { mkdirSync, readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { mkdtemp, open, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { EntryWrite } from '../../../cluster/entries/entry.ts'
import { EntryVersions } from '../../../cluster/entries/entry-versions.ts'
import { DataFile } from '../../../src/base/data-file.ts'
import { COMPACTION_RETRY_MS, EntryLog } from '../../../src/control/store/entry-log.ts'
import { entryId, entryWrite, ID_SECRET } from '../../support/core/entries.ts'
import { beforeEachSync } from '../../support/syncs.ts'

const HOUR_MS = 3_600_000

let folder: string
let path: string
let events: { readonly event: string; readonly reason?: string }[]

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'weir-limits-'))
  path = join(folder, 'limits.log')
  events = []
})
afterEach(() => rm(folder, { recursive: true, force: true }))

/** The log of one process, and what it has restored. */
async function openLog(ageMsMax = HOUR_MS): Promise<{ log: EntryLog; versions: EntryVersions }> {
  const versions = new EntryVersions()
  const log = new EntryLog({
    file: new DataFile(path),
    idSecret: ID_SECRET,
    writes: () => versions.all(),
    writeCount: () => versions.count,
    log: pino({ base: null }, { write: (line) => events.push(JSON.parse(line)) }),
  })
  await log.open((writes) => {
    for (const write of writes) versions.merge(write)
  }, ageMsMax)
  return { log, versions }
}

async function store(writes: readonly EntryWrite[]): Promise<void> {
  const { log, versions } = await openLog()
  await log.append(writes)
  for (const write of writes) versions.merge(write)
  await log.close()
}

async function restoredIds(): Promise<string[]> {
  const { log, versions } = await openLog()
  await log.close()
  return [...versions.table.writes()].map(({ id }) => id)
}

function writesOf(...numbers: readonly number[]): EntryWrite[] {
  return numbers.map((number) => entryWrite({ id: entryId(number), wallMs: number + 1 }))
}

function idsOf(...numbers: readonly number[]): string[] {
  return numbers.map(entryId).sort()
}

describe('the log of limits', () => {
  it('returns all writes after a restart, whatever they contain', async () => {
    const replaces = entryWrite({ wallMs: 3, logical: 7, node: 'ü' }).stamp
    const first = { ...entryWrite({ wallMs: 9 }), replaces, author: 'jo', reason: 'a\nb' }
    const second = entryWrite({ id: entryId(1), value: null })
    await store([first, second])
    const { versions, log } = await openLog()
    await log.close()
    expect(versions.table.get(first.id)).toEqual(first)
    expect(versions.table.get(second.id)).toEqual(second)
    expect(readFileSync(path, 'latin1').startsWith(`weir limits 1 ${ID_SECRET.name}\n`)).toBe(true)
  })

  it('loses nothing that was stored before a torn end, wherever it is torn', async () => {
    await store(writesOf(1))
    const first = readFileSync(path)
    await store(writesOf(2))
    const both = readFileSync(path)
    for (const length of [first.length + 1, first.length + 8, both.length - 1]) {
      writeFileSync(path, both.subarray(0, length))
      events = []
      expect(await restoredIds()).toEqual(idsOf(1))
      expect(events).toContainEqual(expect.objectContaining({ event: 'limits_cut', changes: 1 }))
      await store(writesOf(3))
      expect(await restoredIds()).toEqual(idsOf(1, 3))
    }
    writeFileSync(path, Buffer.concat([both, Buffer.alloc(4_096)]))
    expect(await restoredIds()).toEqual(idsOf(1, 2))
    for (const length of [0, 5]) {
      writeFileSync(path, both.subarray(0, length))
      events = []
      expect(await restoredIds()).toEqual([])
      expect(events).toMatchObject([{ event: 'limits_cut', changes: 0 }])
      events = []
      expect(await restoredIds()).toEqual([])
      expect(events).toEqual([])
    }
    expect(readdirSync(folder)).toEqual(['limits.log'])
  })

  it('uses everything but the damaged part, and keeps the damaged file', async () => {
    await store(writesOf(1))
    const { length } = readFileSync(path)
    await store(writesOf(2))
    await store(writesOf(3))
    const damaged = readFileSync(path)
    damaged[length + 20] = (damaged[length + 20] as number) ^ 1
    writeFileSync(path, damaged)
    expect(await restoredIds()).toEqual(idsOf(1, 3))
    expect(readFileSync(`${path}.rejected`)).toEqual(damaged)
    expect(events.find(({ event }) => event === 'limits_rejected')?.reason).toBe('damaged')
    expect(await restoredIds()).toEqual(idsOf(1, 3))
  })

  it('loses at most one record if any bit changes, and keeps the damaged file', async () => {
    await store([])
    const ends = [statSync(path).size]
    for (const number of [1, 2, 3]) {
      await store(writesOf(number))
      ends.push(statSync(path).size)
    }
    const intact = readFileSync(path)
    // The length, the checksum, and both ends of the frame. Other digits of the version are later versions.
    const records = ends.slice(1).map((end, index) => {
      const start = ends[index] as number
      return [start, start + 1, start + 2, start + 3, start + 4, start + 8, end - 1]
    })
    for (const [number, offsets] of [[0, 13], ...records].entries()) {
      for (const [place, offset] of offsets.entries()) {
        for (const bit of [1, 128]) {
          const damaged = Buffer.from(intact)
          damaged[offset] = (damaged[offset] as number) ^ bit
          writeFileSync(path, damaged)
          const whole = [1, 2, 3].filter((other) => other !== number || place < 4)
          expect(await restoredIds()).toEqual(idsOf(...whole))
          expect(readFileSync(`${path}.rejected`)).toEqual(damaged)
          await rm(`${path}.rejected`)
        }
      }
    }
  })

  it('finds the records behind a large damaged part', async () => {
    await store(writesOf(1))
    const first = readFileSync(path)
    await store(writesOf(2))
    const second = readFileSync(path).subarray(first.length)
    writeFileSync(path, Buffer.concat([first, Buffer.alloc(1_500_000), second]))
    expect(await restoredIds()).toEqual(idsOf(1, 2))
    expect(readdirSync(folder)).toEqual(['limits.log', 'limits.log.rejected'])
  })

  it('says that the first part is missing, and keeps the rest', async () => {
    await store(writesOf(1, 2))
    const rest = readFileSync(path).subarray(30)
    writeFileSync(path, rest)
    expect(await restoredIds()).toEqual([])
    expect(readFileSync(`${path}.rejected`)).toEqual(rest)
    expect(events.find(({ event }) => event === 'limits_rejected')?.reason).toBe('headless')
  })

  it('keeps a file that cannot be read under another name', async () => {
    mkdirSync(path)
    await store(writesOf(1))
    expect(events.find(({ event }) => event === 'limits_rejected')?.reason).toBe('unreadable')
    expect(readdirSync(folder)).toEqual(['limits.log', 'limits.log.rejected'])
    expect(await restoredIds()).toEqual(idsOf(1))
  })

  it('does not overwrite the file of another version', async () => {
    writeFileSync(path, 'weir limits 2\nfrom the future')
    await store(writesOf(1))
    expect(readFileSync(`${path}.rejected`, 'utf8')).toBe('weir limits 2\nfrom the future')
    expect(events.find(({ event }) => event === 'limits_rejected')?.reason).toBe('version')
    expect(await restoredIds()).toEqual(idsOf(1))
  })
})

describe('over time, the log of limits', () => {
  it('is not used after such a long time that removed limits could return', async () => {
    await store(writesOf(1))
    utimesSync(path, 1, 1)
    const { log, versions } = await openLog(60_000)
    await log.close()
    expect(versions.table.rows).toBe(0)
    expect(readdirSync(folder)).toEqual(['limits.log', 'limits.log.stale'])
    expect(events.map(({ event }) => event)).toContain('limits_expired')
  })

  it('is used again if it only seemed that old, because the clock was wrong', async () => {
    await store(writesOf(1))
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 2 * HOUR_MS)
    await store(writesOf(2))
    vi.restoreAllMocks()
    expect(events.map(({ event }) => event)).toContain('limits_expired')
    expect(await restoredIds()).toEqual(idsOf(1, 2))
    expect(readdirSync(folder)).toEqual(['limits.log'])
  })

  it('takes no limits from a rejected log that is older than the memory of removals', async () => {
    await store(writesOf(1))
    await rename(path, `${path}.rejected`)
    utimesSync(`${path}.rejected`, 1, 1)
    expect(await restoredIds()).toEqual([])
  })

  it('is written again when most of it is outdated, and keeps what arrives meanwhile', async () => {
    const { log, versions } = await openLog()
    const write = async (writes: readonly EntryWrite[]) => {
      await log.append(writes)
      for (const one of writes) versions.merge(one)
    }
    for (let round = 0; round < 12; round++) {
      const writes = Array.from({ length: 10_000 }, (_, index) =>
        entryWrite({ id: entryId(index), wallMs: round + 1 }),
      )
      await write(writes)
    }
    const length = statSync(path).size
    let later = 0
    while (statSync(path).size >= length) {
      later += 1
      await write([entryWrite({ id: entryId(20_000 + later) })])
    }
    await write([entryWrite({ id: entryId(19_999) })])
    await log.close()
    expect(later).toBeGreaterThan(1)
    const restored = await openLog()
    await restored.log.close()
    expect(restored.versions.table.digest).toEqual(versions.table.digest)
    expect(readdirSync(folder)).toEqual(['limits.log'])
  })
})

describe('on a disk that cannot be written, the log of limits', () => {
  it('rejects a write that fails, stores the next one, and then also what other nodes had', async () => {
    const { log, versions } = await openLog()
    const handle = await open(path)
    const fullDisk = vi.spyOn(Object.getPrototypeOf(handle), 'datasync')
    await handle.close()
    fullDisk.mockRejectedValueOnce(new Error('ENOSPC'))
    const received = writesOf(1)
    for (const write of received) versions.merge(write)
    await expect(log.append(received)).rejects.toThrow('ENOSPC')
    fullDisk.mockRestore()
    await log.append(writesOf(2))
    for (const write of writesOf(2)) versions.merge(write)
    await log.close()
    expect(await restoredIds()).toEqual(idsOf(1, 2))
  })

  it('has nothing of a refused write after a restart', async () => {
    const { log } = await openLog()
    const handle = await open(path)
    vi.spyOn(Object.getPrototypeOf(handle), 'datasync').mockRejectedValueOnce(new Error('EIO'))
    await handle.close()
    await expect(log.append(writesOf(1))).rejects.toThrow('EIO')
    await log.close()
    vi.restoreAllMocks()
    expect(await restoredIds()).toEqual([])
  })

  it('also stores what other nodes had if this fails at first', async () => {
    const { log, versions } = await openLog()
    const handle = await open(path)
    const datasync = vi.spyOn(Object.getPrototypeOf(handle), 'datasync')
    await handle.close()
    const fullDisk = new Error('ENOSPC')
    // Of the write, of the next one, and of the new log.
    datasync.mockRejectedValueOnce(fullDisk).mockResolvedValueOnce(undefined)
    datasync.mockRejectedValueOnce(fullDisk)
    for (const write of writesOf(1, 2, 3)) versions.merge(write)
    await expect(log.append(writesOf(1))).rejects.toThrow('ENOSPC')
    await log.append(writesOf(2))
    await expect.poll(() => events.map(({ event }) => event)).toContain('limits_not_compacted')
    datasync.mockRestore()
    vi.spyOn(performance, 'now').mockReturnValue(performance.now() + COMPACTION_RETRY_MS)
    await log.append(writesOf(3))
    await log.close()
    vi.restoreAllMocks()
    expect(await restoredIds()).toEqual(idsOf(1, 2, 3))
  })

  it('confirms writes only while its name is on the disk, and keeps them', async () => {
    await store(writesOf(1))
    const { log, versions } = await openLog()
    let failures = 1
    await beforeEachSync((synced) => {
      if (synced === 'folder' && failures-- > 0) throw new Error('EIO')
    })
    // The last run may have ended before it synced the folder.
    await expect(log.append(writesOf(2))).rejects.toThrow('EIO')
    for (const write of writesOf(3)) versions.merge(write)
    await log.append(writesOf(3))
    // That has started a compaction.
    failures = 2
    await expect.poll(() => events.map(({ event }) => event)).toContain('limits_not_compacted')
    await expect(log.append(writesOf(4))).rejects.toThrow('EIO')
    await log.append(writesOf(5))
    await log.close()
    expect(await restoredIds()).toEqual(idsOf(1, 3, 5))
  })

  it('needs a folder that it can write to', async () => {
    path = join(folder, 'missing', 'limits.log')
    await expect(openLog()).rejects.toThrow('cannot write limits to')
  })
})
