import type { Server } from 'node:http'
import { isIP, type ListenOptions, type Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { Tracing } from '../../../telemetry/tracing/tracing.ts'
import type { Certificate } from '../../server/auth/certificate.ts'
import type { DataAuth } from '../../server/auth/data-auth.ts'
import type { LateCallers } from '../../server/callers/late-callers.ts'
import { HEADERS_TIMEOUT_MS, SERVER_CLOSE_TIMEOUT_MS } from '../../server/resource-limits.ts'
import type { RateLimitService } from '../protocol.ts'
import type { QuotaService } from '../quota-protocol.ts'
import { HealthChecks } from './health-checks.ts'
import { answerHttp, type EndpointRequest } from './http/endpoints.ts'
import { Http1Server } from './http/http1-server.ts'
import { type ConnectionAge, Http2Connections } from './http2/http2-connections.ts'
import { QuotaStreams } from './quota-streams.ts'
import { StreamHandler } from './stream-handler.ts'

export interface RateLimitServerDependencies {
  readonly service: RateLimitService
  /** Absent: every caller is accepted. */
  readonly auth?: DataAuth | undefined
  /** A name or address that the certificates of clients must have. Absent: any. */
  readonly clientName?: string | undefined
  /** Absent: the quota protocol is answered with UNIMPLEMENTED. */
  readonly quotas?: QuotaService | undefined
  /** Absent: connections of HTTP/2 stay open. */
  readonly connectionAge?: ConnectionAge | undefined
  /** Whether the node is being taken out of service. It still answers. */
  readonly isDraining: () => boolean
  /** Called for every error that is a bug in this program. */
  readonly onInternalError: (error: unknown) => void
  /** Absent: nothing is traced. */
  readonly tracing?: Tracing | undefined
  /** Absent: no call is late. */
  readonly lateCallers?: LateCallers
}

/** Answers Envoy's rate limit protocol: gRPC, and a few HTTP/1 requests at the same port. */
export class RateLimitServer {
  readonly server: Server
  readonly #dependencies: RateLimitServerDependencies
  readonly #health: HealthChecks
  readonly #quotaStreams: QuotaStreams
  readonly #http1: Http1Server
  readonly #http2Connections: Http2Connections
  /** Connections that have not sent anything. */
  readonly #silentSockets = new Set<Socket>()

  constructor(dependencies: RateLimitServerDependencies, certificate: Certificate | undefined) {
    this.#dependencies = dependencies
    this.#health = new HealthChecks(this.#isServing)
    const { service, auth, quotas, onInternalError, tracing } = dependencies
    const streams = new StreamHandler({
      service,
      auth,
      health: this.#health,
      isServing: this.#isServing,
      onInternalError,
      tracing,
    })
    this.#quotaStreams = new QuotaStreams(quotas, auth, onInternalError)
    this.#http2Connections = new Http2Connections(
      {
        onOpen: (stream, socket) => {
          this.#quotaStreams.onOpen(stream, socket)
          if (stream.reader === undefined) streams.refuseUnknownMethod(stream)
        },
        onRequest: streams.onRequest,
      },
      dependencies.connectionAge,
      dependencies.lateCallers,
    )
    const answer = (request: EndpointRequest) => answerHttp(request, service, this.#isServing, auth)
    this.#http1 = new Http1Server({ ...dependencies, answer }, certificate, ['h2', 'http/1.1'])
    this.server = this.#http1.server
    this.#shareConnections(certificate === undefined ? 'connection' : 'secureConnection')
  }

  /** Returns the URL of the server, with the port in use, or the path of its Unix socket. */
  listen(options: ListenOptions): Promise<string> {
    return this.#http1.listen(options)
  }

  /** Stops listening, and closes the connections when their calls are answered. */
  async close(): Promise<void> {
    const closed = this.#http1.close()
    for (const socket of this.#silentSockets) socket.destroy()
    this.#health.close()
    this.#quotaStreams.close()
    await this.#http2Connections.close(SERVER_CLOSE_TIMEOUT_MS)
    await closed
  }

  readonly #isServing = (): boolean =>
    this.#dependencies.service.isServing && !this.#dependencies.isDraining()

  /** Gives the connections of HTTP/1 to the server's own listener, and the others to HTTP/2. */
  #shareConnections(event: 'connection' | 'secureConnection'): void {
    const { server } = this
    const { clientName } = this.#dependencies
    // The first listener counts the connection.
    const [, serveHttp1] = server.listeners(event)
    if (serveHttp1 === undefined) throw new Error(`the server does not listen to "${event}"`)
    server.off(event, serveHttp1 as () => void)
    server.on(event, (socket: Socket) => {
      // A TLS handshake can end after the server has closed.
      if (!server.listening || (clientName && !hasName(socket as TLSSocket, clientName))) {
        socket.destroy()
        return
      }
      this.#silentSockets.add(socket)
      socket.once('close', () => this.#silentSockets.delete(socket))
      detectHttp2(socket, HEADERS_TIMEOUT_MS, (isHttp2) => {
        this.#silentSockets.delete(socket)
        if (isHttp2) this.#http2Connections.add(socket)
        else serveHttp1.call(server, socket)
      })
    })
  }
}

function hasName(socket: TLSSocket, name: string): boolean {
  const certificate = socket.getPeerX509Certificate()
  const found = isIP(name)
    ? certificate?.checkIP(name)
    : certificate?.checkHost(name, { subject: 'never' })
  return found !== undefined
}

/** The first bytes of every HTTP/2 connection. No method of HTTP/1 begins like this. */
const HTTP2_START = Buffer.from('PRI')

/**
 * Reads the first bytes of a connection and puts them back. Calls `onDetected` with true if the
 * client speaks HTTP/2. So both versions share a port, also without TLS, where clients do not
 * negotiate the version.
 */
function detectHttp2(
  socket: Socket,
  timeoutMs: number,
  onDetected: (isHttp2: boolean) => void,
): void {
  const destroy = () => socket.destroy()
  const detect = () => {
    const start: Buffer | null = socket.read()
    if (start === null) return
    socket.unshift(start)
    const isPrefix = start.length < HTTP2_START.length && HTTP2_START.indexOf(start) === 0
    if (isPrefix) return
    socket.off('readable', detect).setTimeout(0)
    for (const event of ['end', 'error', 'timeout']) socket.off(event, destroy)
    onDetected(start.subarray(0, HTTP2_START.length).equals(HTTP2_START))
  }
  socket.setTimeout(timeoutMs).on('readable', detect)
  for (const event of ['end', 'error', 'timeout']) socket.on(event, destroy)
}
