import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runDoctorChecks } from '../../../src/insight/health/doctor-checks.ts'
import {
  startTestNode,
  type TestNode,
  type TestNodeSettings,
} from '../../support/in-process/test-node.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

// A mistake at one start destroys nothing on disk.

const DAY_MS = 86_400_000
const NOW_MS = Date.UTC(2027, 0, 10, 12)
const QUOTA = { name: 'api', limits: [{ rate: '1000/month' }] }
const OTHER_RULES = { rules: [{ name: 'other', limits: [{ rate: '5/h' }] }] }

/** The files of one node. `run` starts it, lets `work` use it, and stops it. */
function dataDirectory(usual: Partial<TestNodeSettings> = {}) {
  const { folder, write } = folderOfTest()
  const files = { snapshotFile: join(folder, 'snapshot'), limitsFile: join(folder, 'limits.log') }
  async function run<Result>(
    work: (node: TestNode) => Promise<Result>,
    options: Partial<TestNodeSettings> = {},
  ): Promise<Result> {
    const defaults = { ...files, rules: [QUOTA], ...at(NOW_MS) }
    const node = await startTestNode({ ...defaults, ...usual, ...options })
    return work(node).finally(() => node.close())
  }
  function withKey(digit: string): Partial<TestNodeSettings> {
    const key = `/key/swarm/psk/1.0.0/\n/base16/\n${digit.repeat(64)}\n`
    return { cluster: { secretFile: write(`${digit}.key`, key), listen: [] } }
  }
  const kept = () => readdirSync(folder).filter((name) => name.includes('.rejected'))
  return { ...files, run, withKey, kept }
}

function at(nowMs: number) {
  return { clock: { nowMs: () => nowMs } }
}

function use(cost: number, keys = ['ann']) {
  return async (node: TestNode) => {
    for (const key of keys) await node.check({ rule: 'api', key, cost })
  }
}

/** The different numbers of tokens that the keys have left. */
function remaining(keys = ['ann']) {
  return async (node: TestNode) => {
    const answers = await Promise.all(keys.map((key) => node.check({ rule: 'api', key, cost: 0 })))
    return [...new Set(answers.map((answer) => ('remaining' in answer ? answer.remaining : -1)))]
  }
}

function block(keys: readonly string[]) {
  return async ({ admin }: TestNode) => {
    for (const key of keys) {
      const payload = { rule: 'api', key, limits: [{ rate: '0/s' }] }
      const answer = await admin.inject({ method: 'POST', url: '/api/v1/rate-limits', payload })
      expect(answer.statusCode, answer.body).toBeLessThan(300)
    }
  }
}

function blocked(keys: readonly string[]) {
  return async (node: TestNode) => {
    const answers = await Promise.all(keys.map((key) => node.check({ rule: 'api', key })))
    return answers.filter((answer) => answer.type === 'answer' && !answer.allowed).length
  }
}

/** What the doctor and the metric of the alert say about the files. */
async function reports({ admin }: TestNode) {
  const checks = runDoctorChecks((await admin.inject('/api/v1/status')).json())
  const metric = /^rate_limiter_damaged_files (\d+)$/m.exec((await admin.inject('/metrics')).body)
  return [checks.find(({ check }) => check === 'files')?.result, Number(metric?.[1])]
}

function flipBit(path: string, offset: number, bit = 0): Buffer {
  const bytes = readFileSync(path)
  bytes[offset] = (bytes[offset] as number) ^ (1 << bit)
  writeFileSync(path, bytes)
  return bytes
}

