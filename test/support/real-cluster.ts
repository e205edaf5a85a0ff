import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writePreSharedKey } from '../../src/cli/commands/keygen.ts'
import type { ClusterStatus, KeyInspection } from '../../src/runtime/node-api.ts'
import { fetchJson } from './json-requests.ts'
import { isAlive, type RealNode, startNode, within } from './real-node.ts'

/** Fast, as everywhere; and slow, so that its counts are still there when nodes are compared. */
export const RULES = `version: 1
rules:
  - name: demo
    limits: [{ rate: 100/s, burst: 100 }]
  - name: slow
    limits: [{ rate: 60/m, burst: 60 }]
`

/** Real `weir serve` processes on loopback, with a secret of their own. */
export class RealCluster {
  readonly folder = mkdtempSync(join(tmpdir(), 'weir-e2e-'))
  readonly secretFile = join(this.folder, 'secret.key')
  readonly rulesFile = join(this.folder, 'rules.yaml')
  readonly nodes: RealNode[] = []

  static async start(
    count: number,
    rules = RULES,
    flags: readonly string[] = [],
  ): Promise<RealCluster> {
    const cluster = new RealCluster()
    await cluster.prepare(rules)
    const first = await cluster.launch('n1', [], flags)
    const others = Array.from({ length: count - 1 }, (_, index) =>
      cluster.launch(`n${index + 2}`, first.peer, flags),
    )
    await Promise.all(others)
    cluster.nodes.sort((a, b) => (a.name < b.name ? -1 : 1))
    await cluster.settled(count)
    return cluster
  }

  /** Writes what every node needs. */
  async prepare(rules = RULES): Promise<void> {
    await writePreSharedKey(this.secretFile)
    writeFileSync(this.rulesFile, rules)
  }

  async launch(
    name: string,
    seeds: readonly string[] = [],
    flags: readonly string[] = [],
    program?: string,
    prefix: readonly string[] = [],
  ): Promise<RealNode> {
    const options = [
      ...['--rules', this.rulesFile],
      ...['--listen', '127.0.0.1:0', '--admin', '127.0.0.1:0', '--peer-listen', '127.0.0.1:0'],
      ...['--seeds', seeds.join(',') || 'none', '--secret-file', this.secretFile, ...flags],
    ]
    const node = await startNode(name, options, prefix, program)
    this.nodes.push(node)
    return node
  }

  /** Nodes that keep their data; those of an earlier start are found again by their names. */
  async launchWithData(
    [first = '', ...others]: readonly string[],
    flags: readonly string[] = [],
  ): Promise<RealNode[]> {
    const launch = (name: string, seeds?: readonly string[]) =>
      this.launch(name, seeds, ['--data-dir', join(this.folder, name), ...flags])
    const seed = await launch(first)
    const nodes = [seed, ...(await Promise.all(others.map((name) => launch(name, seed.peer))))]
    await this.settled(nodes.length)
    return nodes
  }

  /** Resolves when every live node sees exactly so many active, linked members. */
  async settled(count: number): Promise<void> {
    await within(15_000, async () => {
      const live = this.nodes.filter(isAlive)
      const seen = await Promise.all(live.map((node) => clusterOf(node)))
      return seen.every(({ members }) => {
        const active = members.filter(({ state, self, linked }) => {
          return state === 'active' && (self || linked)
        })
        return active.length === count
      })
    })
  }

  async stop(): Promise<void> {
    for (const { process: child } of this.nodes) child.kill('SIGKILL')
    await Promise.all(this.nodes.filter(isAlive).map((node) => once(node.process, 'exit')))
    rmSync(this.folder, { recursive: true, force: true })
  }

  named(name: string): RealNode {
    const node = this.nodes.find((candidate) => candidate.name === name)
    if (node === undefined) throw new Error(`no node is called ${name}`)
    return node
  }
}

export function clusterOf({ admin }: { readonly admin: string }): Promise<ClusterStatus> {
  return fetchJson(`${admin}/api/v1/cluster`)
}

export function inspectionOf(
  { admin }: { readonly admin: string },
  rule: string,
  key: string,
): Promise<KeyInspection> {
  const url = `${admin}/api/v1/debug/${encodeURIComponent(key)}?rule=${rule}`
  return fetchJson(url)
}
