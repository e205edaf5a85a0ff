import { createServer, type IncomingMessage, type Server } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { ListenOptions } from 'node:net'
import type { Certificate } from '../../../server/auth/certificate.ts'
import { answerHalfClosed, sendAhead } from '../../../server/callers/half-closed-http.ts'
import type { LateCallers } from '../../../server/callers/late-callers.ts'
import { connections } from '../../../server/connections.ts'
import { openServer } from '../../../server/open-server.ts'
import {
  HANDSHAKE_TIMEOUT_MS,
  HEADER_BYTES_MAX,
  HEADERS_TIMEOUT_MS,
  KEEP_ALIVE_MS,
  REQUEST_TIMEOUT_MS,
  SERVER_CLOSE_TIMEOUT_MS,
  TIMEOUT_CHECK_INTERVAL_MS,
} from '../../../server/resource-limits.ts'
import type { EndpointRequest, HttpAnswer } from './endpoints.ts'

export interface Http1Dependencies {
  readonly answer: (request: EndpointRequest) => Promise<HttpAnswer>
  readonly isDraining: () => boolean
  /** Called for every error that is a bug in this program. */
  readonly onInternalError: (error: unknown) => void
  /** Absent: no call is late. */
  readonly lateCallers?: LateCallers
}

const HTTP1_OPTIONS = {
  headersTimeout: HEADERS_TIMEOUT_MS,
  requestTimeout: REQUEST_TIMEOUT_MS,
  connectionsCheckingInterval: TIMEOUT_CHECK_INTERVAL_MS,
  keepAliveTimeout: KEEP_ALIVE_MS,
  maxHeaderSize: HEADER_BYTES_MAX,
}

/** @throws Error at the end of a body that is late, if its caller has left. So the call is not decided. */
async function* bodyOf(request: IncomingMessage, lateCallers?: LateCallers): AsyncIterable<Buffer> {
  const { socket } = request
  yield* request
  if (!lateCallers?.isLate(socket)) return
  const listens = await lateCallers.stillListens(socket, () => sendAhead(socket))
  if (!listens) throw new Error('the caller has left')
}

/** Answers the few requests of HTTP/1 that envoyproxy/ratelimit knows. */
export class Http1Server {
  readonly server: Server

  /** `protocols`: what the server offers in a TLS handshake. */
  constructor(
    { answer, isDraining, onInternalError, lateCallers }: Http1Dependencies,
    certificate: Certificate | undefined,
    protocols = ['http/1.1'],
  ) {
    const tls = { handshakeTimeout: HANDSHAKE_TIMEOUT_MS, ALPNProtocols: protocols }
    this.server =
      certificate === undefined
        ? createServer(HTTP1_OPTIONS)
        : createTlsServer({ ...HTTP1_OPTIONS, ...certificate, ...tls })
    connections.addServer(this.server)
    answerHalfClosed(this.server)
    lateCallers?.addServer(this.server)
    this.server.on('request', (request, response) => {
      const { socket } = request
      answer({
        method: request.method,
        path: request.url,
        head: request,
        body: bodyOf(request, lateCallers),
      }).then(
        ({ status, headers, body }) => {
          if (isDraining()) response.shouldKeepAlive = false
          response.writeHead(status, headers).end(body)
        },
        (error) => {
          // The client has cut the connection.
          if (!socket.writable) return
          onInternalError(error)
          response.writeHead(500).end()
        },
      )
    })
  }

  /** Returns the URL of the server, with the port in use, or the path of its Unix socket. */
  listen(options: ListenOptions): Promise<string> {
    return openServer(this.server, options, 'setSecureContext' in this.server ? 'https' : 'http')
  }

  /** Stops listening at once, and closes the connections when their requests are answered. */
  async close(): Promise<void> {
    const deadline = setTimeout(() => this.server.closeAllConnections(), SERVER_CLOSE_TIMEOUT_MS)
    await new Promise((resolve) => this.server.close(resolve))
    clearTimeout(deadline)
  }
}
