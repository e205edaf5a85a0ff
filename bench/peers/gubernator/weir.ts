import { join } from 'node:path'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import { activeMembers, keysByOwner } from '../../harness/cluster.ts'
import type { ServedNode } from '../../harness/test-bed.ts'
import type { ClusterLimiter, NodeAddress } from './cluster-limiter.ts'

const HOST = '127.0.0.1'

export const weir: ClusterLimiter = {
  title: 'Weir',
  protocol: 'weir',
  cheapest: { title: '`GET /v1/gate`', protocol: 'weir-gate', port: 'httpPort' },
  hosts: [HOST, HOST, HOST],
  async start(stand, limit, addresses) {
    const secret = join(stand.folder, 'gubernator-weir.key')
    await writePreSharedKey(secret)
    const nodes = await Promise.all(
      addresses.map((address, at) => {
        const others = addresses.filter((one) => one !== address)
        return stand.node(`n${at + 1}`, 'server', flagsOf(address, others, secret), limit)
      }),
    )
    const [asked] = nodes as [ServedNode]
    return {
      pids: nodes.map(({ pid }) => pid),
      memberCounts: () => Promise.all(nodes.map(activeMembers)),
      async keysByOwner(count) {
        const keys = await keysByOwner(asked, count)
        return nodes.map(({ name }) => keys.get(name) ?? [])
      },
    }
  },
}

function flagsOf(
  { host, httpPort, memberPort, otherPort }: NodeAddress,
  others: readonly NodeAddress[],
  secret: string,
): string[] {
  const seeds = others.map((other) => `${other.host}:${other.memberPort}`)
  return [
    ...['--listen', `${host}:${httpPort}`, '--peer-listen', `${host}:${memberPort}`],
    ...['--admin', `${host}:${otherPort}`, '--secret-file', secret, '--seeds', seeds.join(',')],
  ]
}
