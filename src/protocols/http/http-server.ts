import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { AjvCompiler, type ValidatorFactory } from '@fastify/ajv-compiler'
import type { Serializer, SerializerFactory } from '@fastify/fast-json-stringify-compiler'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type { ValidateFunction } from 'ajv'
import Fastify, {
  type FastifyBaseLogger,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  type FastifyServerOptions,
} from 'fastify'
import { KEY_BYTES_MAX } from '../../core/limiter/check.ts'
import type { Checks } from '../../runtime/checks/checks.ts'
import type { Status } from '../../runtime/status/status.ts'
import type { Metrics } from '../../telemetry/metrics/metrics.ts'
import type { Tracing } from '../../telemetry/tracing/tracing.ts'
import type { Certificate } from '../server/auth/certificate.ts'
import type { ProxyMatcher } from '../server/auth/trusted-proxies.ts'
import { answerHalfClosed } from '../server/callers/half-closed-http.ts'
import { connections } from '../server/connections.ts'
import type { Openings } from '../server/openings.ts'
import type { Shedding } from '../server/overload/shedding.ts'
import {
  HANDSHAKE_TIMEOUT_MS,
  HEADER_BYTES_MAX,
  HEADERS_TIMEOUT_MS,
  KEEP_ALIVE_MS,
  REQUEST_TIMEOUT_MS,
  TIMEOUT_CHECK_INTERVAL_MS,
  UPLOAD_IDLE_MS,
} from '../server/resource-limits.ts'
import { addScope } from './add-route.ts'
import type { Draining } from './draining.ts'
import {
  clientErrorHandler,
  createErrorHandler,
  type InternalErrorListener,
} from './errors/error-handler.ts'
import { RouteTable } from './route-table.ts'
import { addHealthRoutes } from './routes/health.ts'
import { serializerCompilerOf } from './serializers.ts'
import { OrdinaryRequest } from './stream/upgrade.ts'
import { VALIDATOR_OPTIONS } from './validator-options.ts'

export interface HttpServerDependencies {
  readonly checks: Checks
  readonly status: Status
  readonly metrics: Metrics
  /** Shared by all servers of a node. */
  readonly draining: Draining
  readonly openings: Openings
  /** Whether the node wants calls of Envoy. */
  readonly isServingEnvoy: () => boolean
  /** Shared by all data servers of a node. */
  readonly shedding: Shedding
  readonly onInternalError: InternalErrorListener
  /** Absent: nothing is traced. */
  readonly tracing?: Tracing | undefined
}

/** A Fastify instance that knows the types of its TypeBox schemas. */
export type HttpServer = FastifyInstance<
  Server,
  IncomingMessage,
  ServerResponse,
  FastifyBaseLogger,
  TypeBoxTypeProvider
>

type MalformedPathHandler = (
  request: FastifyRequest,
  reply: FastifyReply,
) => Promise<void> | undefined

export interface HttpServerOptions {
  /** Sets `request.ip` for routes that programs add to `node.app`. Absent: no proxy is trusted. */
  readonly isTrustedProxy?: ProxyMatcher | undefined
  /**
   * Names this server and says what the other one serves. Shown to clients that ask for an unknown
   * path.
   */
  readonly serverDescription: string
  /** Answers requests whose path is not percent-encoded UTF-8. Absent, or undefined: 400. */
  readonly onMalformedPath?: MalformedPathHandler | undefined
  /** If given, the server speaks TLS. */
  readonly certificate?: Certificate | undefined
  /** Whether other processes listen on the same address. Such a server does not expose metrics. */
  readonly isShared?: boolean | undefined
  /** The route whose bodies can be sent for longer than other requests may take. */
  readonly uploadPath?: string
}

/** Bytes of the percent-encoding of one byte (`%2F`). */
const PERCENT_ENCODED_BYTES = 3

/**
 * Builds what all servers have in common: limits, strict validation, problem details for errors,
 * and health. To keep requests fast there are no hooks, decorators or request logs beyond what a
 * route needs.
 */
