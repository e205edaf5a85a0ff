import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { outputOf } from '../../cli/command-output.ts'
import { loseAndRestore } from '../../support/backups/lost-cluster.ts'
import { QUOTA_RULES, weir } from '../../support/processes/key-change.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'
import { releasedCommand, releaseMissing } from '../upgrade/released-build.ts'

const TIMEOUT_MS = 600_000

test('ten nodes with three copies of each key are lost, and nine get their quotas', {
  timeout: TIMEOUT_MS,
}, async () => {
  const cluster = await clusterOfTest(10, QUOTA_RULES)
  const file = join(cluster.folder, 'counts.backup')
  await loseAndRestore(cluster, {
    async backup({ admin }) {
      expect(await weir('backup', file, '--admin', admin)).toMatch(/ 1 limit of 10 nodes /)
    },
    newNodes: 9,
    restore: ({ admin }) => weir('restore', file, '--admin', admin),
  })
})

test('a member of release 0.4.0 is named as the reason against both commands', {
  timeout: TIMEOUT_MS,
}, async ({ skip }) => {
  const missing = releaseMissing('0.4.0')
  if (missing !== undefined) skip(missing)
  const cluster = await clusterOfTest(1, QUOTA_RULES)
  const [{ admin, peer }] = cluster.live as [RealNode]
  const [before, after] = [join(cluster.folder, 'before'), join(cluster.folder, 'after')]
  await weir('backup', before, '--admin', admin)
  const old = await cluster.launch('old', peer, [], releasedCommand('0.4.0'))
  await cluster.settled(2)
  const refused = ['rejected', expect.stringContaining('a member runs release 0.4.0')]
  expect(await outputOf('backup', after, '--admin', admin)).toEqual(refused)
  expect(await outputOf('restore', before, '--admin', admin)).toEqual(refused)
  const unknown = ['rejected', expect.stringContaining('of the same release')]
  expect(await outputOf('backup', after, '--admin', old.admin)).toEqual(unknown)
  expect(existsSync(after)).toBe(false)
})
