import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { type IpFamily, missingNetworkTools, NetworkLinks } from '../../chaos/network-links.ts'
import { HELM_MS_MAX, missingHelm, podVariables, RenderedChart } from '../../deploy/chart.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { startNode, within } from '../../support/processes/real-node.ts'

// Nodes with the variables of the Helm chart, each with its own network and addresses, as
// in a pod. The name of the headless Service has the addresses of all pods.

const PODS = ['weir-0', 'weir-1', 'weir-2']
const CLIENT = 'client'
/** `ip netns exec` gives each process its own mounts, so this machine's file stays as it is. */
const WITH_HOSTS = 'mount --bind "$0" /etc/hosts && exec "$@"'
const TOKEN = '7a'.repeat(32)
const FETCH = `fetch(process.argv[1], { headers: { authorization: 'Bearer ${TOKEN}' } })
  .then(async (r) => console.log(r.status, await r.text()))`

let missing: string | undefined
let chart: RenderedChart
beforeAll(() => {
  missing = missingNetworkTools() ?? missingHelm()
  if (missing === undefined) chart = new RenderedChart()
}, HELM_MS_MAX)

let cluster: RealCluster
let links: NetworkLinks | undefined
beforeEach(async () => {
  cluster = new RealCluster()
  await cluster.prepare()
  writeFileSync(join(cluster.folder, 'data.token'), TOKEN)
})
afterEach(async () => {
  await cluster.stop()
  links?.remove()
  links = undefined
})

test.for<[string, IpFamily[]]>([
  ['IPv4', [4]],
  ['IPv6', [6]],
  ['IPv4 and IPv6', [4, 6]],
  ['IPv6 and IPv4', [6, 4]],
])('pods with %s find each other and answer at each address', async ([, families], { skip }) => {
  if (missing !== undefined) skip(missing)
  const network = new NetworkLinks([...PODS, CLIENT], families)
  links = network
  const hosts = join(cluster.folder, 'hosts')
  const addresses = PODS.flatMap((pod) => network.addressesOf(pod))
  writeFileSync(hosts, addresses.map((address) => `${address} weir-peers\n`).join(''))
  const nodes = PODS.map((pod) => {
    const prefix = [...network.under(pod), 'sh', '-c', WITH_HOSTS, hosts]
    return startNode(pod, podFlags(network.addressOf(pod), pod), prefix)
  })
  cluster.nodes.push(...(await Promise.all(nodes)))

  await within(PATIENCE_MS, async () => {
    const replies = await Promise.all(
      PODS.map((pod) => request(network, pod, 'http://127.0.0.1:9090/api/v1/cluster')),
    )
    return replies.every((reply) => reply.match(/"state":"active"/g)?.length === PODS.length)
  })
  for (const address of addresses) {
    const host = address.includes(':') ? `[${address}]` : address
    const url = `http://${host}:8080/v1/gate?rule=demo&key=ada`
    expect(await request(network, CLIENT, url)).toMatch(/^204/)
  }
})

/** The variables of the chart as flags, with the files of this test. */
function podFlags(ip: string, pod: string): string[] {
  const files = {
    WEIR_SECRET_FILE: cluster.secretFile,
    WEIR_DATA_TOKEN_FILE: join(cluster.folder, 'data.token'),
    WEIR_RULES: cluster.rulesFile,
    WEIR_DATA_DIR: join(cluster.folder, pod),
  }
  const [container] = chart.get('StatefulSet').spec.template.spec.containers
  const { WEIR_NAME: _, POD_IP: __, ...variables } = podVariables(container.env, ip, pod)
  return Object.entries({ ...variables, ...files }).flatMap(([name, value]) => {
    return [`--${name.replace('WEIR_', '').replaceAll('_', '-').toLowerCase()}`, value]
  })
}

/** The status and body of a request from one of the networks. */
async function request(network: NetworkLinks, from: string, url: string): Promise<string> {
  const [command = '', ...args] = [...network.under(from), process.execPath, '-e', FETCH, url]
  return (await promisify(execFile)(command, args)).stdout
}
