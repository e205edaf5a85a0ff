import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pino } from 'pino'
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { DataFile } from '../../../../src/base/data-file.ts'
import type { TopOrder } from '../../../../src/insight/keys/top/top-keys.ts'
import { ClusterUsage } from '../../../../src/insight/keys/usage/cluster-usage.ts'
import { UsageHistory } from '../../../../src/insight/keys/usage/usage-history.ts'
import { QueryNetwork } from '../../../support/in-process/query-network.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS
const NOW_MS = Date.parse('2026-12-23T12:00:00Z')
let logged: unknown[] = []
const log = pino({}, { write: (line) => logged.push(JSON.parse(line)) })

let folder = ''
beforeEach(async () => {
  logged = []
  folder = join(await mkdtemp(join(tmpdir(), 'weir-usage-')), 'usage')
})

function start(bytesMax = 1_000_000, place = folder) {
  const nameOf = (_rule: string, key: string) => `#${key}`
  const history = new UsageHistory({ folder: place, bytesMax, nameOf, log })
  return {
    history,
    add(atMs: number, used: Readonly<Record<string, number>>, order: TopOrder = 'used') {
      const keys = Object.entries(used).map(([key, count]) => ({ key, count, variance: 0 }))
      const total = keys.reduce((sum, { count }) => sum + count, 0)
      const counts = { total, unlisted: 0, keys }
      history.add(order, 'per-user', { startMs: atMs, counts })
      return history.save(atMs)
    },
  }
}

function cluster(
  nodes: readonly (UsageHistory | undefined)[],
  nowMs = NOW_MS,
  gone: readonly string[] = [],
) {
  const network = new QueryNetwork()
  const hashOf = (_rule: string, key: string) => `#${key}`
  const views = nodes.map((history, index) => {
    return new ClusterUsage({
      history,
      queries: network.join(`n${index + 1}`),
      goneWithin: () => gone,
      hashOf,
      nowMs: () => nowMs,
    })
  })
  return views[0] as ClusterUsage
}

test('the usage of a key is added up over all nodes, and survives a restart', async () => {
  const [first, other] = [start(), start(1_000_000, `${folder}-2`)]
  await first.add(NOW_MS - 2 * DAY_MS, { globex: 5 })
  await first.add(NOW_MS - 2 * MINUTE_MS, { acme: 30, globex: 5 })
  await first.add(NOW_MS - MINUTE_MS, { acme: 20 })
  await first.add(NOW_MS - MINUTE_MS, { acme: 3 }, 'refused')
  await other.add(NOW_MS - MINUTE_MS, { acme: 1 })
  const usage = cluster([start().history, other.history, undefined])
  expect(await usage.find('per-user', 'acme', HOUR_MS)).toEqual({
    rows: [
      { time: '2026-12-23T11:58:00.000Z', used: 30, refused: 0 },
      { time: '2026-12-23T11:59:00.000Z', used: 21, refused: 3 },
    ],
    used: 51,
    refused: 3,
    usedMore: 0,
    refusedMore: 0,
    missing: ['n3'],
  })
  expect(await usage.find('per-user', 'acme', MINUTE_MS)).toMatchObject({ used: 21 })
  expect(await usage.find('other', 'acme', HOUR_MS)).toMatchObject({
    rows: [],
    used: 0,
    isUnrecorded: true,
  })
})

test('a key that was not among the first of a minute may have used as much as the last of them', async () => {
  const { history, add } = start()
  const counts = Array.from({ length: 30 }, (_, index) => [`k${index}`, 100 - index] as const)
  await add(NOW_MS, Object.fromEntries(counts))
  await add(NOW_MS, Object.fromEntries(counts.slice(5)), 'refused')
  const found = await cluster([history]).find('per-user', 'rare', HOUR_MS)
  expect(found).toMatchObject({
    used: 0,
    isUnrecorded: true,
    usedMore: 80,
    refused: 0,
    refusedMore: 75,
  })
})

test('nodes that are gone are named, because their usage is gone with them', async () => {
  const usage = cluster([start().history], NOW_MS, ['n7'])
  expect(await usage.find('per-user', 'acme', HOUR_MS)).toMatchObject({ missing: ['n7'] })
})

