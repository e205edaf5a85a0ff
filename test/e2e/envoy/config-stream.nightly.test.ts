import { afterAll, expect, test } from 'vitest'
import { ConfigServer } from '../../support/envoy/config-server.ts'
import { RateLimitClient } from '../../support/envoy/rate-limit-client.ts'
import { PATIENT_FORWARDS } from '../../support/processes/late-owners.ts'
import { RULES } from '../../support/processes/real-cluster.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { clusterOfTest } from '../../support/processes/test-clusters.ts'

const server = new ConfigServer()
afterAll(() => server.close())

const limitOf = (requests_per_unit: number) => ({
  domain: 'shop',
  descriptors: [{ key: 'user', rate_limit: { unit: 'YEAR', requests_per_unit } }],
})

/** Returns the answer to one call: `OK`, `OVER_LIMIT`, or the status of an error. */
async function call(node: RealNode, value: string): Promise<unknown> {
  const client = new RateLimitClient(node.rls ?? '')
  const descriptors = [{ entries: [{ key: 'user', value }] }]
  const { error, overallCode } = await client.call({ domain: 'shop', descriptors })
  client.close()
  // The machine is overloaded. Such a call counts nothing.
  return error === 'UNAVAILABLE' ? call(node, value) : (error ?? overallCode)
}

test('a cluster enforces the limits of a gateway, also while the gateway is away', async () => {
  const port = await server.listen()
  const source = ['--rules', 'none', '--rls-config', `xds://127.0.0.1:${port}`]
  const flags = [...source, ...PATIENT_FORWARDS, '--rls', '127.0.0.1:0']
  server.serve(limitOf(6))
  const cluster = await clusterOfTest(3, RULES, flags)
  const [first, ...others] = cluster.nodes as [RealNode, RealNode, RealNode]
  const codes: unknown[] = []
  for (let calls = 0; calls < 7; calls++) {
    codes.push(await call(cluster.nodes[calls % 3] as RealNode, 'ann'))
  }
  expect(codes).toEqual(['OK', 'OK', 'OK', 'OK', 'OK', 'OK', 'OVER_LIMIT'])

  server.serve(limitOf(2))
  for (const node of cluster.nodes) {
    const limits = async () => (await fetch(`${node.admin}/rlconfig`)).text()
    await expect.poll(limits).toContain('=2')
  }
  for (const node of others) expect(await call(node, 'bob')).toBe('OK')
  expect(await call(first, 'bob')).toBe('OVER_LIMIT')

  await server.close()
  const late = await cluster.launch('n4', first.peer, flags)
  await cluster.settled(4)
  expect(await call(late, 'ann')).toBe('UNKNOWN')
  // Some of these keys belong to n4, which has no limits yet.
  for (let user = 0; user < 20; user++) expect(await call(first, `user ${user}`)).toBe('OK')
  expect(await call(first, 'ann')).toBe('OVER_LIMIT')
  await server.listen(port)
  await expect.poll(() => call(late, 'ann')).toBe('OVER_LIMIT')
})
