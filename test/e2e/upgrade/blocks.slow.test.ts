import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { outputOf } from '../../cli/command-output.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import { endNode, type RealNode } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { complaintsOf, DEADLINE_MS } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

const RULES = `version: 1
rules:
  - { name: api, limits: [{ rate: 100/d }] }
  - { name: by-address, key: '{ip}', limits: [{ rate: 100/d }] }
`

/** A rule, what is blocked, and a key to which that applies. Nodes store these in different ways. */
const TARGETS = [
  ['api', 'acme', 'acme'],
  ['api', 'team-*', 'team-a'],
  ['by-address', '192.0.2.0/24', '192.0.2.7'],
] as const

async function changeAll({ admin }: RealNode, ...words: string[]): Promise<void> {
  for (const [rule, key] of TARGETS) {
    const output = await outputOf(
      'limits',
      ...words,
      '--rule',
      rule,
      '--key',
      key,
      '--admin',
      admin,
    )
    expect(output[0], output.join('\n')).toBe('ok')
  }
}

function limitsAt(node: RealNode): Promise<unknown[]> {
  return Promise.all(
    TARGETS.map(async ([rule, , key]) => (await checkAt(node, { rule, key })).limit),
  )
}

test('a rollback lifts no block, and keeps the limits that it covers', async ({ skip }) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const program = releasedCommand()
  const cluster = await emptyCluster(RULES)
  const current = await cluster.launch('n1', [], cluster.dataFlags('n1'))
  await changeAll(current, 'set', '--limits', '50/d')
  await changeAll(current, 'block')
  const backup = join(cluster.folder, 'backup')
  expect(await outputOf('backup', backup, '--admin', current.admin)).toContain('ok')

  const expectBlocks = async (old: RealNode) => {
    expect(await limitsAt(old)).toEqual([0, 0, 0])
    await changeAll(old, 'block', '--until', '2s')
    await expect.poll(() => limitsAt(old), { timeout: DEADLINE_MS }).toEqual([50, 50, 50])
    expect(await endNode(old, 'SIGTERM')).toBe(0)
  }

  const fromPeer = await cluster.launch('n2', current.peer, [], program)
  await cluster.settled(2)
  expect(await endNode(current, 'SIGTERM')).toBe(0)
  await expectBlocks(fromPeer)

  const fromDisk = await cluster.launch('n1', [], cluster.dataFlags('n1'), program)
  await expectBlocks(fromDisk)

  const fromBackup = await cluster.launch('n3', [], [], program)
  await cluster.settled(1)
  execFileSync(process.execPath, [program, 'restore', backup, '--admin', fromBackup.admin])
  await expectBlocks(fromBackup)
  expect(complaintsOf(cluster.nodes)).toEqual([])
}, 600_000)
