import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { startTestNode } from '../../support/in-process/test-node.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'
import { outputOf } from '../command-output.ts'

const MINUTE_MS = 60_000
const RULES = { version: 1, rules: [{ name: 'login', key: '{ip}', limits: [{ rate: '9/m' }] }] }

let folder = ''

beforeEach(() => {
  folder = folderOfTest().folder
})

const suggest = (...args: string[]) => outputOf('suggest', ...args)

/** Requests in the combined format: so many of a client in the first second of a minute. */
function requests(minute: number, client: string, count: number): string {
  return `${client} - - [21/Nov/2026:12:0${minute}:00 +0000] "GET / HTTP/1.1" 200 12\n`.repeat(
    count,
  )
}

test('an access log says which limit refuses few keys, and who uses more than usual', async () => {
  const [log, rules] = [join(folder, 'access.log'), join(folder, 'rules.json')]
  const busy = [requests(0, '192.0.2.1', 3), requests(1, '192.0.2.1', 312)]
  const quiet = Array.from({ length: 9 }, (_, index) =>
    requests(1, `198.51.100.${index}`, 40 + index),
  )
  await writeFile(log, [...busy, ...quiet].join(''))
  await writeFile(rules, JSON.stringify(RULES))
  const options = ['--rule', 'login', '--log', log, '--rules', rules]
  expect((await suggest(...options)).slice(0, 3)).toEqual([
    'ok',
    '**KEY            MOST IN A MINUTE   WHEN                       USUALLY**',
    '192.0.2.1      312                2026-11-21T12:01:00.000Z   3         unusual',
  ])
  expect((await suggest(...options, '--refuse', '10%')).slice(-5)).toEqual([
    '48/m would have refused 1 of about 10 keys.',
    'The rule has 9/m now.',
    'Try it with a part of the keys first:',
    '  weir rollout start --rule login --limits 48/m',
    'All rules together would then have denied 264 of 711 requests.',
  ])
  const [, json = ''] = await suggest(...options, '--per', 'hour', '--json')
  expect(JSON.parse(json)).toMatchObject({ limit: '320/h', refused: 10, keys: 10 })
  expect((await suggest(...options, '--per', 'hour')).slice(-5, -1)).toEqual([
    'That is more than --refuse allows, because the burst and the other limits stay.',
    'The rule has 9/m now.',
    'Try it with a part of the keys first:',
    `  weir rollout start --rule login --limits '[{"rate":"320/h"},{"rate":"9/m"}]'`,
  ])
  expect((await suggest('--rule', 'log', ...options.slice(2)))[1]).toContain('login')
  expect((await suggest(...options.slice(0, 4)))[0]).toBe('usage')
})

test('without a log, the nodes say what they have stored, refused checks included', async () => {
  const startMs = Date.now() - 2 * MINUTE_MS
  const day = new Date().toISOString().slice(0, 10)
  const lines = [
    [startMs, 1, 'login', 50, 0, 'acme', 30, 'globex', 20],
    [startMs, 0, 'login', 5, 0, 'acme', 5],
  ]
  await writeFile(
    join(folder, `${day}.minutes`),
    lines.map((line) => JSON.stringify(line)).join('\n'),
  )
  const node = await startTestNode({ rules: RULES, usageFolder: folder })
  const admin = await node.listenAdmin('127.0.0.1:0')
  const [exit, json = ''] = await suggest('--rule', 'login', '--admin', admin, '--json')
  await node.close()
  expect(exit).toBe('ok')
  const highest = [
    { key: 'acme', most: 35, usual: 0 },
    { key: 'globex', most: 20, usual: 0 },
  ]
  expect(JSON.parse(json)).toMatchObject({ limit: '35/m', refused: 0, keys: 2, highest })
})

test('keys that were used lately have their texts, although only hashes are stored', async () => {
  for (let life = 0; life < 2; life++) {
    const node = await startTestNode({ rules: RULES, usageFolder: folder })
    const admin = await node.listenAdmin('127.0.0.1:0')
    for (let sent = 0; sent < 3; sent++) await node.check({ rule: 'login', key: 'acme' })
    const [, json = ''] = await suggest('--rule', 'login', '--admin', admin, '--json')
    await node.close()
    const known = life === 0 ? {} : { highest: [{ key: 'acme', most: 3 }] }
    expect(JSON.parse(json)).toMatchObject(known)
  }
})

test('nodes say which limits stay, which small key is unusual, and where minutes end', async () => {
  const [nowMs, dayMs] = [Date.now(), 1_440 * MINUTE_MS]
  const busy = Array.from({ length: 12 }, (_, index) => [`busy-${index}`, 100]).flat()
  const store = (atMs: number, kind: string, ...lines: readonly unknown[][]) => {
    const name = `${new Date(atMs).toISOString().slice(0, 10)}.${kind}`
    return writeFile(join(folder, name), lines.map((line) => JSON.stringify(line)).join('\n'))
  }
  await store(nowMs - 3 * dayMs, 'hours', [nowMs - 3 * dayMs, 1, 'login', 5, 0, 'acme', 5])
  await store(
    nowMs,
    'minutes',
    [nowMs - 3 * MINUTE_MS, 1, 'login', 1, 0, 'small', 1],
    [nowMs - 2 * MINUTE_MS, 1, 'login', 1_220, 0, ...busy, 'small', 20],
  )
  const limits = [{ rate: '9/m' }, { rate: '500/d' }]
  const rules = { version: 1, rules: [{ name: 'login', limits }] }
  const node = await startTestNode({ rules, usageFolder: folder })
  const admin = await node.listenAdmin('127.0.0.1:0')
  const lines = await suggest('--rule', 'login', '--admin', admin, '--since', '7d')
  await node.close()
  expect(lines.find((line) => line.startsWith('small'))).toMatch(/unusual$/)
  expect(lines.join('\n')).toContain(`--limits '[{"rate":"100/m"},{"rate":"500/d"}]'`)
  expect(lines.at(-1)).toMatch(/^minutes are stored since 20/)
})
