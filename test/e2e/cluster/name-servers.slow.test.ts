import { execFile } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { NameServer, startSilentNameServer } from '../../support/network/name-server.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { type RealNode, within } from '../../support/processes/real-node.ts'

const RULES = `version: 1
rules:
  - name: login
    limits: [{ rate: 5/h, burst: 5 }]
`
const NAME_SERVER_PORT = 53
/** The system's resolver asks the second name server after 5 s. */
const PATIENCE_MS = 25_000
const HOST = 'weir-1.test'

/** The system's resolver has one file for all programs, and asks only port 53. */
const isPossible = process.platform === 'linux' && process.getuid?.() === 0

const cluster = new RealCluster()
const cleanups: (() => unknown)[] = [() => cluster.stop()]
/** Runs a program for which the first of two name servers is down. */
let prefix: readonly string[] = []
let node: RealNode
let names: NameServer
/** Runs a program that asks only `names`. */
let healthyPrefix: readonly string[] = []

beforeAll(async () => {
  await cluster.prepare(RULES)
  node = await cluster.launch('n1')
  if (!isPossible) return
  const network = `127.${randomInt(1, 255)}.${randomInt(1, 255)}`
  const silent = await startSilentNameServer(`${network}.1`, NAME_SERVER_PORT)
  cleanups.push(() => silent.close())
  names = await NameServer.start(`${network}.2`, NAME_SERVER_PORT)
  cleanups.push(() => names.stop())
  names.host(HOST, '127.0.0.1')
  prefix = withNameServers(`${network}.1`, `${network}.2`)
  healthyPrefix = withNameServers(`${network}.2`)
})

function withNameServers(...ips: readonly string[]): string[] {
  const resolverFile = join(cluster.folder, `resolv-${ips.length}.conf`)
  writeFileSync(resolverFile, ips.map((ip) => `nameserver ${ip}\n`).join(''))
  const script = `mount --bind ${resolverFile} /etc/resolv.conf && exec "$@"`
  return ['unshare', '--mount', 'sh', '-c', script, 'sh']
}

afterAll(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup()
})

async function isAllowed({ url }: RealNode): Promise<boolean> {
  const { status } = await fetch(`${url}/v1/gate?rule=login&key=ada`)
  return status < 300
}

test.skipIf(!isPossible)(
  'a node finds its seeds while the first name server is down, and counts nothing alone (Linux, root)',
  async () => {
    for (let check = 0; check < 5; check += 1) expect(await isAllowed(node)).toBe(true)
    const port = /\/tcp\/(\d+)/.exec(node.peer[0] ?? '')?.[1]
    const second = await cluster.launch('n2', [`${HOST}:${port}`], [], undefined, prefix)
    await within(PATIENCE_MS, async () => (await fetch(`${second.url}/readyz`)).ok)
    expect(await isAllowed(second)).toBe(false)
    expect(second.log.filter((line) => line.includes('joined_alone'))).toEqual([])
  },
)

test.skipIf(!isPossible)(
  'the client finds its node while the first name server is down (Linux, root)',
  async () => {
    const program = `
      import { setTimeout as after } from 'node:timers/promises'
      import { createClient } from 'weir/client'
      const weir = createClient({ url: process.argv[1], onFailure: 'open' })
      const endMs = performance.now() + ${PATIENCE_MS}
      const ask = () => weir.check({ rule: 'login', key: 'bob' })
      let answer = await ask()
      while (answer.failure !== undefined && performance.now() < endMs) {
        await after(50)
        answer = await ask()
      }
      console.log(answer.reason)
      process.exit()`
    const url = `http://${HOST}:${new URL(node.url).port}`
    const [command = '', ...args] = [...prefix, process.execPath]
    const { stdout } = await promisify(execFile)(command, [
      ...args,
      ...['--input-type=module', '--eval', program, url],
    ])
    expect(stdout.trim()).toBe('under_limit')
  },
)

test.skipIf(!isPossible)(
  'the system hides that the query for one family has failed, and the node finds it out (Linux, root)',
  async () => {
    for (const host of ['shrunk.test', 'failing.test']) names.host(host, '127.0.0.1')
    names.fail('AAAA', 'failing.test', 'SERVFAIL')
    const program = `
      import { createNameResolver } from './dist/cluster/libp2p/discovery/name-resolver.js'
      for (const host of ['shrunk.test.', 'failing.test.']) {
        const { found, isComplete } = await createNameResolver().resolveHost(host, 0, [4, 6])
        console.log(found.length, isComplete)
      }`
    const [command = '', ...args] = [...healthyPrefix, process.execPath, '--input-type=module']
    const { stdout } = await promisify(execFile)(command, [...args, '--eval', program])
    expect(stdout).toBe('1 true\n1 false\n')
  },
)
