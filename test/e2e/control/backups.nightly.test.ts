import { join } from 'node:path'
import { expect, test } from 'vitest'
import { loseAndRestore } from '../../support/backups/lost-cluster.ts'
import { QUOTA_RULES, weir } from '../../support/processes/key-change.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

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
