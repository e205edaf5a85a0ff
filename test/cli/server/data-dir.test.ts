import { linkSync, mkdirSync, readdirSync, utimesSync } from 'node:fs'
import { uptime } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { defaultDataDir } from '../../../src/cli/server/default-data-dir.ts'
import { type DataLock, lockDataDir } from '../../../src/compose/life-cycle/data-lock.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

describe('the default data directory', () => {
  const HOME = '/home-folder'

  test.for([
    ['linux', {}, '/home-folder/.local/state'],
    ['darwin', {}, '/home-folder/Library/Application Support'],
    ['darwin', { XDG_STATE_HOME: '/state' }, '/state'],
    ['linux', { XDG_STATE_HOME: 'relative' }, '/home-folder/.local/state'],
    ['linux', { STATE_DIRECTORY: '/var/lib/a:/var/lib/b' }, '/var/lib/a'],
  ] as const)('on %s with %j is below %s', ([platform, variables, parent]) => {
    const folder = defaultDataDir({ listen: ['127.0.0.1:8080'] }, { HOME, ...variables }, platform)
    expect(folder).toBe(`${parent}/weir/8080`)
  })

  const folderOf = (listen: string, name?: string) =>
    defaultDataDir({ listen: listen.split(','), name }, { HOME })

  test('differs for all nodes that can run on one machine', () => {
    const addresses = [':8080', ':8081', '127.0.0.2:8080', '[::1]:8080', 'unix:/a/b', 'unix:/a_b']
    // Nodes in network namespaces can have the same address.
    const folders = [...addresses.map((listen) => folderOf(listen)), folderOf(':8080', 'b')]
    expect(new Set(folders).size).toBe(folders.length)
  })

  test('stays when the node gets further addresses', () => {
    const addresses = ['localhost:8080', '0.0.0.0:8080', ':8080', 'unix:/a,127.0.0.1:8080,:81']
    expect(new Set(addresses.map((listen) => folderOf(listen))).size).toBe(1)
  })

  test('is absent at port 0', () => {
    expect(folderOf('127.0.0.1:0', 'a')).toBeNull()
  })
})

describe('the lock of a data directory', () => {
  async function lock(folder: string): Promise<DataLock> {
    const held = await lockDataDir(folder)
    onTestFinished(held.release)
    return held
  }

  /** Leaves the socket without a listener, as a killed process does. Returns its path. */
  async function crash(folder: string, held: DataLock): Promise<string> {
    const [name = ''] = readdirSync(folder)
    const stale = join(folder, 'lock-00000000')
    linkSync(join(folder, name), stale)
    await held.release()
    return stale
  }

  async function crashAfter(folder: string, ageMs: number): Promise<void> {
    const time = new Date(Date.now() - ageMs)
    utimesSync(await crash(folder, await lock(folder)), time, time)
  }

  test('goes to one of several nodes that start at once, also after a crash', async () => {
    const { folder } = folderOfTest()
    await crashAfter(folder, 0)
    const results = await Promise.allSettled([lock(folder), lock(folder), lock(folder)])
    expect(results.map(({ status }) => status).sort()).toEqual([
      'fulfilled',
      'rejected',
      'rejected',
    ])
    expect(readdirSync(folder)).toHaveLength(1)
  })

  test.runIf(process.platform === 'linux')('works at a path too long for a socket', async () => {
    const folder = join(folderOfTest().folder, 'a'.repeat(200))
    mkdirSync(folder)
    const first = await lock(folder)
    await expect(lock(folder)).rejects.toThrow('another node uses the data directory')
    await first.release()
    expect(readdirSync(folder)).toEqual([])
  })

  test('keeps the time of the first start through several crashes, but not through a planned stop', async () => {
    const { folder } = folderOfTest()
    await crashAfter(folder, 5_000)
    await crash(folder, await lock(folder))
    const third = await lock(folder)
    expect(third.sinceFirstStartMs).toBeGreaterThan(4_900)
    await third.planStop()
    await crash(folder, third)
    expect((await lock(folder)).sinceFirstStartMs).toBe(0)
  })

  test.for([
    ['the machine has restarted', uptime() * 1_000 + 3_600_000],
    ['the clock was set back', -3_600_000],
  ] as const)('knows no earlier start if %s', async ([, ageMs]) => {
    const { folder } = folderOfTest()
    await crashAfter(folder, ageMs)
    expect((await lock(folder)).sinceFirstStartMs).toBe(0)
  })
})