function keysOf(count: number, prefix = 'customer'): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`)
}

test.each(['text', 'hash'] as const)(
  'counts, and limits stored as %s, return after starts with a wrong cluster key',
  async (limitKeys) => {
    const { run, withKey } = dataDirectory({ limitKeys })
    await run((node) => use(900)(node).then(() => block(['bob'])(node)), withKey('a'))
    for (const digit of 'bbc') await run(use(1, ['eve']), withKey(digit))
    for (let start = 0; start < 2; start++) {
      expect(await run(remaining(), withKey('a'))).toEqual([100])
      expect(await run(blocked(['bob']), withKey('a'))).toBe(1)
    }
    expect(await run(reports, withKey('a'))).toEqual(['pass', 0])
  },
)

test.each([1, 12])('all quotas return after %i starts with a smaller keysMax', async (starts) => {
  const { run, kept } = dataDirectory()
  const keys = keysOf(500)
  await run(use(900, keys))
  for (let start = 0; start < starts; start++)
    await run(use(950, keysOf(5, `new-${start}`)), { keysMax: 200 })
  expect(await run(remaining(keys))).toEqual([100])
  expect(kept()).toEqual([])
  expect(await run(remaining(keys))).toEqual([100])
})

test('a table that overflows in every run keeps two snapshots at most', async () => {
  const { run, kept } = dataDirectory({ keysMax: 100 })
  for (let start = 0; start < 6; start++) await run(use(1, keysOf(150, `flood-${start}`)))
  expect(kept()).toHaveLength(2)
})

test('quotas return that a smaller table has loaded, and then evicted', async () => {
  const { run } = dataDirectory()
  const keys = keysOf(150)
  await run(use(100, keys))
  await run(use(900, keysOf(150, 'new')), { keysMax: 200 })
  expect(await run(remaining(keys))).toEqual([900])
})

test.each([
  ['a clock that is a year ahead', at(NOW_MS + 365 * DAY_MS)],
  ['a clock that is a year behind', at(NOW_MS - 365 * DAY_MS)],
  ['other rules, after two days', { ...OTHER_RULES, ...at(NOW_MS + 2 * DAY_MS) }],
])('counts return after a start with %s', async (_, mistake) => {
  const { run } = dataDirectory()
  await run(use(900))
  await run(remaining(), mistake)
  expect(await run(remaining(), at(NOW_MS + 3 * DAY_MS))).toEqual([100])
})

test('the former snapshot replaces a damaged one, which is reported until it is deleted', async () => {
  const { run, snapshotFile } = dataDirectory()
  await run(use(900))
  await run(use(5))
  const damaged = flipBit(snapshotFile, 100)
  expect(await run(remaining())).toEqual([100])
  expect(readFileSync(`${snapshotFile}.rejected`)).toEqual(damaged)
  await run(async (node) => {
    expect(await reports(node)).toEqual(['fail', 1])
    rmSync(`${snapshotFile}.rejected`)
    expect(await reports(node)).toEqual(['pass', 0])
  })
})

test('all blocks apply if a bit changes in the length of the first record of limits.log', async () => {
  const { run, limitsFile } = dataDirectory()
  const keys = keysOf(50)
  await run(block(keys))
  const damaged = flipBit(limitsFile, readFileSync(limitsFile).indexOf('\n') + 2, 7)
  expect(await run(blocked(keys))).toBe(50)
  expect(readFileSync(`${limitsFile}.rejected`)).toEqual(damaged)
  expect(await run(reports)).toEqual(['fail', 1])
})

test('blocks of hashed keys apply if a bit changes in the name of their secret', async () => {
  const { run, limitsFile, withKey } = dataDirectory({ limitKeys: 'hash' })
  await run(block(['bob']), withKey('a'))
  flipBit(limitsFile, readFileSync(limitsFile).indexOf('\n') - 1)
  expect(await run(blocked(['bob']), withKey('a'))).toBe(1)
})

test('a bucket of 100 in 30 days under fair has 10 left after 90, a restart or a restore', async () => {
  const rules = [{ name: 'api', limits: [{ rate: '100/30d' }], on_partition: 'fair' as const }]
  const passing = async (node: TestNode) => 30 - (await blocked(Array(30).fill('ann'))(node))
  // At each of these times, another part of a slice has passed.
  for (const nowMs of [0, 1, 2, 3].map((days) => NOW_MS + days * DAY_MS)) {
    const { run } = dataDirectory({ rules, ...at(nowMs) })
    const payload = await run(async (node) => {
      await use(90)(node)
      return (await node.admin.inject('/api/v1/backup')).rawPayload
    })
    expect(await run(passing, at(nowMs + 60_000))).toBe(10)
    const restored = await dataDirectory({ rules, ...at(nowMs + 60_000) }).run(async (node) => {
      const headers = { 'content-type': 'application/octet-stream' }
      await node.admin.inject({ method: 'POST', url: '/api/v1/restore', headers, payload })
      return passing(node)
    })
    expect(restored).toBe(10)
  }
})
