import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import type { Logger } from 'pino'
import { parsePeerListenAddress } from '../../../cluster/libp2p/discovery/peer-address.ts'
import { hasCode } from '../../base/data-file.ts'
import { prepareAddress } from '../../protocols/server/listen-address.ts'
import type { NodeRuns } from '../node-runs.ts'
import { SIBLINGS_INTERVAL_MS } from './siblings.ts'

/**
 * Keeps a worker at the addresses that others know: the port of the seeds, and the admin listener. Only one worker
 * can have each, and a reload ends it. So all others keep trying to take them over.
 */
export class FirstAddresses {
  readonly #runs: NodeRuns
  readonly #log: Logger
  readonly #servers: Server[] = []
  #isClosed = false

  constructor(runs: NodeRuns, log: Logger) {
    this.#runs = runs
    this.#log = log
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
      const listen = () =>
        once(server.listen({ host, port, ipv6Only: true, exclusive: true }), 'listening')
      // The node listens at the same host, so only a family of addresses can be missing.
      void this.#keepTrying(listen, () => undefined)
    }
  }

  /** Resolves after the first attempt. */
  listenAdmin(address: string): Promise<void> {
    const listen = async () => {
      await prepareAddress(address)
      if (!this.#isClosed) await this.#runs.listen('listenAdmin', address)
    }
    const report = (err: unknown) =>
      this.#log.error(
        { event: 'start_problem', cause: 'files', err },
        `admin: ${address} cannot be used`,
      )
    return this.#keepTrying(listen, report)
  }

  close(): void {
    this.#isClosed = true
    for (const server of this.#servers) server.close()
  }

  async #keepTrying(
    listen: () => Promise<unknown>,
    onError: (error: unknown) => void,
  ): Promise<void> {
    if (this.#isClosed) return
    await listen().catch((error: unknown) => {
      if (this.#isClosed) return
      if (!hasCode(error, ['EADDRINUSE'])) return onError(error)
      setTimeout(() => void this.#keepTrying(listen, onError), SIBLINGS_INTERVAL_MS).unref()
    })
  }
}
