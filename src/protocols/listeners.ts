import { setTimeout as delay } from 'node:timers/promises'
import type { FastifyInstance } from 'fastify'
import { BearerTokens } from '../base/options/bearer-token.ts'
import { prepareValidation } from '../control/managed/entry-validation.ts'
import type { EnvoySettings } from './envoy/settings.ts'
import { buildAdminServer } from './http/admin-server.ts'
import { buildDataServer, type DataServerOptions } from './http/data-server.ts'
import { closeServer } from './http/draining.ts'
import { forEachRun, type ProtocolDependencies, type ProtocolServer } from './protocol-server.ts'
import { type Certificate, TLS_LISTENERS, type TlsListener } from './server/auth/certificate.ts'
import type { Credentials } from './server/auth/credentials.ts'
import type { DataAccess } from './server/auth/data-auth.ts'
import {
  type AccessOptions,
  type DataListener,
  isExposed,
  lacksCredentials,
} from './server/auth/listener-access.ts'
import { isLocalAddress, listen, parseListenAddress } from './server/listen-address.ts'

export interface ListenersOptions extends Omit<DataServerOptions, keyof DataAccess>, AccessOptions {
  /** The rule that counts the keys of Redis clients. Default: the only one that accepts limits. */
  readonly redisRule?: string | undefined
  readonly envoySettings: EnvoySettings
}

/** Time for load balancers to notice that this node is not ready. It still answers meanwhile. */
const DRAIN_MS = 1_000

const NOBODY: DataAccess = {
  tokens: { current: () => new BearerTokens([]), onChange: () => undefined },
}

/** The node's servers: one for each address. */
export class Listeners {
  readonly #dependencies: ProtocolDependencies
  readonly #options: ListenersOptions
  readonly #credentials: Credentials
  readonly #listeningServers: FastifyInstance[] = []
  readonly #protocolServers: ProtocolServer[] = []
  readonly #addressesForChecks: string[] = []
  #app: FastifyInstance | undefined
  #admin: FastifyInstance | undefined
  #isClosed = false

  constructor(
    dependencies: ProtocolDependencies,
    options: ListenersOptions,
    credentials: Credentials,
  ) {
    this.#dependencies = dependencies
    this.#options = options
    this.#credentials = credentials
  }

  /** Both are built at their first use: most nodes inside an application never need Fastify. */
  get app(): FastifyInstance {
    this.#app ??= this.#buildDataServer(undefined)
    return this.#app
  }

  get admin(): FastifyInstance {
    this.#admin ??= this.#buildAdminServer(undefined)
    return this.#admin
  }

  /** Each method adds a server, and returns its URL when it listens. */
  listen(address: string): Promise<string> {
    return this.#openForChecks('listen', address, () => this.#listenData(address))
  }

  listenAdmin(address: string): Promise<string> {
    return this.#dependencies.openings.add(this.#listenAdmin(address))
  }

  listenEnvoy(address: string): Promise<string> {
    return this.#openForChecks('rls', address, () => this.#listenEnvoy(address))
  }

  listenEnvoyHttp(address: string): Promise<string> {
    return this.#openForChecks('rlsHttp', address, () => this.#listenEnvoyHttp(address))
  }

  listenEnvoyMetrics(address: string): Promise<string> {
    return this.#dependencies.openings.add(this.#listenEnvoyMetrics(address))
  }

  listenRedis(address: string): Promise<string> {
    return this.#openForChecks('redis', address, () => this.#listenRedis(address))
  }

  /** Whether checks can arrive, and only from this machine or pod. */
  get isSidecar(): boolean {
    const addresses = this.#addressesForChecks
    return addresses.length > 0 && addresses.map(parseListenAddress).every(isLocalAddress)
  }