test('an hour that has begun before the wanted time counts, if only hours are known', async () => {
  const { history, add } = start()
  await add(NOW_MS - 2 * DAY_MS + 10 * MINUTE_MS, { acme: 7 })
  await add(NOW_MS, { acme: 1 })
  const usage = cluster([history], NOW_MS + 30 * MINUTE_MS)
  expect(await usage.find('per-user', 'acme', 2 * DAY_MS)).toMatchObject({ used: 8 })
})

test.each([
  { bytesMax: 1_000_000, name: '2026-12-22.minutes' },
  { bytesMax: 1_500, name: '2026-12-22.hours' },
])('the minutes of yesterday stay as long as there is room: $bytesMax bytes', async (expected) => {
  const { add } = start(expected.bytesMax)
  const midnightMs = Date.parse('2026-12-23T00:00:00Z')
  await add(midnightMs - 5 * DAY_MS, { ['k'.repeat(200)]: 1 })
  for (let minute = -10; minute < 10; minute++) await add(midnightMs + minute * MINUTE_MS, { a: 1 })
  const names = ['2026-12-18.hours', expected.name, '2026-12-23.minutes']
  expect((await readdir(folder)).sort()).toEqual(names)
})

test('says when the stored usage begins', async () => {
  const { history, add } = start()
  await add(NOW_MS, { acme: 1 })
  const usage = cluster([history])
  const storedSince = '2026-12-23T00:00:00.000Z'
  expect(await usage.find('per-user', 'acme', 7 * DAY_MS)).toMatchObject({ storedSince })
  expect(await usage.find('per-user', 'acme', HOUR_MS)).not.toHaveProperty('storedSince')
})

test('former days are kept by hour, for 30 days', async () => {
  const { history, add } = start()
  for (let minute = 0; minute < 120; minute++) {
    await add(NOW_MS - 2 * DAY_MS + minute * MINUTE_MS, { acme: 1 })
  }
  await add(NOW_MS - 40 * DAY_MS, { acme: 1 })
  await add(NOW_MS, { acme: 1 })
  expect((await readdir(folder)).sort()).toEqual(['2026-12-21.hours', '2026-12-23.minutes'])
  const { rows, used } = await cluster([history]).find('per-user', 'acme', 30 * DAY_MS)
  expect(rows.map((row) => row.used)).toEqual([60, 60, 1])
  expect(used).toBe(121)
})

test.each([
  ['version', '{"format":3,"unit":"minute"}\n[1797854400000,1,"per-user",5,0,"#acme",5]\n'],
  ['version', '["another","shape"]\n'],
  ['damaged', 'no usage\n'],
])('a file is set aside for its %s, however old it is: %j', async (reason, text) => {
  const names = ['2026-10-01.hours', '2026-12-20.minutes', '2026-12-23.minutes']
  await mkdir(folder)
  for (const name of names) await writeFile(join(folder, name), text)
  const { history, add } = start()
  await add(NOW_MS, { acme: 3 })
  for (const name of names) {
    expect(await readFile(join(folder, `${name}.rejected`), 'utf8')).toBe(text)
  }
  expect(logged).toMatchObject(names.map(() => ({ event: 'usage_refused', reason })))
  const found = await cluster([history]).find('per-user', 'acme', 30 * DAY_MS)
  expect(found).toMatchObject({ used: 3, missing: [] })
})

test('a file that cannot be read is set aside at the start', async () => {
  await mkdir(join(folder, '2026-12-23.minutes'), { recursive: true })
  const { history } = start()
  history.tick(NOW_MS)
  await history.save(NOW_MS)
  expect(await readdir(folder)).toEqual(['2026-12-23.minutes.rejected'])
  expect(logged).toMatchObject([{ event: 'usage_refused', reason: 'unreadable' }])
})

