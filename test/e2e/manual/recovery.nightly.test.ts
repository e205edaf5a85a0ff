import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { example } from '../../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { QUOTA_RULES, weir } from '../../support/processes/key-change.ts'
import { checkAt } from '../../support/processes/node-requests.ts'
import type { RealCluster } from '../../support/processes/real-cluster.ts'
import { endNodes, type RealNode } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

// Runs the commands of docs/operation/recovery.md with real nodes. A folder stands in for /etc, and
// shell functions for the programs that would change this machine. The test itself starts the nodes.

const PAGE = 'docs/operation/recovery.md'
const STAND_INS = `
sudo() { "$@"; }
apt() { mkdir -p etc/weir; command_of_weir keygen > etc/weir/secret.key; }
systemctl() { cp etc/weir/* .; }
helm() { cp etc/secret.key kept/rules.yaml .; }
kubectl() {
  if [ "$1" = create ]; then mkdir etc; cp "kept/\${5#--from-file=}" etc; return; fi
  while [ "$1" != -- ]; do shift; done
  shift; "$@"
}`
const OPTIONS = { timeout: 6 * PATIENCE_MS }

function shell({ folder, live }: RealCluster, lines: string) {
  const script = [
    `command_of_weir() { "${process.execPath}" "${WEIR_COMMAND}" "$@"; }`,
    `weir() { command_of_weir "$@" --admin ${live[0]?.admin}; }`,
    STAND_INS,
    lines.replaceAll('/etc', 'etc'),
  ]
  return promisify(execFile)('sh', ['-ec', script.join('\n')], { cwd: folder })
}

/** Only a backup remains, and what the commands in `keep` have saved. */
async function lostCluster(keep: string): Promise<RealCluster> {
  const cluster = await clusterOfTest(1, QUOTA_RULES)
  const [node] = cluster.live as [RealNode]
  await shell(cluster, `mkdir -p backups etc/weir; cp secret.key rules.yaml etc/weir\n${keep}`)
  await checkAt(node, { rule: 'quota', key: 'acme', cost: 99_000 })
  await weir('limits', 'block', '--rule', 'quota', '--key', 'unpaid', '--admin', node.admin)
  await weir('backup', join(cluster.folder, 'backups'), '--admin', node.admin)
  await endNodes([node], 'SIGKILL')
  await shell(cluster, 'rm -r etc secret.key rules.yaml')
  return cluster
}

async function expectRestored({ live }: RealCluster): Promise<void> {
  for (const node of live) {
    const ask = (key: string) => checkAt(node, { rule: 'quota', key, cost: 0 })
    await expect.poll(() => ask('acme')).toMatchObject({ remaining: 1_000 })
    expect(await ask('unpaid')).toMatchObject({ allowed: false })
  }
}

test('servers recover, also after a start with a generated cluster key', OPTIONS, async () => {
  const cluster = await lostCluster(example(PAGE, 'sh', 'tar -c'))
  const restore = example(PAGE, 'sh', 'weir cluster status')
  await cluster.prepare(QUOTA_RULES)
  const mistaken = await cluster.launchWithData(['new1'])
  await expect(shell(cluster, restore)).rejects.toThrow(/another secret or name/)
  await endNodes(mistaken, 'SIGTERM')

  await shell(cluster, example(PAGE, 'sh', 'apt install') + example(PAGE, 'sh', 'systemctl'))
  await cluster.launchWithData(['new1', 'new2'])
  expect((await shell(cluster, restore)).stdout).toContain('new2')
  await expectRestored(cluster)
})

test('a pod recovers from the kept files', OPTIONS, async () => {
  const cluster = await lostCluster('cp -r etc/weir kept')
  await shell(cluster, example(PAGE, 'sh', 'helm'))
  await cluster.launch('pod')
  await shell(cluster, `cp backups/* last.backup\n${example(PAGE, 'sh', 'kubectl exec')}`)
  await expectRestored(cluster)
})
