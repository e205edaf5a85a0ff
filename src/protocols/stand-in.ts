import type { Logger } from 'pino'
import { type StartProblem, standInMetrics } from '../telemetry/metrics/start-metrics.ts'
import { answer, type EndpointRequest, type HttpAnswer } from './envoy/server/http/endpoints.ts'
import { Http1Server } from './envoy/server/http/http1-server.ts'
import { answerProblem, answerStarted, json } from './envoy/server/http/node-endpoints.ts'
import { isFromBrowser, isLocalName } from './server/auth/browsers.ts'
import {
  type Certificate,
  type CertificateFiles,
  readCertificate,
} from './server/auth/certificate.ts'
import { isLocalAddress, listen, parseListenAddress } from './server/listen-address.ts'
import { problem } from './server/problem.ts'

export interface StandInAddress {
  readonly address: string
  readonly tls: CertificateFiles | undefined
}

/**
 * Answers at the HTTP addresses of a node that cannot start: probes, metrics, and the problem `not_started`
 * for everything else. It changes nothing, so it asks for no access token.
 */
export class StandIn {
  problem: StartProblem
  readonly #isWaitOver: () => boolean
  readonly #log: Logger
  readonly #metrics = standInMetrics(() => this.problem.cause)
  readonly #servers = new Map<string, Http1Server>()

  constructor(first: StartProblem, isWaitOver: () => boolean, log: Logger) {
    this.problem = first
    this.#isWaitOver = isWaitOver
    this.#log = log
  }

  /** Opens those that are not open yet. It leaves out one that cannot be used, which may be the very problem. */
  async listen(addresses: readonly StandInAddress[]): Promise<void> {
    for (const { address, tls } of addresses) {
      if (this.#servers.has(address)) continue
      try {
        // The certificate may be the problem, and probes still need an answer.
        const certificate = tls && (await readCertificate(tls).catch(() => undefined))
        const server = this.#createServer(address, certificate)
        await listen(server, address)
        this.#servers.set(address, server)
      } catch {
        // The node reports this when it gets as far.
      }
    }
  }

  /** Frees the addresses. `listen` opens them again. */
  async close(): Promise<void> {
    const servers = [...this.#servers.values()]
    this.#servers.clear()
    const closing = servers.map((server) => server.close())
    for (const { server } of servers) server.closeAllConnections()
    await Promise.all(closing)
  }

  #createServer(address: string, certificate: Certificate | undefined): Http1Server {
    const isLocal = isLocalAddress(parseListenAddress(address))
    const dependencies = {
      answer: (request: EndpointRequest) => this.#answer(request, isLocal),
      isDraining: () => false,
      onInternalError: (err: unknown) => this.#log.error({ event: 'internal_error', err }),
    }
    return new Http1Server(dependencies, certificate)
  }

  async #answer({ path = '', head }: EndpointRequest, isLocal: boolean): Promise<HttpAnswer> {
    switch (path.split('?')[0]) {
      case '/livez':
        return json(200, { live: true })
      case '/readyz':
        return json(503, { ready: false })
      case '/startupz':
        return answerStarted(this.#isWaitOver())
      case '/metrics':
        return answer(200, this.#metrics.contentType, await this.#metrics.metrics())
      default: {
        const { cause, detail } = this.problem
        // The detail quotes files, so other machines and web pages do not get it.
        const isOperator =
          isLocal && (!isFromBrowser(head.headers) || isLocalName(head.headers.host))
        const text = isOperator ? detail : `the node cannot start (${cause}): its log says why`
        return answerProblem(problem('not_started', text.replaceAll('\n', ' ')))
      }
    }
  }
}
