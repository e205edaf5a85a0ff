import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run } from '../../../../src/cli/program.ts'
import type { QuotaList } from '../../../../src/insight/allotments/cluster-quotas.ts'
import { bucketOf } from '../../../support/envoy/quotas/quota-client.ts'
import { exchange, SOON, startQuotaNode } from '../../../support/envoy/quotas/quota-node.ts'
import { nodesToClose } from '../../../support/in-process/nodes-to-close.ts'
import type { TestNodeSettings } from '../../../support/in-process/test-node.ts'
import { folderOfTest } from '../../../support/temporary-folder.ts'
import { RecordedTerminal } from '../../recorded-terminal.ts'

const PER_USER = {
  name: 'per-user',
  match: { descriptor: { user: '*' } },
  key: '{descriptor.user}',
  limits: [{ rate: '100/s', burst: 40 }],
}
const rules = { version: 1, rules: [PER_USER, { name: 'other', limits: [{ rate: '1/s' }] }] }
const nodes = nodesToClose()

async function start(options: Partial<TestNodeSettings> = {}) {
  const started = await startQuotaNode({ rules, ...options })
  nodes.push(started.node)
  const list = async (...words: string[]): Promise<QuotaList> => {
    return JSON.parse((await started.weir('quotas', '--json', ...words))[1] ?? '')
  }
  return { ...started, list }
}

function usage(user: string, allowed: number, denied = 0) {
  return { bucket: bucketOf(user), allowed, denied, elapsedMs: 1_000 }
}

test('weir quotas lists the busiest keys first, as text', async () => {
  const { connect, weir } = await start()
  const envoy = connect()
  await exchange(envoy, usage('\u009b31m\u202e', 2))
  await exchange(envoy, usage('acme', 100, 50))
  const shown = async (...words: string[]) => {
    const lines = await weir('quotas', ...words)
    return lines.map((line) => line.replace(/:\d+/, ':PORT').replace(/ +/g, ' '))
  }
  const heading = '**RULE KEY ENVOY NODE SHARE RATE/S BURST ALLOWED/S DENIED/S**'
  const acme = 'per-user acme 127.0.0.1:PORT solo 100.0 % 100 40 100 50'
  const red = 'per-user \\u009b31m\\u202e 127.0.0.1:PORT solo 100.0 % 100 40 2 0'
  const more = 'there are more quotas: use --rule, --key or --limit'
  expect(await shown()).toEqual(['ok', heading, acme, red])
  expect(await shown('--limit', '1')).toEqual(['ok', heading, acme, more])
  expect(await shown('--rule', 'per-user', '--key', 'acme')).toEqual(['ok', heading, acme])
  expect(await shown('--rule', 'other')).toEqual(['ok', 'no Envoy has a quota of this rule'])
  expect(await shown('--key', 'bob')).toEqual(['ok', 'no Envoy has a quota of this key'])
  expect(await shown('--rule', 'per-usr')).toEqual([
    'rejected',
    expect.stringContaining('per-user'),
  ])
  expect((await weir('quotas', '--json'))[1]).toContain('\\u009b31m\\u202e')
})

test('weir quotas says whether Envoys are connected, and which buckets have no limit', async () => {
  const { connect, weir } = await start()
  expect(await weir('quotas')).toEqual(['ok', 'no Envoy is connected for quotas'])
  const envoy = connect()
  const bucket = [{ key: 'tenant', value: 'secret' }]
  await exchange(envoy, { ...usage('', 1), bucket })
  const unlimited = 'no limit applies to some buckets of domain shop with tenant'
  expect(await weir('quotas')).toEqual(['ok', 'no Envoy has a quota', unlimited])
})

test('weir quotas shows only hashes if the node hashes keys', async () => {
  const { folder } = folderOfTest()
  const secretFile = join(folder, 'secret')
  await run(['keygen', '--out', secretFile], new RecordedTerminal())
  const cluster = { listen: ['127.0.0.1:0'], secretFile }
  const { connect, list } = await start({ limitKeys: 'hash', cluster })
  await exchange(connect(), usage('acme', 1))
  const all = await list()
  expect(JSON.stringify(all)).not.toContain('acme')
  for (const key of ['acme', all.quotas[0]?.key_hash ?? '']) {
    expect((await list('--key', key)).quotas).toMatchObject([{ key_hash: expect.any(String) }])
  }
})

test('weir quotas collects all nodes, also if their quotas exceed a message', async () => {
  const listen = ['127.0.0.1:0']
  const first = await start({ name: 'n1', cluster: { listen } })
  const second = await start({ name: 'n2', cluster: { listen, seeds: first.node.peerAddresses } })
  const quiet = Array.from({ length: 300 }, (_, at) => usage(`${'é'.repeat(100)}${at}`, 1))
  first.connect().report([usage('bob', 15), usage('acme', 10)])
  second.connect().report([...quiet, usage('acme', 10)])
  const names = async () => {
    const { quotas } = await first.list('--limit', '2')
    return quotas.map(({ key, node }) => `${key} ${node}`)
  }
  await expect.poll(names, SOON).toHaveLength(3)
  const [one, two, three] = await names()
  expect([...[one, two].sort(), three]).toEqual(['acme n1', 'acme n2', 'bob n1'])
  const last = await first.list('--key', `${'é'.repeat(100)}299`)
  expect(last).toMatchObject({ quotas: [{ node: 'n2' }], more: false, missing: [] })
})
