import { once } from 'node:events'
import { Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js'
import protobuf from 'protobufjs'

/** The protocol by which gateways send limits, written down again. */
const { root } = protobuf.parse(
  `syntax = "proto3";
  message Node { string id = 1; Struct metadata = 3; }
  message Status { int32 code = 1; string message = 2; }
  message Any { string type_url = 1; bytes value = 2; }
  message DiscoveryRequest {
    string version_info = 1;
    Node node = 2;
    string type_url = 4;
    string response_nonce = 5;
    Status error_detail = 6;
  }
  message DiscoveryResponse {
    string version_info = 1;
    repeated Any resources = 2;
    string type_url = 4;
    string nonce = 5;
  }
  message RateLimitConfig { string name = 1; string domain = 2; repeated Descriptor descriptors = 3; }
  message Descriptor {
    string key = 1;
    string value = 2;
    Policy rate_limit = 3;
    repeated Descriptor descriptors = 4;
    bool shadow_mode = 5;
    bool detailed_metric = 6;
    bool quota_mode = 7;
    Struct metadata = 8;
  }
  message Struct { map<string, Value> fields = 1; }
  message ListValue { repeated Value values = 1; }
  message Value {
    oneof kind {
      int32 null_value = 1;
      double number_value = 2;
      string string_value = 3;
      bool bool_value = 4;
      Struct struct_value = 5;
      ListValue list_value = 6;
    }
  }
  enum Unit { UNKNOWN = 0; SECOND = 1; MINUTE = 2; HOUR = 3; DAY = 4; WEEK = 7; MONTH = 5; YEAR = 6; }
  message Policy {
    Unit unit = 1;
    uint32 requests_per_unit = 2;
    bool unlimited = 3;
    string name = 4;
    repeated Replace replaces = 5;
  }
  message Replace { string name = 1; }`,
  { keepCase: true },
)

const METHOD = '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources'
export const CONFIG_TYPE = 'type.googleapis.com/ratelimit.config.ratelimit.v3.RateLimitConfig'

/** The JSON form of a request, with the time at which it arrived. */
export interface ConfigRequest {
  readonly version_info: string
  readonly node: { readonly id: string }
  readonly type_url: string
  readonly response_nonce: string
  readonly error_detail?: { readonly message: string }
  readonly atMs: number
}

interface ClientStream {
  readonly call: ServerDuplexStream<ConfigRequest, object>
  nonce: number
  /** Whether the client has the last configuration, and waits for the next one. */
  isWaiting: boolean
}

/**
 * Sends limits like go-control-plane: each client gets the whole configuration, and gets it again at
 * once if it refuses it. `version`: of the first configuration.
 */
export class ConfigServer {
  readonly requests: ConfigRequest[] = []
  /** Of the last stream. */
  headers: object = {}
  readonly #streams = new Set<ClientStream>()
  #server = new Server()
  #configs: readonly object[] | undefined
  #version: number

  constructor(version = 0) {
    this.#version = version
  }

  /** Returns the port. */
  listen(
    port = 0,
    credentials = ServerCredentials.createInsecure(),
    host = '127.0.0.1',
  ): Promise<number> {
    this.#server = new Server()
    const stream = {
      path: METHOD,
      requestStream: true,
      responseStream: true,
      requestSerialize: encoder('DiscoveryRequest'),
      requestDeserialize: (bytes: Buffer) => decode(bytes) as ConfigRequest,
      responseSerialize: encoder('DiscoveryResponse'),
      responseDeserialize: (bytes: Buffer): object => bytes,
    } as const
    this.#server.addService({ stream }, { stream: this.#onCall })
    return new Promise((resolve, reject) => {
      this.#server.bindAsync(`${host}:${port}`, credentials, (error, bound) =>
        error === null ? resolve(bound) : reject(error),
      )
    })
  }

  /** Replaces the configuration. Each one has the form of a file. */
  serve(...configs: readonly object[]): void {
    this.#configs = configs
    this.#version++
    for (const stream of this.#streams) if (stream.isWaiting) this.#respond(stream)
  }

  /** Sends a response that is no configuration. */
  send(response: object): void {
    for (const { call } of this.#streams) call.write(response)
  }

  /** Resolves with the next request that fits, after those that were read before. */
  async request(fits: (request: ConfigRequest) => boolean): Promise<ConfigRequest> {
    for (;;) {
      const at = this.requests.findIndex(fits)
      if (at >= 0) return this.requests.splice(0, at + 1).at(-1) as ConfigRequest
      await new Promise((resume) => setTimeout(resume, 5))
    }
  }

  /** Ends all streams. */
  break(): void {
    for (const { call } of this.#streams) call.emit('error', { code: 14, details: 'broken' })
  }

  async close(): Promise<void> {
    this.#server.forceShutdown()
    await Promise.all([...this.#streams].map(({ call }) => once(call, 'close').catch(() => 0)))
    this.#streams.clear()
  }

  readonly #onCall = (call: ServerDuplexStream<ConfigRequest, object>): void => {
    const stream: ClientStream = { call, nonce: 0, isWaiting: false }
    this.#streams.add(stream)
    this.headers = call.metadata.getMap()
    call.on('close', () => this.#streams.delete(stream)).on('error', () => undefined)
    call.on('data', (request: ConfigRequest) => {
      this.requests.push({ ...request, atMs: performance.now() })
      const isStale = stream.nonce > 0 && request.response_nonce !== `${stream.nonce}`
      if (isStale) return
      stream.isWaiting = true
      const isCurrent = request.version_info === `${this.#version}`
      if (this.#configs !== undefined && !isCurrent) this.#respond(stream)
    })
  }

  #respond(stream: ClientStream): void {
    stream.isWaiting = false
    stream.nonce++
    // Go's maps have a random order.
    const configs = stream.nonce % 2 === 0 ? this.#configs?.toReversed() : this.#configs
    stream.call.write({
      version_info: `${this.#version}`,
      nonce: `${stream.nonce}`,
      type_url: CONFIG_TYPE,
      resources: configs?.map((config) => ({
        type_url: CONFIG_TYPE,
        value: encodeConfig(config),
      })),
    })
  }
}

/** `config`: in the form of a file. */
export function encodeConfig(config: object): Buffer {
  return encoder('RateLimitConfig')(config)
}

function encoder(name: string): (message: object) => Buffer {
  const type = root.lookupType(name)
  return (message) => Buffer.from(type.encode(type.fromObject(message)).finish())
}

function decode(bytes: Buffer): object {
  const type = root.lookupType('DiscoveryRequest')
  return type.toObject(type.decode(bytes), { defaults: true })
}
