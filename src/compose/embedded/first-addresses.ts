import { once } from 'node:events'
import { createServer, type Server } from 'node:net'
import type { Logger } from 'pino'
import {
  formatPeerAddress,
  type PeerAddress,
  parsePeerListenAddress,
} from '../../../cluster/libp2p/discovery/peer-address.ts'
import { hasCode } from '../../base/data-file.ts'
import { prepareAddress } from '../../protocols/server/listen-address.ts'
import type { NodeRuns } from '../node-runs.ts'
import { SIBLINGS_INTERVAL_MS } from './siblings.ts'

/** Where a process of this machine reaches one that listens on all interfaces. */
const LOOPBACK_HOSTS = new Map([
  ['0.0.0.0', '127.0.0.1'],
  ['::', '::1'],
])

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

  /**
   * `peerListen`: the addresses before the offset of this worker. `isGiven`: whether the application has named them.
   * A default port may be that of another application.
   */
  acceptPeers(peerListen: readonly string[], isGiven: boolean): void {
    const [own] = (this.#runs.current.transport?.localAddresses ?? []).map(parsePeerListenAddress)
    for (const [at, address] of peerListen.flatMap(parsePeerListenAddress).entries()) {
      const { host, port } = address
      if (port === 0 || port === own?.[0].port) continue
      const server = createServer({ noDelay: true }, (socket) =>
        this.#runs.current.transport?.adopt(socket),
      )
      this.#servers.push(server.on('error', () => undefined).unref())
      const listen = () =>
        once(server.listen({ host, port, ipv6Only: true, exclusive: true }), 'listening')
      const onTaken = isGiven && at === 0 ? () => this.#joinHolder(address) : undefined
      // The node listens at the same host, so only a family of addresses can be missing.
      void this.#keepTrying(listen, () => undefined, onTaken)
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

  /**
   * Between two workers, the port is free for a moment. A node on this machine that has it as its seed takes it then,
   * finds only itself, and would admit the limits a second time. So the port is a seed of the workers, too.
   */
  #joinHolder(address: PeerAddress): void {
    const { transport, protocols } = this.#runs.current
    // A stranger at the port must not delay the application.
    if (!protocols.status.hasStarted) return
    const host = LOOPBACK_HOSTS.get(address.host) ?? address.host
    transport?.join(formatPeerAddress({ ...address, host, peer: undefined }))
  }

  async #keepTrying(
    listen: () => Promise<unknown>,
    onError: (error: unknown) => void,
    onTaken?: () => void,
  ): Promise<void> {
    if (this.#isClosed) return
    await listen().catch((error: unknown) => {
      if (this.#isClosed) return
      if (!hasCode(error, ['EADDRINUSE'])) return onError(error)
      onTaken?.()
      const again = () => void this.#keepTrying(listen, onError, onTaken)
      setTimeout(again, SIBLINGS_INTERVAL_MS).unref()
    })
  }
}
