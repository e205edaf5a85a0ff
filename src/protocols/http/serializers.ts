import {
  type RouteDefinition,
  type Serializer,
  SerializerSelector,
} from '@fastify/fast-json-stringify-compiler'

const compile = SerializerSelector()({})
const serializers = new WeakMap<object, Serializer>()

/** Compiles the schema of a response once, for all routes and servers of the process. */
export function serializerOf(route: Partial<RouteDefinition>): Serializer {
  const schema = route.schema as object
  let serializer = serializers.get(schema)
  if (serializer === undefined) {
    serializer = compile(route as RouteDefinition)
    serializers.set(schema, serializer)
  }
  return serializer
}
