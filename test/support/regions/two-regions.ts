import { join } from 'node:path'
import { Pool } from 'undici'
import type { ClusterStatus, MemberStatus } from '../../../src/runtime/node-api.ts'
import { NetworkLinks } from '../../chaos/network-links.ts'
import { RealCluster } from '../processes/real-cluster.ts'
import { endNode, isAlive, type RealNode, startNode, within } from '../processes/real-node.ts'
import { LongLink } from './long-link.ts'

export const GROUPS = { eu: ['eu1', 'eu2', 'eu3'], us: ['us1', 'us2', 'us3'] } as const
export const NAMES: readonly string[] = [...GROUPS.eu, ...GROUPS.us]

/** Each node has its own network, so the port is free. */
const PEER_PORT = 7_000
const WHOLE_MS_MAX = 40_000
const CONNECTIONS_MAX = 64

/**
 * Six real nodes in network namespaces, in two groups. Clients use Unix sockets, so each client is
 * next to the node that it asks.
 */
export class TwoRegions {
  readonly #cluster = new RealCluster()
  readonly #links = new NetworkLinks(NAMES)
  readonly #pools = new Map<string, Pool>()
  readonly #roundTripMs: number
  readonly link = new LongLink(this.#links)

  /** With a round trip of 0, all nodes share one switch and have no region. */
  constructor(roundTripMs: number) {
    this.#roundTripMs = roundTripMs
  }

  async start(rules: string): Promise<void> {
    await this.#cluster.prepare(rules)
    if (this.#roundTripMs > 0) {
      await this.link.open(GROUPS.us, this.#roundTripMs, this.#cluster.folder)
    }
    for (const name of NAMES) await this.#launch(name)
    await this.whole()
  }

  async restart(name: string): Promise<void> {
    const node = this.#cluster.nodes.find((one) => one.name === name && isAlive(one))
    await endNode(node as RealNode, 'SIGTERM')
    await this.#launch(name)
  }

  /** Resolves when all nodes have the same ring, and links to all others. */
  async whole(): Promise<void> {
    const isWhole = async () => {
      const seen = await this.statuses()
      return seen.every(({ view, members }) => {
        return view === seen[0]?.view && members.filter(isReached).length === NAMES.length
      })
    }
    await within(WHOLE_MS_MAX, isWhole, 100)
  }

  statuses(): Promise<ClusterStatus[]> {
    return Promise.all(
      NAMES.map(async (name) => {
        const pool = this.#pool(`${name}-admin`)
        const { body } = await pool.request({ method: 'GET', path: '/api/v1/cluster' })
        return (await body.json()) as ClusterStatus
      }),
    )
  }

  async check(name: string, rule: string, key: string): Promise<TimedAnswer> {
    const sentMs = performance.now()
    const answer = await this.#post(name, { rule, key }).catch(() => ({ status: 0 }))
    return { ...answer, name, sentMs, doneMs: performance.now() }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#pools.values()].map((pool) => pool.destroy()))
    await this.link.close()
    await this.#cluster.stop()
    this.#links.remove()
  }

  async #launch(name: string): Promise<void> {
    const { rulesFile, secretFile, nodes } = this.#cluster
    const addressOf = (node: string) => `${this.#links.addressOf(node)}:${PEER_PORT}`
    const flags = [
      ...['--rules', rulesFile, '--secret-file', secretFile],
      ...['--listen', `unix:${this.#socket(name)}`],
      ...['--admin', `unix:${this.#socket(`${name}-admin`)}`],
      ...['--peer-listen', addressOf(name), '--seeds', addressOf(GROUPS.eu[0])],
      ...(this.#roundTripMs > 0 ? ['--region', name.slice(0, 2)] : []),
    ]
    nodes.push(await startNode(name, flags, this.#links.under(name)))
  }

  async #post(name: string, check: object): Promise<Answer> {
    const { statusCode: status, body } = await this.#pool(name).request({
      method: 'POST',
      path: '/v1/check',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(check),
    })
    return { ...((await body.json()) as object), status }
  }

  #pool(listener: string): Pool {
    const pool =
      this.#pools.get(listener) ??
      new Pool('http://localhost', {
        socketPath: this.#socket(listener),
        connections: CONNECTIONS_MAX,
      })
    this.#pools.set(listener, pool)
    return pool
  }

  #socket(listener: string): string {
    return join(this.#cluster.folder, `${listener}.sock`)
  }
}

interface Answer {
  /** 0 if the connection failed. */
  readonly status: number
  readonly allowed?: boolean
  readonly consistency?: string
  readonly decidedBy?: string
}

export interface TimedAnswer extends Answer {
  /** The node that was asked. */
  readonly name: string
  readonly sentMs: number
  readonly doneMs: number
}

function isReached({ state, self, linked }: MemberStatus): boolean {
  return state === 'active' && (self || linked)
}
