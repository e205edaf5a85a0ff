import type { ClusterSettings } from '../../../src/base/options/cluster-settings.ts'
import { run } from '../../../src/cli/program.ts'
import { RecordedTerminal } from '../../cli/recorded-terminal.ts'
import type { TestNodeSettings } from '../../support/in-process/test-node.ts'
import { startTestNode, type TestNode } from '../../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { PatientClock } from '../../support/patient-clock.ts'
import { within } from '../../support/processes/real-node.ts'

export interface RegionalNode {
  readonly node: TestNode
  readonly url: string
  readonly admin: string
}

/** Starts the nodes n1, n2 ... on loopback, and waits until they agree on the ring. */
export async function startNodes(
  rules: TestNodeSettings['rules'],
  options: readonly ClusterSettings[],
): Promise<RegionalNode[]> {
  const clock = new PatientClock()
  const nodes: RegionalNode[] = []
  for (const [at, own] of options.entries()) {
    const seeds = nodes[0]?.node.peerAddresses ?? []
    const cluster = { listen: ['127.0.0.1:0'], seeds, ...own }
    const node = await startTestNode({ name: `n${at + 1}`, rules, clock, cluster })
    const [url, admin] = [await node.listen('127.0.0.1:0'), await node.listenAdmin('127.0.0.1:0')]
    nodes.push({ node, url, admin })
  }
  await within(PATIENCE_MS, async () => {
    return nodes.every(({ node }) => {
      const { members, view } = node.status()
      const agreeing = members.filter((one) => one.state === 'active' && one.view === view)
      return agreeing.length === options.length
    })
  })
  return nodes
}

export function closeNodes(nodes: readonly RegionalNode[]): Promise<unknown> {
  return Promise.all(nodes.map(({ node }) => node.close()))
}

export function post(address: string, body: object): Promise<Response> {
  const headers = { 'content-type': 'application/json' }
  return fetch(address, { method: 'POST', headers, body: JSON.stringify(body) })
}

/** Runs a command, and returns all that it prints. */
export async function weir(...words: readonly string[]): Promise<string> {
  const terminal = new RecordedTerminal()
  await run([...words], terminal)
  return [...terminal.printed, ...terminal.errors].join('\n')
}
