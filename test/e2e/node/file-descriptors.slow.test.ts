import { mkdirSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { endNode, startNode } from '../../support/processes/real-node.ts'

const cluster = new RealCluster()
afterEach(() => cluster.stop())

test('a node without free file descriptors keeps the limits of a folder', async () => {
  const folder = join(cluster.folder, 'limits')
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'shop.yaml'), 'domain: shop\ndescriptors: []\n')
  const flags = ['--rls-config', folder, '--rls', '127.0.0.1:0', '--peer-listen', 'none']
  const addresses = ['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0']
  // Node opens many files of the program at once. The connections then take all that are left.
  const limited = ['sh', '-c', 'ulimit -n 150; exec "$0" "$@"']
  const node = await startNode('n1', [...flags, ...addresses], limited)
  cluster.nodes.push(node)
  const { port } = new URL(node.url)
  const sockets = Array.from({ length: 200 }, (): Socket => {
    return connect(Number(port), '127.0.0.1').on('error', () => undefined)
  })
  // The folder is compared every second.
  await after(2_500)
  expect(node.process.exitCode).toBe(null)
  for (const socket of sockets) socket.destroy()
  expect(await endNode(node, 'SIGTERM')).toBe(0)
})
