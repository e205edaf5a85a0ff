import { describe, expect, test } from 'vitest'
import { callMessage, connectAsGateway, decisionIn } from '../../bench/load/gateway-connection.ts'
import type { GrpcConnection } from '../../bench/load/grpc-connection.ts'
import { gatewayTable, killTable, targetsTable } from '../../bench/peers/gateway/comparison.ts'
import { type GatewayFinding, passedShare } from '../../bench/peers/gateway/measure.ts'
import { encodeMessage } from '../support/envoy/rate-limit-protocol.ts'
import { startRateLimitServer } from '../support/envoy/rate-limit-servers.ts'

describe('a gateway of the benchmark', () => {
  const decisionOf = (connection: GrpcConnection, message: Buffer) =>
    new Promise<Buffer | undefined>((resolve) => connection.call(message, resolve)).then(decisionIn)

  test('calls with one descriptor, and understands the answer', async () => {
    const { server, service, url } = await startRateLimitServer()
    const connection = await connectAsGateway(url)
    expect(await decisionOf(connection, callMessage('ann'))).toBe('OK')
    expect(service.requests[0]).toMatchObject({
      request: { domain: 'bench', descriptors: [{ entries: [{ key: 'user', value: 'ann' }] }] },
      timeoutMs: 20,
    })
    const over = encodeMessage('RateLimitRequest', { domain: 'over', descriptors: [{}] })
    const head = Buffer.from([0, 0, 0, 0, over.length])
    expect(await decisionOf(connection, Buffer.concat([head, over]))).toBe('OVER_LIMIT')
    connection.close()
    await server.close()
  })

  test('has no decision after an error, or if the connection breaks', async () => {
    const { server, service, url } = await startRateLimitServer()
    const connection = await connectAsGateway(url)
    expect(await decisionOf(connection, Buffer.alloc(5))).toBeUndefined()
    expect(connection.isOpen).toBe(true)
    expect(service.requests).toHaveLength(1)
    connection.close()
    await server.close()
    expect(connection.isOpen).toBe(false)
  })
})

describe('passed ÷ limit', () => {
  test('counts the windows that calls met, and calls that failed as passed', () => {
    // Six seconds began in that time: 6 · 8 keys · 12.
    expect(passedShare({ calls: 5_088, refused: 4_512, failed: 3 }, 5_300)).toEqual({
      passed: 1,
      failed: 3,
    })
  })
})

test('the tables compare with the last service, round by round', () => {
  const finding: GatewayFinding = {
    title: 'Weir',
    instances: 1,
    failed: 0,
    calls: 2_000,
    cpuUs: [200, 400],
    p50Us: [500, 500],
    p99Us: [1_000, 3_000],
    kill: { before: { passed: 1, failed: 0 }, around: { passed: 1.1, failed: 7 } },
  }
  const base: GatewayFinding = {
    title: 'Other',
    instances: 1,
    failed: 2,
    calls: 2_000,
    cpuUs: [400, 800],
    p50Us: [500, 500],
    p99Us: [2_000, 2_000],
  }
  expect(gatewayTable([finding, base]).slice(2)).toEqual([
    '| 1 | Weir | 300 (0.50×) | 0.5 | 2 | 0.00 |',
    '| 1 | Other | 600 | 0.5 | 2 | 0.10 |',
  ])
  expect(killTable([finding, base]).slice(2)).toEqual(['| Weir | 1.00 | 1.10 | 0 | 7 |'])
  const verdicts = (...findings: GatewayFinding[]) =>
    targetsTable(findings)
      .slice(2)
      .map((line) => line.slice(2, -2).split(' | ').slice(1).join(' '))
  expect(verdicts(finding, base)).toEqual(['0.50 ≤ 1.3 met', '-0.10 ≤ 0 met'])
  expect(verdicts(base, finding)).toEqual(['2.00 ≤ 1.3 missed', '0.10 ≤ 0 missed'])
})
