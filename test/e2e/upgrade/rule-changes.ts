import { writeFileSync } from 'node:fs'
import type { NodeStatus } from '../../../src/runtime/node-api.ts'
import { fetchJson } from '../../support/http/json-requests.ts'
import type { RealCluster } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'
import { DEADLINE_MS } from './mixed-cluster.ts'

/** Changes the rules file, and waits until all running nodes have read it. */
export async function reloadAll(cluster: RealCluster, rules: string): Promise<void> {
  const before = await Promise.all(cluster.live.map(versionOf))
  writeFileSync(cluster.rulesFile, rules)
  for (const [at, node] of cluster.live.entries()) {
    node.process.kill('SIGHUP')
    await within(DEADLINE_MS, async () => (await versionOf(node)) !== before[at])
  }
}

async function versionOf({ admin }: RealNode): Promise<string> {
  return (await fetchJson<NodeStatus>(`${admin}/api/v1/status`)).rules.version
}
