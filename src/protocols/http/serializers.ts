import {
  type RouteDefinition,
  type Serializer,
  SerializerSelector,
} from '@fastify/fast-json-stringify-compiler'

type BuildCompiler = ReturnType<typeof SerializerSelector>

/** Created at its first use, because that loads the library. */
let compile: ReturnType<BuildCompiler> | undefined
const serializers = new WeakMap<object, Serializer>()

/** Compiles the schema of a response once, for all routes and servers of the process. */
export function serializerOf(route: Partial<RouteDefinition>): Serializer {
  const schema = route.schema as object
  let serializer = serializers.get(schema)
  if (serializer === undefined) {
    compile ??= SerializerSelector()({})
    serializer = compile(route as RouteDefinition)
    serializers.set(schema, serializer)
  }
  return serializer
}

/**
 * The compiler for the routes of one scope. A program can add shared schemas to a scope. The same
 * `$ref` then means something else in each scope, so its serializers are not shared.
 */
export function serializerCompilerOf(
  ...[sharedSchemas, options]: Parameters<BuildCompiler>
): (route: RouteDefinition) => Serializer {
  const hasSharedSchemas = Object.keys(Object(sharedSchemas)).length > 0
  return hasSharedSchemas ? SerializerSelector()(sharedSchemas, options) : serializerOf
}
