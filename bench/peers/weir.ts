import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { keysByOwner, startCluster } from '../harness/cluster.ts'
import type { ServedNode } from '../harness/test-bed.ts'
import { KEYS, keyTexts } from '../load/workload.ts'
import type { Competitor, Instance, RequestVariant } from './competitor.ts'

export const weir: Competitor = {
  name: 'weir',
  title: 'Weir',
  programs: [],
  isLinked: true,
  async start(stand, { limit, places }) {
    const socket = `unix:${await mkdtemp(join(stand.folder, 'socket-'))}/weir.sock`
    const nodes = await startCluster(stand, places, { limit, listen: `127.0.0.1:0,${socket}` })
    return { instances: instancesOf(nodes), ways: () => waysTo(nodes, socket) }
  },
}

/** The same, where no check goes from one node to another. All keys are alike. */
export const weirLocal: Competitor = {
  ...weir,
  name: 'weir-local',
  title: 'Weir, local mode',
  async start(stand, { limit, places }) {
    const nodes = await startCluster(stand, places, { limit: { ...limit, isLocal: true } })
    return { instances: instancesOf(nodes) }
  },
}

function instancesOf(nodes: readonly ServedNode[]): Instance[] {
  return nodes.map(({ url, pid }) => ({ to: url, pid }))
}

async function waysTo(nodes: readonly ServedNode[], socket: string): Promise<RequestVariant[]> {
  const asked = nodes[0] as ServedNode
  const byOwner = await keysByOwner(asked, nodes.length * KEYS)
  const own = byOwner.get(asked.name) ?? []
  const foreign = [...byOwner].flatMap(([owner, keys]) => (owner === asked.name ? [] : keys))
  const to = asked.url
  return [
    { title: 'Weir, own key', to, route: 'gate', keys: own },
    { title: 'Weir, own key, Unix socket', to: socket, route: 'gate', keys: own },
    { title: 'Weir, own key, POST', to, route: 'check', keys: own },
    // The only row whose latency includes the work of a client: all others use plain sockets. The
    // asked process is all three nodes, two of which share a core with the client.
    {
      title: 'Weir, any key, weir/client',
      to,
      route: 'check',
      keys: keyTexts(KEYS),
      clientUrls: nodes.map(({ url }) => url),
    },
    { title: 'Weir, forwarded', to, route: 'gate', keys: foreign },
    { title: 'Weir, batches of own keys', to, route: 'batch', keys: own },
    { title: 'Weir, forwarded batches', to, route: 'batch', keys: foreign },
  ]
}
