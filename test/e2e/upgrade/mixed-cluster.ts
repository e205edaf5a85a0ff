import { randomInt } from 'node:crypto'
import { WEIR_COMMAND } from '../../../bench/harness/weir-process.ts'
import { clusterOf, RealCluster, reachedMembers } from '../../support/processes/real-cluster.ts'
import { endNode, isAlive, type RealNode, within } from '../../support/processes/real-node.ts'
import { readMetric } from '../../support/telemetry/metric-values.ts'
import { releasedCommand } from './released-build.ts'

export type Version = 'old' | 'new'

/** One process, and what is known of it after its end. */
export interface Life {
  readonly version: Version
  readonly node: RealNode
  /** Peers that it has blocked, as its metrics said last. */
  blockedPeers: number
}

/** Further flags of a node, for both versions. */
type FlagsOf = (name: string) => readonly string[]

/** Only a defect takes so long, also on a busy machine. */
export const DEADLINE_MS = 60_000
const POLL_MS = 50

/** Nodes of two versions on loopback. Each keeps its name and its addresses when it is replaced. */
export class MixedCluster {
  readonly lives: Life[] = []
  readonly #cluster = new RealCluster()
  readonly #host: string
  readonly #firstPort: number
  #addressCount = 0
  readonly #keepsData: boolean
  readonly #running = new Map<string, Life>()
  readonly #flagsOf: FlagsOf

  private constructor(keepsData: boolean, firstPort: number, flagsOf: FlagsOf) {
    this.#flagsOf = flagsOf
    this.#keepsData = keepsData
    this.#firstPort = firstPort
    this.#host = firstPort === 0 ? loopbackHost() : '127.0.0.1'
  }

  /** `firstPort`: the nodes listen at this port and the next ones. 0: at any free ports. */
  static async start(
    versions: readonly Version[],
    rules: string,
    keepsData: boolean,
    firstPort: number,
    flagsOf: FlagsOf = () => [],
  ): Promise<MixedCluster> {
    const cluster = new MixedCluster(keepsData, firstPort, flagsOf)
    try {
      await cluster.#cluster.prepare(rules)
      const [first, ...others] = versions.map((version, at) => [`n${at + 1}`, version] as const)
      if (first !== undefined) await cluster.#launch(...first)
      await Promise.all(others.map((other) => cluster.#launch(...other)))
      await cluster.#cluster.settled(versions.length)
      return cluster
    } catch (error) {
      await cluster.end()
      throw error
    }
  }

  get names(): readonly string[] {
    return [...this.#running.keys()].sort()
  }

  get doors(): readonly string[] {
    return this.names.map((name) => this.#life(name).node.url)
  }

  get running(): readonly Life[] {
    return this.names.map((name) => this.#life(name))
  }

  /** Stops a node in order, starts a version in its place, and waits until that is ready. */
  async replace(name: string, version: Version, onStopped?: () => void): Promise<void> {
    const life = this.#life(name)
    await countBlockedPeers(life)
    const code = await endNode(life.node, 'SIGTERM')
    if (code !== 0) throw new Error(`${name} (${life.version}) ended with ${code} after SIGTERM`)
    onStopped?.()
    await this.#launch(name, version)
    const { url } = this.#life(name).node
    await within(DEADLINE_MS, async () => (await fetch(`${url}/readyz`)).ok, POLL_MS)
  }

  /** Stops all nodes in order, and then starts a version in their places. */
  async restartAll(version: Version): Promise<void> {
    await Promise.all(this.running.map(({ node }) => endNode(node, 'SIGTERM')))
    await Promise.all(this.names.map((name) => this.#launch(name, version)))
    await this.#cluster.settled(this.names.length)
  }

  /** Waits until all nodes reach each other and have the same ring. */
  async agreeOnRing(): Promise<void> {
    const agree = async () => {
      const seen = await Promise.all(this.running.map(({ node }) => clusterOf(node)))
      return seen.every((one) => one.view === seen[0]?.view && reachedMembers(one) === seen.length)
    }
    await within(DEADLINE_MS, agree, POLL_MS)
  }

  async end(): Promise<void> {
    const living = this.lives.filter(({ node }) => isAlive(node))
    await Promise.allSettled(living.map(countBlockedPeers))
    await this.#cluster.stop()
  }

  async #launch(name: string, version: Version): Promise<void> {
    const before = this.#running.get(name)?.node
    const addresses = {
      listen: before === undefined ? this.#newAddress() : new URL(before.url).host,
      admin: before === undefined ? this.#newAddress() : new URL(before.admin).host,
      peer: before === undefined ? this.#newAddress() : peerAddress(before),
    }
    const others = [...this.#running.values()].filter(({ node }) => node.name !== name)
    const seeds = others.map(({ node }) => peerAddress(node))
    const flags = [
      ...[
        '--listen',
        addresses.listen,
        '--admin',
        addresses.admin,
        '--peer-listen',
        addresses.peer,
      ],
      ...(this.#keepsData ? this.#cluster.dataFlags(name) : []),
      ...this.#flagsOf(name),
    ]
    const program = version === 'old' ? releasedCommand() : WEIR_COMMAND
    const node = await this.#cluster.launch(name, seeds, flags, program)
    const life = { version, node, blockedPeers: 0 }
    this.#running.set(name, life)
    this.lives.push(life)
  }

  #newAddress(): string {
    const port = this.#firstPort === 0 ? 0 : this.#firstPort + this.#addressCount++
    return `${this.#host}:${port}`
  }

  #life(name: string): Life {
    const life = this.#running.get(name)
    if (life === undefined) throw new Error(`no node is called ${name}`)
    return life
  }
}

/** The errors in the logs, and warnings about frames. Other warnings also occur on a busy machine. */
export function complaintsOf(nodes: readonly Pick<RealNode, 'log'>[]): string[] {
  const complaint = /"level":"(error|fatal)"|"level":"warn".*"event":"frame_malformed"/
  return nodes.flatMap(({ log }) => log.filter((line) => complaint.test(line)))
}

/**
 * An address for one cluster. The system chooses its ports, and a node that restarts needs its own
 * again: on 127.0.0.1 another process could have got them meanwhile.
 */
function loopbackHost(): string {
  if (process.platform !== 'linux') return '127.0.0.1'
  const part = () => randomInt(1, 255)
  return `127.${part()}.${part()}.${part()}`
}

/** `host:port`. A multiaddr would name the identity too, which changes without a data directory. */
function peerAddress({ peer }: RealNode): string {
  const [, host, port] = /^\/ip4\/([\d.]+)\/tcp\/(\d+)/.exec(peer[0] ?? '') ?? []
  if (host === undefined) throw new Error(`not an address for peers: ${peer[0]}`)
  return `${host}:${port}`
}

async function countBlockedPeers(life: Life): Promise<void> {
  life.blockedPeers =
    (await readMetric(life.node.admin, 'rate_limiter_peers_distrusted_total')) || 0
}
