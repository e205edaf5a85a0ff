import type { Server } from 'node:net'
import type { FastifyInstance } from 'fastify'
import type { BearerTokens } from '../base/options/bearer-token.ts'
import { prepareValidation } from '../control/managed/entry-validation.ts'
import type { AdminServerDependencies } from './http/admin-dependencies.ts'
import { buildAdminServer } from './http/admin-server.ts'
import { buildDataServer, type DataServerOptions } from './http/data-server.ts'
import { closeServer } from './http/draining.ts'
import { type Certificate, TLS_LISTENERS, type TlsListener } from './server/auth/certificate.ts'
import type { Credentials } from './server/auth/credentials.ts'
import {
  isLocalAddress,
  type Listener,
  listen,
  parseListenAddress,
} from './server/listen-address.ts'

/** A server for another protocol than that of the data and admin servers. */
export interface ProtocolServer extends Listener {
  readonly server: Server
  /** Resolves when all connections are closed. */
  close(): Promise<void>
}

export interface ListenersOptions extends DataServerOptions {
  /** Default: all. */
  readonly tlsListeners?: readonly TlsListener[]
}

/** The node's servers: one for each address. */
export class Listeners {
  readonly app: FastifyInstance
  readonly admin: FastifyInstance
  readonly #dependencies: AdminServerDependencies
  readonly #options: ListenersOptions
  readonly #credentials: Credentials
  readonly #listeningServers: FastifyInstance[] = []
  readonly #protocolServers: ProtocolServer[] = []

  constructor(
    dependencies: AdminServerDependencies,
    options: ListenersOptions,
    credentials: Credentials,
  ) {
    this.#dependencies = dependencies
    this.#options = options
    this.#credentials = credentials
    this.app = buildDataServer(dependencies, options)
    this.admin = this.#buildAdminServer(undefined)
  }

  get isListening(): boolean {
    return this.#listeningServers.length + this.#protocolServers.length > 0
  }

  /** The tokens of Redis clients at present. Undefined if they need none. */
  get redisTokens(): BearerTokens | undefined {
    return this.#credentials.redisTokens
  }

  async listen(address: string): Promise<string> {
    const certificate = this.#certificateFor('listen', address)
    const isFirst = certificate === undefined && !this.#listeningServers.includes(this.app)
    const app = isFirst
      ? this.app
      : buildDataServer(this.#dependencies, { ...this.#options, certificate })
    return this.#listen(app, address, this.#options.sharesDoors)
  }

  async listenAdmin(address: string): Promise<string> {
    if (
      this.#credentials.adminTokens === undefined &&
      !isLocalAddress(parseListenAddress(address))
    ) {
      throw new Error(
        `admin address "${address}": other machines can reach it, and without a token everyone could read and reset keys; set a token file, or listen on 127.0.0.1 or a Unix socket`,
      )
    }
    prepareValidation(this.#dependencies.limits)
    const certificate = this.#certificateFor('admin', address)
    const url = await this.#listen(
      certificate === undefined ? this.admin : this.#buildAdminServer(certificate),
      address,
    )
    this.#dependencies.overview.admin = url
    return url
  }

  /** Starts a server for another protocol. It is also for clients, so workers share its address. */
  listenWith(
    name: 'rls' | 'redis',
    createServer: (certificate: Certificate | undefined) => ProtocolServer,
    address: string,
  ): Promise<string> {
    const protocolServer = createServer(this.#certificateFor(name, address))
    this.#protocolServers.push(protocolServer)
    this.#credentials.addServer(protocolServer.server)
    return listen(protocolServer, address, this.#options.sharesDoors)
  }

  #listen(app: FastifyInstance, address: string, isShared = false): Promise<string> {
    // Registered before the first `await`, because two servers may be started at the same time.
    this.#listeningServers.push(app)
    this.#credentials.addServer(app.server)
    return listen(app, address, isShared)
  }

  #buildAdminServer(certificate: Certificate | undefined): FastifyInstance {
    const { adminTokens: tokens } = this.#credentials
    const current = tokens && (() => this.#credentials.adminTokens ?? tokens)
    return buildAdminServer(this.#dependencies, { tokens: current, certificate })
  }

  /** Unix sockets do not use TLS: their file permissions say who may connect. */
  #certificateFor(name: TlsListener, address: string): Certificate | undefined {
    const { tlsListeners = TLS_LISTENERS } = this.#options
    const isTcp = parseListenAddress(address).type === 'tcp'
    return isTcp && tlsListeners.includes(name) ? this.#credentials.certificate : undefined
  }

  renewCredentials(): Promise<void> {
    return this.#credentials.renew()
  }

  async close(): Promise<void> {
    const servers = new Set([this.app, this.admin, ...this.#listeningServers])
    await Promise.all([
      ...[...servers].map((server) => closeServer(server)),
      ...this.#protocolServers.map((server) => server.close()),
    ])
    this.#credentials.close()
  }
}
