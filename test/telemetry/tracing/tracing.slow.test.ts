import { readFileSync } from 'node:fs'
import { pino } from 'pino'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { isTracingConfigured, readCollector } from '../../../src/telemetry/tracing/collector.ts'
import { openTracing } from '../../../src/telemetry/tracing/open-tracing.ts'
import { RateLimitClient } from '../../support/envoy/rate-limit-client.ts'
import { startTestNode, type TestNode } from '../../support/in-process/test-node.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { PatientClock } from '../../support/patient-clock.ts'
import { within } from '../../support/processes/real-node.ts'
import { TraceCollector } from '../../support/telemetry/trace-collector.ts'

const TRACE_ID = '0af7651916cd43dd8448eb211c80319c'
const CALLER = 'b7ad6b7169203331'
const SAMPLED = { traceparent: `00-${TRACE_ID}-${CALLER}-01` }
const UNSAMPLED = { traceparent: `00-${TRACE_ID}-${CALLER}-00` }
const SECRET_KEY = 'ada@example.com'
const RULES = [
  { name: 'login', limits: [{ rate: '1/m', burst: 1 }] },
  {
    name: 'gateway',
    match: { domain: 'gateway' },
    key: '{descriptor.user}',
    limits: [{ rate: '1/m' }],
  },
]

let collector: TraceCollector
const nodes: TestNode[] = []

beforeEach(async () => {
  collector = new TraceCollector()
  vi.stubEnv('OTEL_EXPORTER_OTLP_ENDPOINT', await collector.listen())
})

afterEach(async () => {
  await closeNodes()
  collector.close()
  vi.unstubAllEnvs()
})

const clock = new PatientClock()

async function startNode(
  name: string,
  seeds?: readonly string[],
  log = pino({ level: 'silent' }),
): Promise<TestNode> {
  const cluster = seeds === undefined ? false : { seeds, gossipIntervalMs: 100 }
  const node = await startTestNode({
    clock,
    name,
    rules: RULES,
    cluster,
    log,
    tracing: true,
  })
  nodes.push(node)
  return node
}

function recordedLog() {
  const lines: string[] = []
  const log = pino({}, { write: (line: string) => lines.push(line) })
  return { log, events: () => lines.map((line) => JSON.parse(line) as Record<string, unknown>) }
}

/** A node sends its last spans when it closes. */
async function closeNodes(): Promise<void> {
  await Promise.all(nodes.splice(0).map((node) => node.close()))
}

async function check(node: TestNode, key: string, headers: Record<string, string>) {
  const body = { rule: 'login', key }
  return (
    await node.app.inject({ method: 'POST', url: '/v1/check', headers, payload: body })
  ).json()
}

describe('a traced check', () => {
  it('continues the trace of its caller, and says who decided and why', async () => {
    const node = await startNode('n1')
    await check(node, SECRET_KEY, SAMPLED)
    await check(node, SECRET_KEY, SAMPLED)
    await closeNodes()
    const requests = collector.named('POST /v1/check')
    const checks = collector.named('check')
    expect(requests.map(({ parentSpanId }) => parentSpanId)).toEqual([CALLER, CALLER])
    expect(checks.map(({ parentSpanId }) => parentSpanId)).toEqual(requests.map((r) => r.spanId))
    expect(new Set(collector.spans.map(({ traceId }) => traceId))).toEqual(new Set([TRACE_ID]))
    expect(checks.map(({ attributes }) => attributes['weir.decision'])).toEqual([
      'allowed',
      'refused',
    ])
    expect(checks[1]?.attributes).toMatchObject({
      'weir.rule': 'login',
      'weir.reason': 'over_limit',
      'weir.decided_by': 'owner',
      'weir.owner': 'n1',
      'weir.consistency': 'exact',
    })
    expect(collector.text).not.toContain(SECRET_KEY)
    const page = readFileSync(
      new URL('../../../docs/reference/tracing.md', import.meta.url),
      'utf8',
    )
    for (const name of Object.keys(checks[1]?.attributes ?? {})) expect(page).toContain(name)
  })

  it('has the span of the node that owns the key', async () => {
    const first = await startNode('n1', [])
    const second = await startNode('n2', first.peerAddresses)
    // Until both know each other as members, they may disagree on the owner.
    const hasJoined = (node: TestNode) => {
      const { members } = node.cluster()
      return members.length === 2 && members.every(({ state }) => state === 'active')
    }
    await within(PATIENCE_MS, async () => hasJoined(first) && hasJoined(second))
    const keys = Array.from({ length: 20 }, (_, index) => `key-${index}`)
    const answers = await Promise.all(keys.map((key) => check(second, key, SAMPLED)))
    expect(answers.some(({ owner }) => owner === 'n1')).toBe(true)
    await closeNodes()
    const forwards = collector.named('forward')
    expect(forwards.length).toBeGreaterThan(0)
    for (const forward of forwards) {
      const parent = collector.spans.find(({ spanId }) => spanId === forward.parentSpanId)
      expect(parent?.name).toBe('check')
      expect(forward.attributes).toMatchObject({ 'weir.peer': 'n1', 'weir.result': 'answered' })
      const decisions = collector.spans.filter(
        ({ parentSpanId }) => parentSpanId === forward.spanId,
      )
      expect(decisions.map(({ name, attributes }) => [name, attributes])).toEqual([
        ['decide', expect.objectContaining({ 'weir.node': 'n1', 'weir.decided_by': 'owner' })],
      ])
    }
  })
})

