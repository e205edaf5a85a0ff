import { keysByOwner, startCluster } from '../harness/cluster.ts'
import type { ServedNode } from '../harness/test-bed.ts'
import { KEYS } from '../load/workload.ts'
import type { Competitor, Instance, RequestVariant } from './competitor.ts'

export const weir: Competitor = {
  name: 'weir',
  title: 'Weir',
  programs: [],
  isLinked: true,
  async start(stand, { limit, places }) {
    const nodes = await startCluster(stand, places, { limit })
    return { instances: instancesOf(nodes), ways: () => waysTo(nodes) }
  },
}

function instancesOf(nodes: readonly ServedNode[]): Instance[] {
  return nodes.map(({ url, pid }) => ({ to: url, pid }))
}

async function waysTo(nodes: readonly ServedNode[]): Promise<RequestVariant[]> {
  const asked = nodes[0] as ServedNode
  const byOwner = await keysByOwner(asked, nodes.length * KEYS)
  const own = byOwner.get(asked.name) ?? []
  const foreign = [...byOwner].flatMap(([owner, keys]) => (owner === asked.name ? [] : keys))
  const to = asked.url
  return [
    { title: 'Weir, own key', to, keys: own },
    { title: 'Weir, forwarded', to, keys: foreign },
  ]
}
