import { readdirSync, readFileSync, rmSync, statSync, utimesSync } from 'node:fs'
import { basename, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { PART_BYTES_MAX } from '../../../src/control/backups/backup-format.ts'
import { API, QUOTA, quotaRules } from '../../support/backups/quotas.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import type { TestNodeSettings } from '../../support/in-process/test-node.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { outputOf } from '../command-output.ts'

const nodes = nodesToClose()
const CHECK = { ...API, key: 'acme' }
const OWN_LIMITS = ['limits', 'set', '--rule', 'api', '--key', 'big', '--limits', '5000/month']

/** A cluster of one node. It starts after all that earlier ones have done. */
async function start(used: number, options: Partial<TestNodeSettings> = {}) {
  const node = await nodes.create({ rules: quotaRules(), ...options })
  const admin = await node.listenAdmin('127.0.0.1:0')
  if (used > 0) await node.check({ ...CHECK, cost: used })
  return {
    node,
    admin,
    weir: (...words: string[]) => outputOf(...words, '--admin', admin),
    async used() {
      const answer = await node.check({ ...CHECK, cost: 0 })
      return answer.type === 'answer' ? QUOTA - answer.remaining : answer.detail
    },
  }
}

/** A backup of 100 tokens and one limit. */
async function backupFile() {
  const files = folderOfTest()
  const file = join(files.folder, 'counts.backup')
  const lost = await start(100)
  await lost.weir(...OWN_LIMITS)
  const printed = await lost.weir('backup', file)
  return { ...files, file, lost, printed }
}

test('a backup is a file that only its owner reads, and a restore says what it has done', async () => {
  const { file, folder, printed } = await backupFile()
  expect(printed).toEqual(['ok', `1 key and 1 limit of 1 node are in ${file}`])
  expect([statSync(file).mode & 0o777, readdirSync(folder)]).toEqual([0o600, ['counts.backup']])
  const { weir, used } = await start(5)
  expect(await weir('restore', file, '--dry-run')).toContain('it is intact; nothing has changed')
  expect(await used()).toBe(5)
  expect(await weir('restore', file)).toEqual([
    'ok',
    expect.stringMatching(/counts.backup: 1 key and 1 limit of 1 node, from 20.*Z$/),
    'restored; limits: 1 set, 0 set already, 0 changed or removed since',
  ])
  const [, again = ''] = await weir('restore', file, '--json')
  expect(JSON.parse(again)).toMatchObject({ keys: 1, restored: { limits: { known: 1 } } })
  expect(await used()).toBe(105)
})

test('a damaged, cut, later or foreign file changes nothing', async () => {
  const { file, write } = await backupFile()
  const bytes = readFileSync(file)
  const { node, admin, weir, used } = await start(0)
  for (const [content, reason] of [
    [Buffer.concat([bytes.subarray(0, -1), Buffer.of(~(bytes.at(-1) as number))]), 'is damaged'],
    [bytes.subarray(0, -40), 'its end is missing'],
    [Buffer.concat([Buffer.from('weir backup 2'), bytes.subarray(13)]), 'it has format 2'],
  ] as const) {
    const refused = await weir('restore', write('other.backup', content))
    expect(refused).toEqual(['configuration', expect.stringContaining(reason)])
    const response = await fetch(`${admin}/api/v1/restore`, { method: 'POST', body: content })
    expect(await response.json()).toMatchObject({ status: 400, code: 'invalid_backup' })
  }
  const body = Buffer.alloc(PART_BYTES_MAX + 1)
  expect((await fetch(`${admin}/api/v1/restore`, { method: 'POST', body })).status).toBe(413)
  expect(await used()).toBe(0)
  expect(await node.check({ ...API, key: 'big' })).toMatchObject({ limit: QUOTA })

  const foreign = await start(0, { cluster: { name: 'other', listen: ['127.0.0.1:0'] } })
  const refused = await foreign.weir('restore', file)
  expect(refused).toEqual([
    'rejected',
    expect.stringMatching(/another secret or name.*that cluster\.$/),
  ])
  expect(await foreign.used()).toBe(0)
})

test('counts that are not restored are listed, and end the command with an error', async () => {
  const { file } = await backupFile()
  const { weir } = await start(0, { rules: quotaRules({ name: 'other' }) })
  const [exit, , result, dropped] = await weir('restore', file)
  expect([exit, result]).toEqual(['unwell', expect.stringMatching(/^restored in part/)])
  expect(dropped).toMatch(/^rule api: 1 count at weir: not restored, because the rule is not/)
})

test('a read-only token writes a backup, but does not restore one', async () => {
  const { file, write } = await backupFile()
  const adminTokenFile = write('admin.token', `${'1'.repeat(32)} read-only\n`)
  const { weir, used } = await start(0, { adminTokenFile })
  const token = ['--token-file', adminTokenFile]
  expect(await weir('restore', file, ...token)).toEqual(['rejected', expect.stringMatching(/403/)])
  expect(await used()).toBe(0)
  expect(await weir('backup', `${file}.2`)).toEqual(['rejected', expect.stringMatching(/401/)])
  expect((await weir('backup', `${file}.2`, ...token))[0]).toBe('ok')
})

test('a reset before the restore stays in a tier in which the key had no counts', async () => {
  const tiers = { free: { limits: [{ rate: '5/month' }] }, pro: { limits: [{ rate: '99/month' }] } }
  const api = { name: 'api', tier: '{descriptor.plan}', tier_default: 'free', tiers_count: 'apart' }
  const rules = { version: 1, tiers, rules: [api] }
  const file = join(folderOfTest().folder, 'counts.backup')
  const check = { ...CHECK, descriptor: () => 'pro', cost: 90 }
  const lost = await start(0, { rules })
  await lost.node.check(check)
  await lost.weir('backup', file)
  const { node, weir } = await start(0, { rules })
  await weir('reset', '--rule', 'api', '--key', 'acme')
  await weir('restore', file)
  expect(await node.check(check)).toMatchObject({ allowed: true, remaining: 9 })
})

test('a backup that fails leaves the former file as it is', async () => {
  const { file, folder, lost } = await backupFile()
  const bytes = readFileSync(file)
  await lost.node.close()
  expect((await lost.weir('backup', file, '--timeout', '0'))[0]).toBe('unreachable')
  expect([readFileSync(file), readdirSync(folder)]).toEqual([bytes, ['counts.backup']])
})

test('the backup of a new cluster does not overwrite that of the lost one', async () => {
  const { file, folder, lost } = await backupFile()
  expect(await lost.weir('backup', file)).toHaveLength(2)
  const bytes = readFileSync(file)
  const { weir } = await start(0)
  const [, , warning = ''] = await weir('backup', file)
  const [, kept = ''] = /the former file is kept as (\S+): /.exec(warning) ?? []
  expect(readFileSync(kept)).toEqual(bytes)
  await weir('backup', file)
  expect(readdirSync(folder)).toEqual(['counts.backup', basename(kept)])
})

test('a folder keeps the last backup of a lost cluster until it is restored', async () => {
  const { folder, write } = folderOfTest()
  const unfinished = write('weir-2020-01-01T00-00-00.000Z.backup.part', '')
  utimesSync(unfinished, 0, 0)
  write('notes.txt', '')
  const rotate = async ({ weir }: Awaited<ReturnType<typeof start>>) => {
    for (let count = 0; count < 3; count++)
      expect((await weir('backup', folder, '--keep', '2'))[0]).toBe('ok')
    return readdirSync(folder).filter((name) => name !== 'notes.txt').length
  }
  expect(await rotate(await start(100))).toBe(2)
  expect(await rotate(await start(5))).toBe(3)
  const third = await start(0)
  expect(await rotate(third)).toBe(4)
  expect((await third.weir('restore', folder))[0]).toBe('ok')
  expect(await third.used()).toBe(105)
  expect(await rotate(third)).toBe(2)
  expect(readdirSync(folder)).toContain('notes.txt')
})

test('paths that cannot work are refused with their reason', async () => {
  const { folder } = folderOfTest()
  const { weir } = await start(0)
  const missing = join(folder, 'missing', 'file')
  for (const [words, exit, reason] of [
    [['backup', missing], 'failure', 'cannot be written (ENOENT)'],
    [['backup', missing, '--keep', '3'], 'usage', `${missing}: is no folder, which --keep needs`],
    [['backup', `${missing}/`], 'usage', `${missing}/: is no folder: create it first`],
    [['restore', missing], 'configuration', 'cannot be read (ENOENT)'],
    [['restore', folder], 'configuration', 'has no file named weir-TIME.backup: give'],
  ] as const) {
    expect(await weir(...words)).toEqual([exit, expect.stringContaining(reason)])
  }
})

test('a folder whose older backups are gzipped is restored whole', async () => {
  const { folder, write } = folderOfTest()
  const lost = await start(900)
  for (const _ of [1, 2]) await lost.weir('backup', folder)
  for (const name of readdirSync(folder)) {
    write(`${name}.gz`, gzipSync(readFileSync(join(folder, name))))
    rmSync(join(folder, name))
  }
  await (await start(1)).weir('backup', folder, '--keep', '1')
  const { weir, used } = await start(0)
  const [exit, ...lines] = await weir('restore', folder)
  expect([exit, await used()]).toEqual(['ok', 901])
  expect(lines.at(-1)).toBe('skipped 1 backup whose cluster has a later one')
})

test('each file of a folder that cannot be restored is named, and stops no other', async () => {
  const { file, folder, write } = await backupFile()
  const packed = gzipSync(readFileSync(file))
  const nameOf = (day: number) => `weir-2020-01-0${day}T00-00-00.000Z.backup`
  write(nameOf(1), packed)
  write(`${nameOf(2)}.gz`, packed.subarray(0, -9))
  write(`${nameOf(3)}.bz2`, 'BZh91AY&SY'.padEnd(99))
  write(`${nameOf(4)}/file`, '')
  const { weir, used } = await start(0)
  const [exit, , , ...errors] = await weir('restore', folder)
  expect([exit, await used()]).toEqual(['configuration', 100])
  expect(errors).toEqual([
    expect.stringContaining('counts.backup is skipped, because its name is not'),
    expect.stringContaining(`${nameOf(4)}: cannot be read (EISDIR)`),
    expect.stringContaining('.bz2 is refused, because it is compressed with bzip2: use "bzcat'),
    expect.stringContaining('.gz is refused, because gzip cannot unpack it'),
  ])
})