it('checks of all gateways continue their traces', async () => {
  const node = await startNode('n1')
  const urls = ['/v1/gate?rule=login&key=a', '/v1/forward-auth?rule=login&key=b', '/v1/ext-authz/c']
  for (const url of urls) await node.app.inject({ url, headers: SAMPLED })
  const client = new RateLimitClient(await node.listenRls('127.0.0.1:0'))
  const descriptors = [{ entries: [{ key: 'user', value: 'd' }] }]
  const answer = await client.call({ domain: 'gateway', descriptors }, 10_000, SAMPLED)
  client.close()
  expect(answer.overallCode).toBe('OK')
  await closeNodes()
  const requests = collector.spans.filter(({ parentSpanId }) => parentSpanId === CALLER)
  expect(requests.map(({ name }) => name)).toEqual([
    'GET /v1/gate',
    'GET /v1/forward-auth',
    'GET /v1/ext-authz/*',
    'envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit',
  ])
  const checks = collector.named('check')
  expect(checks.map(({ parentSpanId }) => parentSpanId)).toEqual(requests.map((r) => r.spanId))
  expect(checks.map(({ attributes }) => attributes['weir.rule'])).toEqual([
    'login',
    'login',
    '',
    'gateway',
  ])
})

it('a request has the status of its response, and is an error if the node fails', async () => {
  const node = await startNode('n1')
  node.app.get('/v1/unavailable', (_request, reply) => reply.code(503).send())
  node.app.get('/v1/broken', () => {
    throw new Error('a defect')
  })
  const urls = ['/v1/gate?rule=login&key=a', '/v1/gate?rule=login&key=a', '/v1/gate?rule=no&key=a']
  for (const url of [...urls, '/v1/unavailable', '/v1/broken']) {
    await node.app.inject({ url, headers: SAMPLED })
  }
  const client = new RateLimitClient(await node.listenRls('127.0.0.1:0'))
  const call = client.call({ domain: '', descriptors: [] }, 10_000, SAMPLED)
  expect(await call).toMatchObject({ error: 'UNKNOWN' })
  client.close()
  await closeNodes()
  const requests = collector.spans.filter(({ parentSpanId }) => parentSpanId === CALLER)
  const status = 'http.response.status_code'
  const outcomes = requests.map(({ attributes, status: { code = 0 } }) => {
    return [
      attributes[status] ?? attributes['rpc.grpc.status_code'],
      attributes['error.type'],
      code,
    ]
  })
  expect(outcomes).toEqual([
    [204, undefined, 0],
    [429, undefined, 0],
    [400, undefined, 0],
    [503, '503', 2],
    [500, '500', 2],
    [2, 'UNKNOWN', 2],
  ])
})

it('nothing is traced if the caller does not trace its request', async () => {
  const node = await startNode('n1')
  await check(node, 'key', UNSAMPLED)
  await closeNodes()
  expect(collector.spans).toEqual([])
})

it('a request without a trace starts one if the sampler wants it', async () => {
  await check(await startNode('n1'), 'key', {})
  await closeNodes()
  expect(collector.spans).toEqual([])
  vi.stubEnv('OTEL_TRACES_SAMPLER', 'parentbased_always_on')
  await check(await startNode('n1'), 'key', {})
  await closeNodes()
  expect(collector.named('POST /v1/check')).toHaveLength(1)
})

it('a batch has a bounded number of spans', async () => {
  const node = await startNode('n1')
  const keys = Array.from({ length: 500 }, (_, index) => `key-${index}`)
  const payload = { rule: 'login', keys }
  await node.app.inject({ method: 'POST', url: '/v1/check', headers: SAMPLED, payload })
  await closeNodes()
  expect(collector.named('check')).toHaveLength(32)
})

it('a collector that accepts nothing is logged, and does not disturb checks', async () => {
  collector.status = 400
  const { log, events } = recordedLog()
  const node = await startNode('n1', undefined, log)
  expect(await check(node, 'key', SAMPLED)).toMatchObject({ allowed: true })
  await closeNodes()
  const lost = events().filter(({ event }) => event === 'traces_lost')
  expect(lost).toMatchObject([{ spans: 2, err: { message: expect.any(String) } }])
})

