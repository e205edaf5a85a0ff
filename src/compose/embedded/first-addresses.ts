import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import { parsePeerListenAddress } from '../../../cluster/libp2p/discovery/peer-address.ts'
import { prepareAddress } from '../../protocols/server/listen-address.ts'
import type { NodeRuns } from '../node-runs.ts'
import { SIBLINGS_INTERVAL_MS } from './siblings.ts'

/**
 * Keeps a worker at the addresses that others know: the port of the seeds, and the admin listener. Only one worker
 * can have each, and a reload ends it. So all others keep trying to take them over.
 */
export class FirstAddresses {
  readonly #runs: NodeRuns
  readonly #servers: Server[] = []
  #isClosed = false

  constructor(runs: NodeRuns) {
    this.#runs = runs
  }

  /** `peerListen`: the addresses before the offset of this worker. */
  acceptPeers(peerListen: readonly string[]): void {
    const [own] = (this.#runs.current.transport?.localAddresses ?? []).map(parsePeerListenAddress)
    for (const { host, port } of peerListen.flatMap(parsePeerListenAddress)) {
      if (port === 0 || port === own?.[0].port) continue
      const server = createServer({ noDelay: true }, (socket) =>
        this.#runs.current.transport?.adopt(socket),
      )
      this.#servers.push(server.on('error', () => undefined).unref())
      void this.#keepTrying(() =>
        once(server.listen({ host, port, ipv6Only: true, exclusive: true }), 'listening'),
      )
    }
  }

  /** Resolves after the first attempt. */
  listenAdmin(address: string): Promise<void> {
    return this.#keepTrying(async () => {
      await prepareAddress(address)
      if (!this.#isClosed) await this.#runs.listen('listenAdmin', address)
    })
  }

  close(): void {
    this.#isClosed = true
    for (const server of this.#servers) server.close()
  }

  async #keepTrying(listen: () => Promise<unknown>): Promise<void> {
    if (this.#isClosed) return
    await listen().catch(() => {
      setTimeout(() => void this.#keepTrying(listen), SIBLINGS_INTERVAL_MS).unref()
    })
  }
}
