import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { missingNetworkTools, NetworkLinks } from '../../chaos/network-links.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { type RealNode, startNode, within } from '../../support/processes/real-node.ts'

// Two nodes, each in a network of its own. A firewall and a killed process both refuse connections.

const RULES = `version: 1
rules:
  - name: login
    limits: [{ rate: 6/h }]
    on_partition: share
`
const PEER_PORT = 7946
const CHECKS = `
const [key, times] = process.argv.slice(1)
const headers = { 'content-type': 'application/json' }
const request = { method: 'POST', headers, body: JSON.stringify({ rule: 'login', key }) }
const answers = []
while (answers.length < times)
  answers.push(await (await fetch('http://127.0.0.1:8080/v1/check', request)).json())
console.log(answers.filter(({ allowed }) => allowed).length, answers.at(-1).consistency)`

async function startPair() {
  const cluster = new RealCluster()
  const network = new NetworkLinks(['a', 'b'])
  onTestFinished(async () => {
    await cluster.stop()
    network.remove()
  })
  await cluster.prepare(RULES)
  const run = async (name: string, ...words: string[]) => {
    const [command = '', ...args] = [...network.under(name), ...words]
    return (await promisify(execFile)(command, args)).stdout.trim()
  }
  const start = (name: string, seeds: string) => {
    const flags = [
      ...['--rules', cluster.rulesFile, '--secret-file', cluster.secretFile, '--seeds', seeds],
      ...['--listen', '127.0.0.1:8080', '--admin', '127.0.0.1:9090', ...cluster.dataFlags(name)],
      ...['--peer-listen', `${network.addressOf(name)}:${PEER_PORT}`],
    ]
    return startNode(name, flags, network.under(name))
  }
  cluster.nodes.push(await start('a', 'none'))
  cluster.nodes.push(await start('b', `${network.addressOf('a')}:${PEER_PORT}`))
  const logins = (name: string, key: string, times: number) =>
    run(name, process.execPath, '--input-type=module', '-e', CHECKS, key, `${times}`)
  const members = (name: string) =>
    run(
      name,
      process.execPath,
      '-e',
      "fetch('http://127.0.0.1:9090/api/v1/cluster').then(async (r) => console.log(await r.text()))",
    )
  const bothSee = (state: string, count: number) =>
    within(2 * PATIENCE_MS, async () => {
      const seen = await Promise.all(['a', 'b'].map(members))
      return seen.every((text) => text.split(`"state":"${state}"`).length === count + 1)
    })
  await bothSee('active', 2)
  return { network, run, logins, bothSee, b: cluster.nodes[1] as RealNode }
}

test.for([
  ['tcp-reset', 'OUTPUT -o', ['a', 'b']],
  ['tcp-reset', 'INPUT -i', ['a']],
  ['icmp-port-unreachable', 'INPUT -i', ['a', 'b']],
] as const)(
  'a firewall that rejects with %s in %s at %j is a split',
  { timeout: 120_000 },
  async ([answer, chain, hosts], { skip }) => {
    const missing = missingNetworkTools()
    if (missing !== undefined) skip(missing)
    const { run, logins, bothSee } = await startPair()
    const rule = [
      ...chain.split(' '),
      'cable',
      '-p',
      'tcp',
      '-j',
      'REJECT',
      '--reject-with',
      answer,
    ]
    await Promise.all(hosts.map((name) => run(name, 'iptables', '-w', '-A', ...rule)))
    // Both nodes give up their link, and are refused when they dial.
    const links = (name: string) =>
      run(name, 'ss', '-Htn', 'state', 'established', 'dst', '10.77.0.0/24')
    await within(2 * PATIENCE_MS, async () => (await links('a')) + (await links('b')) === '')
    await bothSee('dead', 1)
    expect([await logins('a', 'ada', 12), await logins('b', 'ada', 12)]).toEqual([
      '3 partitioned',
      '3 partitioned',
    ])
  },
)

test('a process that is killed with unread frames has ended, although its link is reset', async ({
  skip,
}) => {
  const missing = missingNetworkTools()
  if (missing !== undefined) skip(missing)
  const { logins, b } = await startPair()
  b.process.kill('SIGSTOP')
  await within(PATIENCE_MS, async () => (await logins('a', 'bob', 1)).endsWith('partitioned'))
  b.process.kill('SIGKILL')
  await within(PATIENCE_MS, async () => (await logins('a', 'bob', 1)).endsWith('exact'))
  expect(await logins('a', 'ada', 12)).toBe('6 exact')
}, 120_000)