it.each(['http/json', 'http/protobuf'])(
  'spans that a collector rejects are logged, also if it accepts others: %s',
  async (protocol) => {
    vi.stubEnv('OTEL_EXPORTER_OTLP_PROTOCOL', protocol)
    collector.answer = {
      partialSuccess: { rejectedSpans: 1, errorMessage: 'the name is too long' },
    }
    const { log, events } = recordedLog()
    await check(await startNode('n1', undefined, log), 'key', SAMPLED)
    await closeNodes()
    expect(collector.spans).toHaveLength(2)
    const lost = events().filter(({ event }) => event === 'traces_lost')
    expect(lost).toMatchObject([{ spans: 1, err: { message: 'the name is too long' } }])
  },
)

it.each([
  ['OTEL_EXPORTER_OTLP_PROTOCOL', 'http/protobuf', 'application/x-protobuf'],
  ['OTEL_EXPORTER_OTLP_TRACES_PROTOCOL', ' http/protobuf ', 'application/x-protobuf'],
  ['OTEL_EXPORTER_OTLP_PROTOCOL', 'http/json', 'application/json'],
  ['OTEL_EXPORTER_OTLP_PROTOCOL', 'grpc', 'application/json'],
])('traces have the form that the collector needs: %s=%s', async (name, value, mediaType) => {
  vi.stubEnv(name, value)
  const { log, events } = recordedLog()
  await check(await startNode('n1', undefined, log), 'key', SAMPLED)
  await closeNodes()
  expect([...collector.mediaTypes]).toEqual([mediaType])
  const [request, decision] = ['POST /v1/check', 'check'].map((one) => collector.named(one)[0])
  expect(request).toMatchObject({ traceId: TRACE_ID, parentSpanId: CALLER })
  expect(decision).toMatchObject({ traceId: TRACE_ID, parentSpanId: request?.spanId })
  expect(decision?.attributes).toMatchObject({ 'weir.rule': 'login', 'weir.remaining': 0 })
  const warnings = events().filter(({ event }) => event === 'traces_as_json')
  expect(warnings.length).toBe(value === 'grpc' ? 1 : 0)
})

it('tracing is enabled by the address of a collector', () => {
  const OTEL_EXPORTER_OTLP_ENDPOINT = 'http://127.0.0.1:4318'
  expect(isTracingConfigured({})).toBe(false)
  expect(isTracingConfigured({ OTEL_EXPORTER_OTLP_ENDPOINT: ' ' })).toBe(false)
  expect(isTracingConfigured({ OTEL_EXPORTER_OTLP_ENDPOINT })).toBe(true)
  expect(
    isTracingConfigured({ OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: OTEL_EXPORTER_OTLP_ENDPOINT }),
  ).toBe(true)
  const enabled = { OTEL_EXPORTER_OTLP_ENDPOINT }
  expect(isTracingConfigured({ ...enabled, OTEL_SDK_DISABLED: 'TRUE' })).toBe(false)
  expect(isTracingConfigured({ ...enabled, OTEL_TRACES_EXPORTER: 'none' })).toBe(false)
})

it.each([
  ['OTEL_EXPORTER_OTLP_ENDPOINT', 'http://localhost:4318 ', 'http://localhost:4318/v1/traces'],
  ['OTEL_EXPORTER_OTLP_ENDPOINT', 'https://host/otlp/?a=b', 'https://host/otlp/v1/traces?a=b'],
  ['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT', ' http://host:80/path\n', 'http://host/path'],
  ['OTEL_EXPORTER_OTLP_ENDPOINT', ' ', 'http://localhost:4318/v1/traces'],
])('the address of the collector is read as meant: %s="%s"', (name, value, url) => {
  expect(readCollector({ [name]: value })).toMatchObject({ url })
})

it('traces are sent to an address with a space at its end', async () => {
  vi.stubEnv('OTEL_EXPORTER_OTLP_ENDPOINT', `${process.env.OTEL_EXPORTER_OTLP_ENDPOINT} `)
  await check(await startNode('n1'), 'key', SAMPLED)
  await closeNodes()
  expect(collector.spans).toHaveLength(2)
})

it.each([
  ...['127.0.0.1:4317', 'collector:4317', 'file:///tmp', 'http://'],
  ...['http://127.0.0.1:43180000', 'http://127.0.0.1:0', 'http://127.0.0.1:http'],
])('an address that is not valid disables tracing, and is an error in the log: %s', async (url) => {
  vi.stubEnv('OTEL_EXPORTER_OTLP_ENDPOINT', url)
  const { log, events } = recordedLog()
  expect(await openTracing({ name: 'n1', log })).toBeUndefined()
  const msg = expect.stringContaining(`OTEL_EXPORTER_OTLP_ENDPOINT is "${url}": write a URL`)
  expect(events()).toMatchObject([{ level: 50, event: 'traces_lost', msg }])
})
