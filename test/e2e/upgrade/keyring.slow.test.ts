import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import {
  Customers,
  HASHED_LIMITS,
  QUOTA_RULES,
  STEPS,
  weir,
} from '../../support/processes/key-change.ts'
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
  const old = await cluster.launch('old', [], HASHED_LIMITS, releasedCommand())
  const current = await cluster.launch('new', old.peer, HASHED_LIMITS)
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
