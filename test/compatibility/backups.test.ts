import { expect, test } from 'vitest'
import { verifyBackup } from '../../src/control/backups/backup-format.ts'
import { DisklessCluster } from '../support/backups/diskless-cluster.ts'
import { API, KEYS, QUOTA, quotaRules } from '../support/backups/quotas.ts'
import { SAMPLE_BACKUP } from '../support/backups/sample.ts'

// Two nodes with the secret of `DisklessCluster` wrote the sample on 10 March 2027. Each key has used
// 100 tokens in a lost cluster that was restored, one in a summary, and one at a running node. Then the
// first key was reset, the second got limits of its own and used 5 more, and the third got and lost some.

test('a backup of format 1 gives a new cluster its counts and limits', async () => {
  expect(await verifyBackup([SAMPLE_BACKUP])).toMatchObject({ members: 2, keys: 13, limits: 1 })
  const cluster = await DisklessCluster.start(1, { rules: quotaRules() }, '2027-03-11')
  await cluster.use(KEYS, 10, API)
  expect(await cluster.restore(SAMPLE_BACKUP)).toMatchObject({ limits: { restored: 1 } })
  expect(await cluster.remaining(KEYS, API)).toEqual([QUOTA - 10, 5_000 - 117, QUOTA - 112])
})
