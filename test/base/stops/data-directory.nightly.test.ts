import { appendFileSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { pino } from 'pino'
import { expect, test } from 'vitest'
import { EntryVersions } from '../../../cluster/entries/entry-versions.ts'
import { nodeIdOf } from '../../../cluster/libp2p/security/identity.ts'
import { createFolder, DataFile } from '../../../src/base/data-file.ts'
import { EntryLog } from '../../../src/control/store/entry-log.ts'
import { loadOrCreateIdentity } from '../../../src/runtime/cluster/identity-file.ts'
import { SnapshotFile } from '../../../src/runtime/snapshots/snapshot-file.ts'
import { SnapshotStore } from '../../../src/runtime/snapshots/snapshot-store.ts'
import { createMetrics } from '../../../src/telemetry/metrics/metrics.ts'
import { Timeline } from '../../../src/telemetry/timeline/timeline.ts'
import { TimelineFile } from '../../../src/telemetry/timeline/timeline-file.ts'
import { entryId, entryWrite, ID_SECRET } from '../../support/core/entries.ts'
import { check, limiterOf, liveCounts, NOW_MS } from '../../support/core/limiters.ts'
import { policyOf, ruleOf } from '../../support/core/policies.ts'
import { expectEveryStopToKeepPromises, type Promises } from './every-stop.ts'
import {
  BUSY_HOUR,
  bytesIn,
  LARGE_BYTES,
  SMALL_BYTES,
  startUsage,
  THREE_DAYS,
  usageIn,
} from './usage-stories.ts'

// Each kind of file in the data directory, stopped at each step of each write.

function recordingLog() {
  const events: string[] = []
  return { events, log: pino({}, { write: (line) => events.push(JSON.parse(line).event) }) }
}

/** The second attempt succeeds, because only one call fails. */
const twice = <Result>(attempt: () => Promise<Result>) => attempt().catch(attempt)

test.each([
  ['over three days', THREE_DAYS, LARGE_BYTES],
  ['that fills its room within an hour', BUSY_HOUR, SMALL_BYTES],
] as const)('usage %s', (_, minutes, bytesMax) =>
  expectEveryStopToKeepPromises({
    async write(folder, promises) {
      await usageIn(folder, bytesMax).write(minutes, promises)
    },
    async start(folder) {
      expect(bytesIn(folder)).toBeLessThanOrEqual(bytesMax)
      return startUsage(folder)
    },
  }),
)

test('the timeline', () => {
  async function start(folder: string) {
    const [timeline, { log, events }] = [new Timeline(), recordingLog()]
    const file = new TimelineFile(join(folder, 'timeline.json'), timeline, log)
    await file.load(0)
    expect(events).toEqual([])
    return { timeline, file, events }
  }
  return expectEveryStopToKeepPromises({
    async write(folder, promises) {
      const { timeline, file, events } = await start(folder)
      for (const name of ['n1', 'n2', 'n3']) {
        timeline.add({ type: 'release', name, detail: '1' }, 0)
        promises.begin(name)
        await file.save()
        if (events.splice(0).length === 0) promises.confirm()
      }
    },
    start: async (folder) => (await start(folder)).timeline.events.map(({ name }) => name),
  })
})

test('snapshots', () => {
  const keys = ['a', 'b', 'c']
  const metrics = createMetrics({ book: { version: '1', definitions: [], coreRules: [] } })
  function start(folder: string, incarnation: number) {
    const rule = ruleOf(policyOf(60, 3_600_000, 60))
    const limiter = limiterOf([rule], 'n1', { incarnation, keysMax: 256, numbersMax: 5_000 })
    const { log, events } = recordingLog()
    const store = new SnapshotStore(
      { limiter, clock: { nowMs: () => NOW_MS }, metrics, log },
      { file: new SnapshotFile(join(folder, 'snapshot')), fingerprint: new Uint8Array(32) },
    )
    return { limiter, store, events }
  }
  return expectEveryStopToKeepPromises({
    async write(folder, promises) {
      const { limiter, store, events } = start(folder, 1)
      for (const key of keys) {
        check(limiter, 5, NOW_MS, key)
        promises.begin(...liveCounts(limiter, [key], NOW_MS))
        await store.close()
        if (events.splice(0).length === 0) promises.confirm()
      }
    },
    async start(folder) {
      const { limiter, store, events } = start(folder, 2)
      await store.load()
      expect(events).not.toContain('snapshot_refused')
      return keys.flatMap((key) => liveCounts(limiter, [key], NOW_MS))
    },
  })
})

test('the identity, in a new data directory', () => {
  const ids = new Set<string>()
  async function start(folder: string): Promise<string> {
    await createFolder(join(folder, 'var', 'weir'))
    return nodeIdOf(await loadOrCreateIdentity(join(folder, 'var', 'weir', 'identity.key')))
  }
  return expectEveryStopToKeepPromises({
    async write(folder, promises) {
      promises.begin('the same id')
      ids.add(await twice(() => start(folder)))
      promises.confirm()
    },
    async start(folder) {
      const id = await start(folder)
      expect(readdirSync(join(folder, 'var', 'weir'))).toEqual(['identity.key'])
      return ids.has(id) ? ['the same id'] : []
    },
  })
})

async function openLimits(folder: string, secretName = ID_SECRET.name) {
  const [versions, { log, events }] = [new EntryVersions(), recordingLog()]
  const entryLog = new EntryLog({
    file: new DataFile(join(folder, 'limits.log')),
    idSecret: { name: secretName, convert: (former) => ({ writes: [...former.all()], lost: 0 }) },
    writes: () => versions.all(),
    writeCount: () => versions.count,
    log,
  })
  await entryLog.open((writes) => {
    for (const write of writes) versions.merge(write)
  }, Number.POSITIVE_INFINITY)
  /** Like the store of entries, it applies a write when that is on the disk. */
  async function set(number: number, promises?: Promises): Promise<void> {
    const write = entryWrite({ id: entryId(number), value: `limit ${number}` })
    promises?.begin(`limit ${number}`)
    await entryLog.append([write]).catch((error: unknown) => {
      promises?.refuse(`limit ${number}`)
      throw error
    })
    versions.merge(write)
    promises?.confirm()
  }
  return { entryLog, versions, events, set }
}

async function startLimits(folder: string): Promise<string[]> {
  const { entryLog, versions } = await openLimits(folder)
  await entryLog.close()
  return [...versions.table.writes()].map(({ value }) => `${value}`)
}

test('the limits, with a refused write and a compaction', () =>
  expectEveryStopToKeepPromises({
    async write(folder, promises, disk) {
      const { entryLog, events, set } = await twice(() => openLimits(folder))
      const inode = () => statSync(join(folder, 'limits.log')).ino
      const first = inode()
      await set(1, promises).catch(() => undefined)
      // After a write whose sync has failed, the next one starts a compaction.
      disk.failingSteps.add(disk.steps + 2)
      await set(2, promises).catch(() => undefined)
      await twice(() => set(3, promises))
      await twice(() => set(4, promises))
      await expect
        .poll(() => inode() !== first || events.includes('limits_not_compacted'), { interval: 2 })
        .toBe(true)
      await twice(() => set(5, promises))
      await entryLog.close()
    },
    start: startLimits,
  }))

test.each([
  ['that have a damaged end', ID_SECRET.name, 'x'.repeat(20)],
  ['that have a torn end', ID_SECRET.name, 'x'],
  ['of a former secret', 'former-1', ''],
])('the limits %s', (_, secretName, end) =>
  expectEveryStopToKeepPromises({
    async prepare(folder) {
      const { entryLog, set } = await openLimits(folder, secretName)
      await set(1)
      await entryLog.close()
      appendFileSync(join(folder, 'limits.log'), end)
      return ['limit 1']
    },
    async write(folder, promises) {
      const { entryLog, set } = await twice(() => openLimits(folder))
      await twice(() => set(2, promises))
      await entryLog.close()
    },
    start: startLimits,
  }),
)