test('a file that can neither be used nor renamed is not changed', async () => {
  await mkdir(folder)
  await writeFile(join(folder, '2026-12-23.minutes'), '{"format":3}')
  const rename = vi.spyOn(DataFile.prototype, 'setAside').mockRejectedValue(new Error('EPERM'))
  onTestFinished(() => rename.mockRestore())
  const { history, add } = start()
  await add(NOW_MS, { acme: 3 })
  expect(await readFile(join(folder, '2026-12-23.minutes'), 'utf8')).toBe('{"format":3}')
  expect(logged).toMatchObject([{ event: 'usage_refused' }, { event: 'usage_not_stored' }])
  rename.mockRestore()
  await history.save(NOW_MS)
  expect(await cluster([history]).find('per-user', 'acme', HOUR_MS)).toMatchObject({ used: 3 })
})

test('lines of a newer release within a file outlast its compaction', async () => {
  const { history, add } = start()
  await add(NOW_MS - 2 * DAY_MS, { acme: 3 })
  await writeFile(join(folder, '2026-12-21.minutes'), '{"format":3}\n[1]\n', { flag: 'a' })
  await add(NOW_MS, { acme: 1 })
  expect(await readFile(join(folder, '2026-12-21.hours.rejected'), 'utf8')).toContain('"format":3')
  expect(await cluster([history]).find('per-user', 'acme', 3 * DAY_MS)).toMatchObject({ used: 4 })
})

test('a lower limit applies at the start, and what it leaves out is not taken for unused', async () => {
  const used = Object.fromEntries(Array.from({ length: 20 }, (_, at) => [`key-${at}`, 100 - at]))
  const { add } = start()
  for (let minute = 0; minute < 10; minute++) await add(NOW_MS + minute * MINUTE_MS, used)
  const small = start(500)
  small.history.tick(NOW_MS)
  await small.history.save(NOW_MS)
  expect((await readFile(join(folder, '2026-12-23.hours'))).length).toBeLessThanOrEqual(500)
  for (let minute = 10; minute < 20; minute++) await small.add(NOW_MS + minute * MINUTE_MS, used)
  const usage = cluster([small.history])
  expect(await usage.find('per-user', 'key-0', HOUR_MS)).toMatchObject({ used: 20 * 100 })
  const last = await usage.find('per-user', 'key-19', HOUR_MS)
  expect(last.used + last.usedMore).toBeGreaterThanOrEqual(20 * 81)
})

test('the oldest days make room for the present one', async () => {
  const { add } = start(2_000)
  for (let day = 20; day >= 0; day--) await add(NOW_MS - day * DAY_MS, { ['k'.repeat(400)]: 1 })
  const names = (await readdir(folder)).sort()
  expect(names.length).toBeLessThan(6)
  expect(names.at(-1)).toBe('2026-12-23.minutes')
})

test('a file that cannot be read is missing, and windows that were written twice count once', async () => {
  const { history, add } = start()
  await add(NOW_MS, { acme: 3 })
  await add(NOW_MS, { acme: 3 })
  const find = () => cluster([history]).find('per-user', 'acme', HOUR_MS)
  expect(await find()).toMatchObject({ used: 3, missing: [] })
  await mkdir(join(folder, '2026-12-24.minutes'))
  expect(await find()).toMatchObject({ used: 0, isUnrecorded: true, missing: ['n1'] })
})

test('an incomplete line is ignored, and what could not be written is written later', async () => {
  await writeFile(folder, 'a file in place of the folder')
  const { history, add } = start()
  await add(NOW_MS, { acme: 7 })
  const other = start(1_000_000, `${folder}-2`)
  await other.add(NOW_MS, { acme: 2 })
  await writeFile(join(`${folder}-2`, '2026-12-23.minutes'), '[1,2,"per-us', { flag: 'a' })
  const find = (from: UsageHistory) => cluster([from]).find('per-user', 'acme', HOUR_MS)
  expect(await find(other.history)).toMatchObject({ used: 2 })
  await rm(folder)
  await history.save(NOW_MS)
  expect(await find(history)).toMatchObject({ used: 7 })
})

test('what is written behind an incomplete line is not lost', async () => {
  const { history, add } = start()
  await mkdir(folder)
  await writeFile(join(folder, '2026-12-23.minutes'), '[1797,1,"per-u')
  await add(NOW_MS, { acme: 3 })
  expect(await cluster([history]).find('per-user', 'acme', HOUR_MS)).toMatchObject({ used: 3 })
})
