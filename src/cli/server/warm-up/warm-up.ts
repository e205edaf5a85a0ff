import { EnvoyLimits } from '../../../protocols/envoy/envoy-limits.ts'
import type { RateLimitService } from '../../../protocols/envoy/protocol.ts'
import { encodeRequest } from '../../../protocols/envoy/server/codec/request.ts'
import { packMessage } from '../../../protocols/envoy/server/grpc/message.ts'
import { HealthChecks } from '../../../protocols/envoy/server/health-checks.ts'
import { encodeFrame, FRAME_FLAGS, PREFACE } from '../../../protocols/envoy/server/http2/frame.ts'
import { encodeHeaders } from '../../../protocols/envoy/server/http2/hpack/encode-headers.ts'
import { Http2Connection } from '../../../protocols/envoy/server/http2/http2-connection.ts'
import { SHOULD_RATE_LIMIT, StreamHandler } from '../../../protocols/envoy/server/stream-handler.ts'
import { readEnvoySettings } from '../../../protocols/envoy/settings.ts'
import { Shedding } from '../../../protocols/server/overload/shedding.ts'
import type { RuleBook } from '../../../rules/book/rule-book.ts'
import { buildRules } from '../../../rules/envoy/build-rules.ts'
import { buildLevel } from '../../../rules/envoy/build-tree.ts'
import { addConfig, NO_RULES } from '../../../rules/envoy/envoy-rules.ts'
import { PracticeCluster } from './practice-cluster.ts'

const DOMAIN = 'practice'
const KEY = 'number'
const LIMIT = { unit: 'minute', requests_per_unit: 1_000_000 } as const
/** More of them make the start longer, and the next calls hardly faster. */
const CALLS = 100

/**
 * Lets two nodes in memory answer some calls of Envoy, half of which are forwarded. V8 compiles
 * code when it first runs: without this, the first calls of a new node take up to 30 ms, and Envoy
 * waits 20 ms for an answer.
 */
export async function warmUp(onInternalError: (error: unknown) => void): Promise<void> {
  const cluster = await PracticeCluster.start(createBook())
  const { checks, driver, status, metrics } = cluster.first
  const shedding = new Shedding(metrics.rejectedRequests)
  const settings = readEnvoySettings({})
  const service = new EnvoyLimits({ checks, driver, status, metrics, shedding, settings })
  const envoy = new EnvoyClient(service, onInternalError)
  for (let number = 0; number < CALLS; number++) await envoy.call(DOMAIN, KEY, `${number}`)
  cluster.stop()
}

function createBook(): RuleBook {
  const levels = new Map([[DOMAIN, buildLevel([{ key: KEY, rate_limit: LIMIT }])]])
  return addConfig(
    NO_RULES,
    { shape: buildRules(levels), domains: { levels, version: '', paths: [] } },
    DOMAIN,
  )
}

const HEADERS = encodeHeaders({
  ':method': 'POST',
  ':scheme': 'http',
  ':path': SHOULD_RATE_LIMIT,
  'content-type': 'application/grpc',
  'grpc-timeout': '20m',
})

/** Calls the service like Envoy does, without a network. */
class EnvoyClient {
  readonly #connection: Http2Connection
  #nextStreamId = 1
  #onAnswer: () => void = () => undefined

  constructor(service: RateLimitService, onInternalError: (error: unknown) => void) {
    const isServing = () => true
    const health = new HealthChecks(isServing)
    const { onRequest } = new StreamHandler({ service, health, isServing, onInternalError })
    this.#connection = new Http2Connection({
      send: () => this.#onAnswer(),
      end: () => undefined,
      onRequest,
      incomplete: { bytes: 0 },
    })
    const settings = encodeFrame('SETTINGS', 0, 0, Buffer.alloc(0))
    this.#connection.receive(Buffer.concat([PREFACE, settings]))
  }

  /** Makes a call with one descriptor. Resolves when it is answered. */
  call(domain: string, key: string, value: string): Promise<void> {
    const id = this.#nextStreamId
    this.#nextStreamId += 2
    const body = packMessage(encodeRequest(domain, key, value))
    const message = encodeFrame('DATA', FRAME_FLAGS.END_STREAM, id, body)
    const headers = encodeFrame('HEADERS', FRAME_FLAGS.END_HEADERS, id, HEADERS)
    return new Promise((resolve) => {
      this.#onAnswer = resolve
      this.#connection.receive(Buffer.concat([headers, message]))
    })
  }
}
