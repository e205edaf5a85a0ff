import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { outputOf } from '../../cli/command-output.ts'
import {
  Customers,
  expectRefused,
  HASHED_LIMITS,
  keepSecret,
  QUOTA_RULES,
  weir,
} from '../../support/processes/key-change.ts'
import { endNode } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'
import { complaintsOf } from './mixed-cluster.ts'
import { releasedCommand, releaseMissing } from './released-build.ts'

test('nodes with a keyring work with release 0.4.0 until its key is removed', async ({ skip }) => {
  const missing = releaseMissing('0.4.0')
  skip(missing !== undefined, missing)
  const released = releasedCommand('0.4.0')
  const cluster = await emptyCluster(QUOTA_RULES)
  const { secretFile } = cluster
  // Each byte of this file has an effect on the hashes and on the ids of reservations.
  writeFileSync(secretFile, readFileSync(secretFile, 'utf8').replaceAll('\n', '\r\n'))
  const plain = [...HASHED_LIMITS, ...keepSecret(cluster, 'old.key')]
  await weir('keyring', 'add', secretFile)
  await expect(cluster.launch('misled', [], [], released)).rejects.toThrow('not a pre-shared key')

  // Each release dials the other one.
  const first = await cluster.launch('old-1', [], plain, released)
  const current = await cluster.launch('new', first.peer, HASHED_LIMITS)
  await cluster.settled(2)
  const second = await cluster.launch('old-2', current.peer, plain, released)
  await cluster.settled(3)
  const customers = await Customers.start(cluster.live)
  const wait = ['keyring', 'wait', secretFile, '--admin', current.admin]
  expect((await outputOf(...wait, '--timeout', '0')).join('\n')).toMatch(
    /^unwell\n.*old-1.*release 0\.4\.0, which has no keyring/s,
  )
  await customers.expectExact()
  expect(complaintsOf(cluster.live)).toEqual([])

  for (const node of [first, second]) await endNode(node, 'SIGTERM')
  for (const step of ['use', 'remove']) await weir('keyring', step, secretFile)
  await weir(...wait)
  expect(await expectRefused(cluster, current, plain, released)).toContain('another secret')
}, 600_000)
