import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import {
  Customers,
  EXACT_SUMS,
  expectUsed,
  QUOTA_RULES,
  STEPS,
  saveSecretAs,
  take,
  weir,
  withCrlf,
} from '../../support/processes/key-change.ts'
import { endNode, type RealNode } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { complaintsOf } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

test('the key of a cluster of two releases changes, and all counts stay', async ({ skip }) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster(QUOTA_RULES)
  const { secretFile } = cluster
  // Each byte of this file has an effect on the hashes and on the ids of reservations.
  writeFileSync(secretFile, readFileSync(secretFile, 'utf8').replaceAll('\n', '\r\n'))
  const old = await cluster.launch('old', [], EXACT_SUMS, releasedCommand())
  const current = await cluster.launch('new', old.peer, EXACT_SUMS)
  await cluster.settled(2)
  const customers = await Customers.start(cluster.live)
  for (const step of STEPS) {
    await weir('keyring', step, secretFile)
    for (const { admin } of [old, current])
      await weir('keyring', 'wait', secretFile, '--admin', admin)
    await customers.reserve()
  }
  await customers.expectExact()
  expect(complaintsOf(cluster.live)).toEqual([])
}, 600_000)

test('a cluster whose key has CRLF keeps its counts when the upgrade repairs the file, in a rollback and in a restore', async ({
  skip,
}) => {
  const missing = releaseMissing()
  skip(missing !== undefined, missing)
  const cluster = await emptyCluster(QUOTA_RULES)
  const crlf = saveSecretAs(cluster, 'crlf.key', withCrlf)
  const backup = join(cluster.folder, 'weir.backup')
  const replace = async (former: RealNode, name: string, flags: string[], program?: string) => {
    const node = await cluster.launch(name, former.peer, flags, program)
    await expect.poll(() => cluster.settled(2)).toBeUndefined()
    await endNode(former, 'SIGTERM')
    await expectUsed(node, 'ada', 900)
    return node
  }
  const old = await cluster.launch('old', [], crlf, releasedCommand())
  await take(old, 'ada', 900)
  await weir('backup', backup, '--admin', old.admin)

  const upgraded = await replace(old, 'new', [])
  await endNode(await replace(upgraded, 'old-again', crlf, releasedCommand()), 'SIGKILL')

  const restored = await cluster.launch('restored')
  await weir('restore', backup, '--admin', restored.admin)
  await expectUsed(restored, 'ada', 900)
}, 600_000)
