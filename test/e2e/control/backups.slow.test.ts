import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { startWeir, WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import type { WorkersAnnouncement } from '../../../src/cli/server/serve-context.ts'
import { loseAndRestore } from '../../support/backups/lost-cluster.ts'
import { runsAllCases } from '../../support/main-cases.ts'
import { example } from '../../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { HASHED_LIMITS, QUOTA_RULES, weir } from '../../support/processes/key-change.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import type { RealCluster } from '../../support/processes/real-cluster.ts'
import { endNode, type RealNode, stopProcess } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

/** Runs lines in a shell in the folder of the cluster, in which `weir` asks this node. */
async function shell({ folder }: RealCluster, { admin }: { admin: string }, lines: string) {
  const define = `weir() { "${process.execPath}" "${WEIR_COMMAND}" "$@" --admin ${admin}; }`
  return promisify(execFile)('sh', ['-ec', `${define}\n${lines}`], { cwd: folder })
}

if (runsAllCases()) {
  test('the steps of the manual bring quotas and limits back, also after a change of the key', {
    timeout: 6 * PATIENCE_MS,
  }, async () => {
    const cluster = await clusterOfTest(3, QUOTA_RULES, HASHED_LIMITS)
    await loseAndRestore(cluster, {
      backup: (node) =>
        shell(cluster, node, example('docs/operation/backups.md', 'sh', 'weir backup')),
      async meanwhile() {
        for (const step of ['add', 'use', 'remove']) await weir('keyring', step, cluster.secretFile)
      },
      newNodes: 2,
      flags: HASHED_LIMITS,
      async restore(node) {
        await weir('backup', join(cluster.folder, 'backups'), '--keep', '1', '--admin', node.admin)
        await shell(cluster, node, example('docs/operation/backups.md', 'sh', 'weir restore'))
      },
    })
  })
}

test('a backup goes through pipes from a node to workers', async ({ onTestFinished }) => {
  const cluster = await clusterOfTest(1, QUOTA_RULES)
  const [lost] = cluster.live as [RealNode]
  const keys = Array.from({ length: 20 }, (_, at) => `customer-${at}`)
  for (const key of keys) await checkAt(lost, { rule: 'quota', key, cost: 99_000 })
  const { stderr } = await shell(cluster, lost, 'weir backup - | cat > piped.backup')
  expect(stderr).toBe('20 keys and 0 limits of 1 node are in the backup\n')
  await endNode(lost, 'SIGKILL')

  const { announcement, process: child } = await startWeir<WorkersAnnouncement>([
    ...['serve', '--json', '--workers', '2', '--rules', cluster.rulesFile],
    ...['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--peer-listen', '127.0.0.1:0'],
    ...['--secret-file', cluster.secretFile],
  ])
  onTestFinished(() => stopProcess(child, 'SIGTERM'))
  const worker = announcement.workers[1] as { admin: string }
  const cut = shell(cluster, worker, 'head -c 400 piped.backup | weir restore -')
  await expect(cut).rejects.toMatchObject({ code: 3, stderr: expect.stringMatching(/is missing/) })
  const { stdout } = await shell(
    cluster,
    worker,
    'cat piped.backup | weir restore -\nweir backup b',
  )
  expect(stdout).toMatch(/\nrestored; .*\n20 keys and 0 limits of 2 nodes are in b\n$/)
  const url = announcement.http[0] as string
  for (const key of keys)
    expect(await checkAt({ url }, { rule: 'quota', key, cost: 0 })).toHaveProperty(
      'remaining',
      1_000,
    )
})