  async #openForChecks(
    listener: DataListener,
    address: string,
    open: () => Promise<string>,
  ): Promise<string> {
    if (lacksCredentials(listener, address, this.#options)) {
      throw new Error(
        `listen address "${address}": other machines can reach it, and without credentials everyone could read and refund keys; set dataTokenFile, or listen on 127.0.0.1 or a Unix socket. If the network admits only your callers, set openAccess`,
      )
    }
    const url = await this.#dependencies.openings.add(open())
    this.#addressesForChecks.push(address)
    return url
  }

  async #listenData(address: string): Promise<string> {
    const certificate = this.#certificateFor('listen', address)
    const isFirst = certificate === undefined && !this.#listeningServers.includes(this.app)
    const app = isFirst ? this.app : this.#buildDataServer(certificate)
    return this.#listen(app, address, this.#options.sharesDoors)
  }

  async #listenAdmin(address: string): Promise<string> {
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
    forEachRun(this.#dependencies, () => this.#dependencies.overview.showAdminUrl(url))
    return url
  }

  // Envoy and Redis are loaded on demand, because most nodes have no such clients.

  async #listenEnvoy(address: string): Promise<string> {
    const { openEnvoy } = await import('./envoy/open-envoy.ts')
    const certificate = this.#certificateFor('rls', address)
    const access = this.#accessForGateways(certificate)
    const server = openEnvoy(this.#dependencies, this.#options.envoySettings, certificate, access)
    return this.#listenWith(server, address)
  }

  async #listenEnvoyHttp(address: string): Promise<string> {
    const { openEnvoyHttp } = await import('./envoy/open-envoy.ts')
    const certificate = this.#certificateFor('listen', address)
    const { envoySettings, sharesDoors } = this.#options
    const access = isExposed('rlsHttp', address, this.#options) ? NOBODY : this.#access(certificate)
    const server = openEnvoyHttp(
      this.#dependencies,
      envoySettings,
      certificate,
      access,
      sharesDoors,
    )
    return this.#listenWith(server, address)
  }

  async #listenEnvoyMetrics(address: string): Promise<string> {
    const { openEnvoyMetrics } = await import('./envoy/open-envoy.ts')
    const certificate = this.#certificateFor('listen', address)
    const server = openEnvoyMetrics(this.#dependencies, this.#options.envoySettings, certificate)
    // Each worker has its own metrics.
    return this.#listenWith(server, address, false)
  }

  async #listenRedis(address: string): Promise<string> {
    const { openRedis } = await import('./redis/open-redis.ts')
    const certificate = this.#certificateFor('redis', address)
    const { tokens: dataTokens } = this.#accessForGateways(certificate)
    const tokens = () => this.#credentials.redisTokens ?? dataTokens?.current()
    const server = openRedis(
      this.#dependencies,
      { rule: this.#options.redisRule, tokens },
      certificate,
    )
    return this.#listenWith(server, address)
  }

  /** Workers share the addresses of servers for clients. */
  #listenWith(
    protocolServer: ProtocolServer,
    address: string,
    isShared = this.#options.sharesDoors,
  ): Promise<string> {
    this.#assertOpen(address)
    this.#protocolServers.push(protocolServer)
    this.#credentials.addServer(protocolServer.server)
    return listen(protocolServer, address, isShared)
  }

  #listen(app: FastifyInstance, address: string, isShared = false): Promise<string> {
    this.#assertOpen(address)
    // Registered before the first `await`, because two servers may be started at the same time.
    this.#listeningServers.push(app)
    this.#credentials.addServer(app.server)
    return listen(app, address, isShared)
  }

  #assertOpen(address: string): void {
    if (this.#isClosed) throw new Error(`cannot listen at "${address}": the node is closed`)
  }

  #buildDataServer(certificate: Certificate | undefined): FastifyInstance {
    const options = { ...this.#options, ...this.#access(certificate), certificate }
    return buildDataServer(this.#dependencies, options)
  }

  #access(certificate: Certificate | undefined): DataAccess {
    const credentials = this.#credentials
    const { dataTokens: first } = credentials
    const tokens = first && {
      current: () => credentials.dataTokens ?? first,
      onChange: (listener: () => void) => credentials.onTokensRenewed(listener),
    }
    return { tokens, isOpen: this.#options.openAccess || certificate?.requestCert }
  }

  /** Some gateways can show a certificate, but cannot send a token. */
  #accessForGateways(certificate: Certificate | undefined): DataAccess {
    return certificate?.requestCert ? { isOpen: true } : this.#access(certificate)
  }

  #buildAdminServer(certificate: Certificate | undefined): FastifyInstance {
    const { adminTokens: tokens } = this.#credentials
    const current = tokens && (() => this.#credentials.adminTokens ?? tokens)
    const admin = buildAdminServer(this.#dependencies, { tokens: current, certificate })
    // A change would be lost with a run that is being replaced.
    admin.addHook('onRequest', ({ method }, _reply, done) => {
      const restart = method === 'GET' ? undefined : this.#dependencies.runs?.restart()
      if (restart === undefined) done()
      else void restart.then(() => done())
    })
    return admin
  }

  /** Unix sockets do not use TLS: their file permissions say who may connect. */
  #certificateFor(name: TlsListener, address: string): Certificate | undefined {
    const { tlsListeners = TLS_LISTENERS } = this.#options
    const isTcp = parseListenAddress(address).type === 'tcp'
    return isTcp && tlsListeners.includes(name) ? this.#credentials.certificate : undefined
  }

  /** See `WeirNode.drain`. */
  drain(): void {
    this.#dependencies.draining.begin()
  }

  /** Answers the requests in flight, and closes all servers. Call `drain` before. */
  async close(): Promise<void> {
    this.#isClosed = true
    if (this.#addressesForChecks.length > 0) await delay(DRAIN_MS)
    const servers = new Set([this.#app, this.#admin, ...this.#listeningServers])
    await Promise.all([
      ...[...servers].map((server) => server && closeServer(server)),
      ...this.#protocolServers.map((server) => server.close()),
    ])
  }
}
