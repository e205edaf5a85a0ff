import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox'
import type {
  FastifyInstance,
  FastifyPluginCallback,
  RouteGenericInterface,
  RouteHandlerMethod,
  RouteOptions,
} from 'fastify'

/** The schemas of a route, and its handler, whose types follow from them. */
interface Route<Params, Query, Body, Response>
  extends Pick<RouteOptions, 'validatorCompiler' | 'serializerCompiler'> {
  /** A short description for docs/reference/openapi.json. */
  readonly summary: string
  /** The media types of the body, if it is not JSON. */
  readonly consumes?: readonly string[]
  readonly headers?: object
  readonly params?: Params
  readonly querystring?: Query
  readonly body?: Body
  /** By status. */
  readonly response?: Response
  readonly handler: RouteHandlerMethod<
    Server,
    IncomingMessage,
    ServerResponse,
    RouteGenericInterface,
    unknown,
    { params: Params; querystring: Query; body: Body; response: Response },
    TypeBoxTypeProvider
  >
}

/** A route for `GET` also answers `HEAD`. */
export function addRoute<Params, Query, Body, Response>(
  app: FastifyInstance,
  method: 'GET' | 'POST' | 'PUT' | 'DELETE' | 'ANY',
  url: string,
  {
    handler,
    validatorCompiler,
    serializerCompiler,
    ...schema
  }: Route<Params, Query, Body, Response>,
): void {
  const methods = method === 'GET' ? ['GET', 'HEAD'] : method
  app.route({
    method: method === 'ANY' ? app.supportedMethods : methods,
    url,
    schema,
    ...(validatorCompiler && { validatorCompiler }),
    ...(serializerCompiler && { serializerCompiler }),
    handler: handler as RouteHandlerMethod,
  })
}

/** Lets `add` add routes in a scope of their own, so that its parsers and hooks apply only to them. */
export function addScope<Options>(
  app: FastifyInstance,
  add: (scope: FastifyInstance, options: Options) => void,
  options: Options,
): void {
  const plugin: FastifyPluginCallback = (scope, _options, done) => {
    add(scope, options)
    done()
  }
  // For a plugin without a name, Fastify searches all loaded modules.
  app.register(Object.assign(plugin, { [Symbol.for('fastify.display-name')]: add.name }))
}
