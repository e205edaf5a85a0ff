import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { sendJson } from '../../support/http/json-requests.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { within } from '../../support/processes/real-node.ts'
import { type ReceivedSpan, TraceCollector } from '../../support/telemetry/trace-collector.ts'

const KEYS = 40

let collector: TraceCollector
let cluster: RealCluster

beforeAll(async () => {
  collector = new TraceCollector()
  vi.stubEnv('OTEL_EXPORTER_OTLP_ENDPOINT', await collector.listen())
  vi.stubEnv('OTEL_BSP_SCHEDULE_DELAY', '100')
  cluster = await RealCluster.start(3)
})

afterAll(async () => {
  await cluster.stop()
  collector.close()
  vi.unstubAllEnvs()
})

async function check(key: string, headers: Record<string, string>) {
  const { url } = cluster.named('n1')
  const response = await sendJson(`${url}/v1/check`, { rule: 'slow', key }, headers)
  return (await response.json()) as { owner: string; allowed: boolean }
}

function childrenOf(parent: ReceivedSpan | undefined, name: string): ReceivedSpan[] {
  const children = collector.named(name).filter(({ parentSpanId, traceId }) => {
    return parentSpanId === parent?.spanId && traceId === parent?.traceId
  })
  return children.sort((a, b) => Number(BigInt(a.startTimeUnixNano) - BigInt(b.startTimeUnixNano)))
}

/** The forwards of a check, each with its result and the node that decided, if any. */
function attemptsOf(traceId: string): unknown[] {
  const root = collector.spans.find((span) => span.traceId === traceId && span.name === 'check')
  return childrenOf(root, 'forward').map((forward) => {
    const [decision] = childrenOf(forward, 'decide')
    const { 'weir.peer': peer, 'weir.result': result } = forward.attributes
    return [peer, result, decision?.attributes['weir.node']]
  })
}

it('a trace shows the dead owner and the node that decided instead', async () => {
  const keys = Array.from({ length: KEYS }, (_, index) => `key-${index}`)
  const unsampled = { traceparent: `00-${'e'.repeat(32)}-${'1'.repeat(16)}-00` }
  const answers = await Promise.all(keys.map((key) => check(key, unsampled)))
  const keysOfOwner = keys.filter((_, index) => answers[index]?.owner === 'n2')
  const traceIds = keysOfOwner.map((_, index) => (index + 1).toString(16).padStart(32, 'a'))

  // The owner gets the checks, but cannot answer them before it dies.
  const owner = cluster.named('n2').process
  owner.kill('SIGSTOP')
  const decided = Promise.all(
    keysOfOwner.map((key, index) =>
      check(key, { traceparent: `00-${traceIds[index]}-${'b'.repeat(16)}-01` }),
    ),
  )
  await new Promise((resume) => setTimeout(resume, 20))
  owner.kill('SIGKILL')
  expect((await decided).map(({ allowed }) => allowed)).toEqual(keysOfOwner.map(() => true))

  const isFailover = (attempts: unknown[]) =>
    /^\[\["n2","(timeout|unlinked)",null\],\["n3","answered","n3"\]\]$/.test(
      JSON.stringify(attempts),
    )
  await within(PATIENCE_MS, async () => traceIds.some((id) => isFailover(attemptsOf(id))))
  const checks = collector.named('check')
  expect(new Set(checks.map(({ traceId }) => traceId))).toEqual(new Set(traceIds))
  for (const { attributes } of checks) {
    expect(attributes).toMatchObject({ 'weir.owner': 'n2', 'weir.decided_by': 'replica' })
  }
})
