import { RateLimitClient } from '../support/envoy/rate-limit-client.ts'
import { RealCluster } from '../support/processes/real-cluster.ts'
import { KEEPING_NODE } from './client.ts'
import { NetworkClient, type NodeAccess } from './network-client.ts'
import type { Nodes } from './random-sequences.ts'
import { COMBINED_RULES, RULES } from './rules.ts'

/** The first of four ports for each node. Without it, the system chooses them. */
const FIRST_PORT = Number(process.env.MODEL_PORT ?? 0)

const REGIONS = ['eu', 'us']

function portFlags(index: number): readonly string[] {
  return ['--listen', '--admin', '--peer-listen', '--rls'].flatMap((flag, offset) => {
    return [flag, `127.0.0.1:${FIRST_PORT && FIRST_PORT + 4 * index + offset}`]
  })
}

export interface RealNodes extends Nodes {
  stop(): Promise<void>
}

/** Starts nodes in two regions, with the rules of all sequences. */
export async function startNodes(count: number): Promise<RealNodes> {
  const cluster = new RealCluster()
  await cluster.prepare(JSON.stringify({ version: 1, rules: [...RULES, ...COMBINED_RULES] }))
  const nodes: NodeAccess[] = []
  for (let index = 0; index < count; index++) {
    const region = REGIONS[index % REGIONS.length] as string
    const flags = [...portFlags(index), '--region', region]
    const prefix =
      index === KEEPING_NODE ? ['env', 'STOP_CACHE_KEY_INCREMENT_WHEN_OVERLIMIT=false'] : []
    const seeds = cluster.nodes[0]?.peer
    const { url, admin, rls } = await cluster.launch(
      `n${index + 1}`,
      seeds,
      flags,
      undefined,
      prefix,
    )
    nodes.push({ url, admin, region, envoy: new RateLimitClient(rls as string) })
  }
  await cluster.settled(count)
  const stop = () => {
    for (const { envoy } of nodes) envoy.close()
    return cluster.stop()
  }
  return { count, newClient: () => new NetworkClient(nodes), stop }
}
