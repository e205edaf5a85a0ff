import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writePreSharedKey } from '../../../src/cli/commands/keygen.ts'
import type { ClusterStatus, KeyInspection } from '../../../src/runtime/node-api.ts'
import { fetchJson } from '../http/json-requests.ts'
import { PATIENCE_MS } from '../patience.ts'
import { readMetric } from '../telemetry/metric-values.ts'
import { endNodes, isAlive, type RealNode, startNode, within } from './real-node.ts'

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
  /** Every process that was started, with its log. */
  readonly nodes: RealNode[] = []

  constructor() {
    // A paused node would outlive this process otherwise, and so would the files.
    process.once('exit', this.#abandon)
  }

  static async start(
    count: number,
    rules?: string,
    flags?: readonly string[],
  ): Promise<RealCluster> {
    const cluster = new RealCluster()
    await cluster.startNodes(count, rules, flags)
    return cluster
  }

  /** Starts n1, n2 and so on, and waits until all are linked. */
  async startNodes(count: number, rules = RULES, flags: readonly string[] = []): Promise<void> {
    await this.prepare(rules)
    const first = await this.launch('n1', [], flags)
    const others = Array.from({ length: count - 1 }, (_, index) =>
      this.launch(`n${index + 2}`, first.peer, flags),
    )
    await Promise.all(others)
    this.nodes.sort((a, b) => (a.name < b.name ? -1 : 1))
    await this.settled(count)
  }

  get live(): readonly RealNode[] {
    return this.nodes.filter(isAlive)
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

  /** The flags for the data directory of a node. */
  dataFlags(name: string): string[] {
    return ['--data-dir', join(this.folder, name)]
  }

  /** Nodes that keep their data; those of an earlier start are found again by their names. */
  async launchWithData(
    [first = '', ...others]: readonly string[],
    flags: readonly string[] = [],
  ): Promise<RealNode[]> {
    const launch = (name: string, seeds?: readonly string[]) =>
      this.launch(name, seeds, [...this.dataFlags(name), ...flags])
    const seed = await launch(first)
    const nodes = [seed, ...(await Promise.all(others.map((name) => launch(name, seed.peer))))]
    await this.settled(nodes.length)
    return nodes
  }

  /** Resolves when every live node sees exactly so many active, linked members. */
  async settled(count: number): Promise<void> {
    await within(PATIENCE_MS, async () => {
      const seen = await Promise.all(this.live.map(clusterOf))
      return seen.every((status) => reachedMembers(status) === count)
    })
  }

  /** Waits until the other nodes have all present counts of a node. `rule` has a slow limit. */
  async nextGossipOf(node: RealNode, rule: string): Promise<void> {
    const key = await keyOwnedBy(node, rule, `gossip-${node.name}-${performance.now()}`)
    await fetchJson(`${node.url}/v1/check`, { rule, key })
    await within(PATIENCE_MS, () => allHaveCounts(this.live, rule, key))
  }

  /** Waits until each node has written what it knows by now. */
  async nextSnapshots(): Promise<void> {
    const nowSeconds = Date.now() / 1_000
    const metric = 'rate_limiter_snapshot_timestamp_seconds'
    await within(PATIENCE_MS, async () => {
      const times = await Promise.all(this.live.map(({ url }) => readMetric(url, metric)))
      return times.every((seconds) => seconds > nowSeconds)
    })
  }

  async stop(): Promise<void> {
    await endNodes(this.live, 'SIGKILL')
    process.off('exit', this.#abandon)
    this.#abandon()
  }

  named(name: string): RealNode {
    const node = this.nodes.find((candidate) => candidate.name === name)
    if (node === undefined) throw new Error(`no node is called ${name}`)
    return node
  }

  readonly #abandon = (): void => {
    for (const node of this.live) node.process.kill('SIGKILL')
    rmSync(this.folder, { recursive: true, force: true })
  }
}

/** How many active members a node reaches, including itself. */
export function reachedMembers({ members }: ClusterStatus): number {
  return members.filter(({ state, self, linked }) => state === 'active' && (self || linked)).length
}

export async function keyOwnedBy(owner: RealNode, rule: string, prefix: string): Promise<string> {
  for (let index = 0; ; index++) {
    const key = `${prefix}-${index}`
    if ((await inspectionOf(owner, rule, key)).owners[0] === owner.name) return key
  }
}

export async function clusterOf({ admin }: { readonly admin: string }): Promise<ClusterStatus> {
  const status = await fetchJson<ClusterStatus>(`${admin}/api/v1/cluster`)
  if (status.members === undefined) throw new Error(`${admin} answers ${JSON.stringify(status)}`)
  return status
}

export async function allHaveCounts(
  nodes: readonly { readonly admin: string }[],
  rule: string,
  key: string,
): Promise<boolean> {
  const seen = await Promise.all(nodes.map((node) => inspectionOf(node, rule, key)))
  return seen.every(({ limits }) => limits.some(({ counts }) => counts.length > 0))
}

export function inspectionOf(
  { admin }: { readonly admin: string },
  rule: string,
  key: string,
): Promise<KeyInspection> {
  const url = `${admin}/api/v1/debug/${encodeURIComponent(key)}?rule=${rule}`
  return fetchJson(url)
}
