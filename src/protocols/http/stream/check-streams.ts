import type { IncomingHttpHeaders, Server } from 'node:http'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { ClientAddressReader } from '../../server/auth/client-address.ts'
import { type DataAuth, TOKEN_HEADER } from '../../server/auth/data-auth.ts'
import { connections } from '../../server/connections.ts'
import type { Shedding } from '../../server/overload/shedding.ts'
import { RequestHead } from '../../server/overload/tenant-key.ts'
import { problem } from '../../server/problem.ts'
import {
  KEEP_ALIVE_MS,
  SERVER_CLOSE_TIMEOUT_MS,
  STREAMED_CHECK_REQUESTS,
  TENANT_CHECK_TIME,
} from '../../server/resource-limits.ts'
import { addRoute } from '../add-route.ts'
import { type Draining, sendDrainingError } from '../draining.ts'
import { sendProblem } from '../errors/send-problem.ts'
import { CheckStream, type CheckStreamDependencies } from './check-stream.ts'
import { STREAM_PATH, STREAM_PROTOCOL } from './protocol.ts'
import { readDirectly } from './read-directly.ts'
import { isUpgrading, mayOpenStreams, routeUpgrades } from './upgrade.ts'

export interface CheckStreamsDependencies
  extends Omit<CheckStreamDependencies, 'isShed' | 'lateCallers'> {
  readonly shedding: Shedding
  readonly draining: Draining
  readonly clientAddress: ClientAddressReader
  readonly auth: DataAuth
}

const SWITCHING = [
  'HTTP/1.1 101 Switching Protocols',
  'Connection: Upgrade',
  `Upgrade: ${STREAM_PROTOCOL}`,
  `Keep-Alive: timeout=${KEEP_ALIVE_MS / 1_000}`,
  '\r\n',
].join('\r\n')

const NO_UPGRADE = problem(
  'invalid_request',
  `This path opens a stream of checks: send "Connection: Upgrade" and "Upgrade: ${STREAM_PROTOCOL}", and let proxies pass them on.`,
)

export function addStreamRoute(app: FastifyInstance, { streams }: { streams: CheckStreams }): void {
  addRoute(app, 'GET', STREAM_PATH, {
    summary: 'Turn the connection into a stream of checks',
    handler: (request, reply) => streams.open(request, reply),
  })
}

/** The check streams of one server. They open and end like its other connections. */
export class CheckStreams {
  readonly #server: Server
  readonly #dependencies: CheckStreamsDependencies
  readonly #streams = new Set<CheckStream>()
  /** For each stream, the header fields with its token. */
  readonly #tokenHeaders = new WeakMap<CheckStream, IncomingHttpHeaders>()
  #idleTimer: NodeJS.Timeout | undefined

  constructor(app: FastifyInstance, dependencies: CheckStreamsDependencies) {
    this.#server = app.server
    this.#dependencies = dependencies
    routeUpgrades(app.server)
    dependencies.draining.onBegin(() => {
      for (const stream of this.#streams) stream.askToEnd()
    })
    dependencies.auth.tokens?.onChange(() => {
      for (const stream of this.#streams) this.#closeIfUnauthorized(stream)
    })
    app.addHook('preClose', async () => this.#close())
  }

  /** Whether a client should ask for a stream. */
  get isOffered(): boolean {
    return !this.#dependencies.draining.active && mayOpenStreams(this.#server)
  }

  open({ raw: request }: FastifyRequest, reply: FastifyReply): void {
    if (!isUpgrading(request)) {
      sendProblem(reply, NO_UPGRADE)
      return
    }
    const { checks, headers, onInternalError, shedding, clientAddress } = this.#dependencies
    const { socket } = request
    reply.hijack()
    if (!this.isOffered) {
      sendDrainingError(request, reply.raw)
      return
    }
    if (socket.destroyed) return
    reply.raw.detachSocket(socket)
    socket.write(SWITCHING)
    const tenant = shedding.tenants?.identify(new RequestHead(request, clientAddress))
    const stream = new CheckStream(socket, {
      checks,
      recentChecks: this.#dependencies.recentChecks,
      headers,
      onInternalError,
      lateCallers: shedding.lateCallers,
      isShed: (priority) =>
        shedding.rejectsOrCharges(priority, tenant, TENANT_CHECK_TIME, STREAMED_CHECK_REQUESTS),
    })
    readDirectly(socket)
    connections.setBusyTest(socket, () => stream.isBusy)
    this.#streams.add(stream)
    socket.once('close', () => this.#streams.delete(stream))
    this.#idleTimer ??= setInterval(() => this.#cutIdle(), KEEP_ALIVE_MS).unref()
    const { authorization, [TOKEN_HEADER]: token } = request.headers
    this.#tokenHeaders.set(stream, { authorization, [TOKEN_HEADER]: token })
    // The tokens may have changed while hooks of the program ran.
    this.#closeIfUnauthorized(stream)
  }

  #closeIfUnauthorized(stream: CheckStream): void {
    const { auth } = this.#dependencies
    if (!auth.accepts(this.#tokenHeaders.get(stream) ?? {})) stream.close()
  }

  /** Also cuts streams whose client sends no complete line, or reads no answers. */
  #cutIdle(): void {
    const nowMs = performance.now()
    for (const stream of this.#streams) if (stream.idleMs(nowMs) >= KEEP_ALIVE_MS) stream.destroy()
  }

  #close(): void {
    clearInterval(this.#idleTimer)
    if (this.#streams.size === 0) return
    for (const stream of this.#streams) stream.close()
    setTimeout(() => {
      for (const stream of this.#streams) stream.destroy()
    }, SERVER_CLOSE_TIMEOUT_MS).unref()
  }
}