export function buildHttpServer(
  dependencies: HttpServerDependencies,
  addRoutes: (app: HttpServer) => void,
  {
    serverDescription,
    isTrustedProxy,
    onMalformedPath,
    certificate,
    isShared = false,
    uploadPath,
  }: HttpServerOptions,
): HttpServer {
  const onError = createErrorHandler(dependencies.onInternalError)
  const app = createFastifyServer(certificate, {
    logger: false,
    requestTimeout: uploadPath === undefined ? REQUEST_TIMEOUT_MS : 0,
    keepAliveTimeout: KEEP_ALIVE_MS,
    exposeHeadRoutes: false,
    trustProxy: isTrustedProxy ?? false,
    return503OnClosing: false,
    routerOptions: { maxParamLength: KEY_BYTES_MAX * PERCENT_ENCODED_BYTES },
    schemaController: { compilersFactory: LAZY_COMPILERS },
    ajv: { customOptions: VALIDATOR_OPTIONS },
    frameworkErrors: (error, request, reply) => {
      const isMalformedPath = error.code === 'FST_ERR_BAD_URL'
      const response = isMalformedPath ? onMalformedPath?.(request, reply) : undefined
      if (response === undefined) onError(error, request, reply)
      else response.catch((cause) => onError(cause, request, reply))
    },
    clientErrorHandler,
  })
  if (uploadPath !== undefined) limitRequestTimes(app, uploadPath)
  connections.addServer(app.server, () =>
    dependencies.metrics.rejectedRequests.countShed('connections'),
  )
  // By default, Node ignores headers after the first 2000. A client could send so many that those
  // of the proxy are ignored.
  app.server.maxHeadersCount = 0
  answerHalfClosed(app.server)
  app.setErrorHandler(onError)
  discardBodies(app)

  const routeTable = new RouteTable(app, serverDescription)
  addRoutes(app)
  addScope(app, addHealthRoutes, { ...dependencies, isShared })
  routeTable.protectFixedPaths(app)
  dependencies.draining.addServer(app.server)
  return app
}

const SERVER_OPTIONS = {
  IncomingMessage: OrdinaryRequest,
  headersTimeout: HEADERS_TIMEOUT_MS,
  connectionsCheckingInterval: TIMEOUT_CHECK_INTERVAL_MS,
  maxHeaderSize: HEADER_BYTES_MAX,
} as const

/**
 * HTTP, or HTTPS if there is a certificate. Only clients see the difference, so both have one type.
 */
function createFastifyServer(
  certificate: Certificate | undefined,
  options: FastifyServerOptions,
): HttpServer {
  const limited = {
    ...options,
    http: SERVER_OPTIONS,
    https: certificate && {
      ...SERVER_OPTIONS,
      ...certificate,
      handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
    },
  }
  return Fastify(limited as FastifyServerOptions)
}

/** Only routes that add a parser read bodies; the others discard them. */
function discardBodies(app: FastifyInstance): void {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_request, payload, done) => {
    payload.resume()
    done(null)
  })
}

/** Shared by all servers of the process, because it caches the validator of each schema. */
let buildEagerValidator: ReturnType<typeof AjvCompiler> | undefined

/**
 * Compilers that wait until a route is used for the first time. Most routes are for operators, who
 * may never use them, and compiling all schemas takes a third of a node's start.
 *
 * Schemas must be constants. The cache keeps each schema object, so a schema that is created for
 * each server would leak.
 */
const LAZY_COMPILERS: {
  readonly buildValidator: ValidatorFactory
  readonly buildSerializer: SerializerFactory
} = {
  buildValidator(...options) {
    buildEagerValidator ??= AjvCompiler()
    const compile = buildEagerValidator(...options)
    return (route) => {
      let compiled: ValidateFunction | undefined
      const validate = ((data: unknown) => {
        compiled ??= compile(route) as ValidateFunction
        const isValid = compiled(data)
        validate.errors = compiled.errors ?? null
        return isValid
      }) as ValidateFunction
      return validate
    }
  },
  buildSerializer(...options) {
    const compile = serializerCompilerOf(...options)
    return (route) => {
      let compiled: Serializer | undefined
      return (body: unknown) => {
        compiled ??= compile(route)
        return compiled(body)
      }
    }
  },
}

/**
 * Limits the time for the body of each request. The limit of Node is for all requests of a server,
 * but an upload to `uploadPath` can take any time. It is only cut when no more bytes arrive.
 */
function limitRequestTimes(app: FastifyInstance, uploadPath: string): void {
  app.addHook('onRequest', (request, _reply, done) => {
    const { raw, headers, routeOptions } = request
    const hasBody = 'content-length' in headers || 'transfer-encoding' in headers
    // Requests that are injected instead of received have no such property.
    if (hasBody && raw.complete === false) {
      const isUpload = routeOptions.url === uploadPath
      const timer = isUpload
        ? setInterval(cutIfIdle, UPLOAD_IDLE_MS, request, { bytes: 0 })
        : setTimeout(cut, REQUEST_TIMEOUT_MS, request)
      raw.once('end', () => clearTimeout(timer)).once('close', () => clearTimeout(timer))
    }
    done()
  })
}

function cutIfIdle(request: FastifyRequest, last: { bytes: number }): void {
  const { bytesRead } = request.raw.socket
  if (bytesRead === last.bytes) cut(request)
  last.bytes = bytesRead
}

/** Ends the request like Node does. */
function cut({ raw, server }: FastifyRequest): void {
  const timeout = Object.assign(new Error('timeout'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' })
  server.server.emit('clientError', timeout, raw.socket)
}
