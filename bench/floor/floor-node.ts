import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { pack, unpack } from 'msgpackr'
import { createLibp2pNode, type Libp2pNode } from '../../cluster/libp2p/libp2p-node.ts'
import { createIdentity } from '../../cluster/libp2p/security/identity.ts'
import { FANOUT, GOSSIP_INTERVAL_MS } from '../../cluster/timing.ts'

export const HOST = '127.0.0.1'
const TOPIC = 'floor'
const REDIAL_MS = 100

export interface FloorOptions {
  readonly preSharedKey: Uint8Array | undefined
  /** All ports are on loopback. */
  readonly port: number
  readonly seedPorts: readonly number[]
}

/**
 * The least that a node with Weir's design must do. It counts keys in a map, gossips the changed
 * counts, and sends each peer a heartbeat of one byte. It forwards and refuses nothing.
 */
export class FloorNode {
  readonly #libp2p: Libp2pNode
  readonly #heartbeats = createSocket('udp4')
  readonly #peerPorts = new Set<number>()
  readonly #counts = new Map<string, number>()
  readonly #changed = new Map<string, number>()
  isReady = false

  private constructor(libp2p: Libp2pNode) {
    this.#libp2p = libp2p
  }

  /** Resolves when it listens. Then it connects to its seeds. */
  static async start({ preSharedKey, port, seedPorts }: FloorOptions): Promise<FloorNode> {
    const libp2p = await createLibp2pNode({
      preSharedKey,
      topic: TOPIC,
      fanout: FANOUT,
      gossipIntervalMs: GOSSIP_INTERVAL_MS,
      privateKey: await createIdentity(),
      listen: [addressOf(port)],
      isAllowed: () => true,
    })
    await libp2p.start()
    const node = new FloorNode(libp2p)
    await node.#startGossip()
    void node.#join(seedPorts)
    return node
  }

  get port(): number {
    return this.#libp2p.services.listening.current()[0]?.toOptions().port ?? 0
  }

  get peerCount(): number {
    return this.#libp2p.services.pubsub.getSubscribers(TOPIC).length
  }

  count(key: string): number {
    const count = (this.#counts.get(key) ?? 0) + 1
    this.#counts.set(key, count)
    if (this.#peerPorts.size > 0) this.#changed.set(key, count)
    return count
  }

  async #startGossip(): Promise<void> {
    const { pubsub } = this.#libp2p.services
    pubsub.addEventListener('message', ({ detail }) => {
      for (const [key, count] of unpack(detail.data)) this.#counts.set(key, count)
    })
    pubsub.subscribe(TOPIC)
    this.#heartbeats.on('message', (_, { port }) => this.#peerPorts.add(port))
    await once(
      this.#heartbeats.bind({ port: this.port, exclusive: true, address: HOST }),
      'listening',
    )
    setInterval(() => {
      for (const port of this.#peerPorts) this.#heartbeats.send('.', port, HOST)
      if (this.#changed.size === 0) return
      void pubsub.publish(TOPIC, Uint8Array.from(pack([...this.#changed])))
      this.#changed.clear()
    }, GOSSIP_INTERVAL_MS)
  }

  async #join(seedPorts: readonly number[]): Promise<void> {
    const dial = (port: number) => this.#libp2p.dial(multiaddr(addressOf(port))).catch(() => null)
    for (const port of seedPorts) this.#peerPorts.add(port)
    while (this.peerCount < seedPorts.length) {
      await Promise.all(seedPorts.map(dial))
      await delay(REDIAL_MS)
    }
    this.isReady = true
  }
}

export function addressOf(port: number): string {
  return `/ip4/${HOST}/tcp/${port}`
}
