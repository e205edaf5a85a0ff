import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as after } from 'node:timers/promises'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { runsAllCases } from '../../support/main-cases.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { endNode, startNode, within } from '../../support/processes/real-node.ts'

const cluster = new RealCluster()
afterEach(() => cluster.stop())

/** `address`: a URL or a multiaddr. */
function connectTo(address = ''): Socket {
  const [, port] = /(?::|tcp\/)(\d+)/.exec(address) ?? []
  const socket = connect(Number(port), '127.0.0.1').on('error', () => undefined)
  onTestFinished(() => void socket.destroy())
  return socket.resume()
}

const PROBE = 'GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n'
const HTTP2 = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0'
const STREAM =
  'GET /v1/stream HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: weir-checks/1\r\n\r\n'

// The first snapshot comes after ten seconds.
if (runsAllCases()) {
  test('with 1,024 open files and 1,500 idle connections at each listener, probes and snapshots go on', async () => {
    mkdirSync(cluster.folder, { recursive: true })
    const rules = join(cluster.folder, 'rules.yaml')
    writeFileSync(
      rules,
      'version: 1\nrules: [{ name: api, limits: [{ rate: 9/d }], limits_from_request: true }]\n',
    )
    const listeners = ['listen', 'admin', 'rls', 'redis', 'peer-listen']
    const flags = ['--rules', rules, '--data-dir', join(cluster.folder, 'data')]
    const node = await startNode(
      'n1',
      [...flags, ...listeners.flatMap((name) => [`--${name}`, '127.0.0.1:0'])],
      ['sh', '-c', 'ulimit -n 1024; exec "$0" "$@"'],
    )
    cluster.nodes.push(node)
    /** Whether a new connection gets an answer. */
    const answers = (address: string | undefined, text: string) => {
      const socket = connectTo(address)
      socket.write(text)
      return new Promise((resolve) => {
        socket.once('data', () => resolve(true)).once('close', () => resolve(false))
      })
    }
    for (const [address, text] of [
      [node.url, PROBE],
      [node.url, STREAM],
      [node.admin, PROBE],
      [node.rls, HTTP2],
      [node.redis, 'PING\r\n'],
    ] as const) {
      for (let opened = 0; opened < 1_500; opened += 100) {
        const all = await Promise.all(Array.from({ length: 100 }, () => answers(address, text)))
        expect(all, `${address} after ${opened}`).not.toContain(false)
      }
    }
    for (let opened = 0; opened < 1_500; opened += 100)
      await Promise.all(Array.from({ length: 100 }, () => once(connectTo(node.peer[0]), 'connect')))
    expect(await answers(node.url, PROBE)).toBe(true)

    const check = await fetch(`${node.url}/v1/gate?rule=api&key=ada`)
    expect(check.status).toBe(204)
    await within(PATIENCE_MS, async () => {
      const metrics = await (await fetch(`${node.url}/metrics`)).text()
      return /snapshots_total\{result="written"\} [1-9]/.test(metrics)
    })
    expect(node.log.filter((line) => line.includes('EMFILE'))).toEqual([])
  })
}

test('a node without free file descriptors keeps the limits of a folder', async () => {
  const folder = join(cluster.folder, 'limits')
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'shop.yaml'), 'domain: shop\ndescriptors: []\n')
  const flags = ['--rls-config', folder, '--rls', '127.0.0.1:0', '--peer-listen', '127.0.0.1:0']
  const addresses = ['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0']
  // Node opens many files of the program at once. The connections to both ports then take all that are left.
  const limited = ['sh', '-c', 'ulimit -n 150; exec "$0" "$@"']
  const node = await startNode('n1', [...flags, ...addresses], limited)
  cluster.nodes.push(node)
  const sockets = [node.url, node.peer[0]].flatMap((address) =>
    Array.from({ length: 100 }, () => connectTo(address)),
  )
  // The folder is compared every second.
  await after(2_500)
  expect(node.process.exitCode).toBe(null)
  for (const socket of sockets) socket.destroy()
  expect(await endNode(node, 'SIGTERM')).toBe(0)
})
