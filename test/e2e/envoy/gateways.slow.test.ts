import { expect, onTestFinished, test } from 'vitest'
import { RateLimitClient } from '../../support/envoy/rate-limit-client.ts'
import { startNode, stopProcess } from '../../support/processes/real-node.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { write } = temporaryFolder()

const RULES = `
version: 1
rules:
  - name: per-user
    match: { descriptor: { user: "*" } }
    key: "{descriptor.user}"
    limits: [{ rate: 5/d, burst: 5 }]
`

test('a node answers a gateway until its health check fails', async () => {
  const rules = write('rules.yaml', RULES)
  const addresses = ['--listen', '--admin', '--rls'].flatMap((flag) => [flag, '127.0.0.1:0'])
  const node = await startNode('n1', [
    ...['--rules', rules, '--peer-listen', 'none', '--drain-ms', '600000', ...addresses],
  ])
  onTestFinished(() => stopProcess(node.process, 'SIGKILL'))
  const client = new RateLimitClient(node.rls ?? '')
  const call = async (user: string) => {
    const descriptors = [{ entries: [{ key: 'user', value: user }] }]
    return (await client.call({ domain: 'shop', descriptors })).overallCode
  }
  const codes: unknown[] = []
  for (let calls = 0; calls < 6; calls++) codes.push(await call('ann'))
  expect(codes).toEqual(['OK', 'OK', 'OK', 'OK', 'OK', 'OVER_LIMIT'])

  const statuses: unknown[] = []
  client.watchHealth('ratelimit', (status) => statuses.push(status))
  await expect.poll(() => statuses).toEqual(['SERVING'])
  node.process.kill('SIGTERM')
  const late: unknown[] = []
  while (!statuses.includes('NOT_SERVING')) late.push(await call(`user ${late.length}`))
  late.push(await call('the last user'))
  expect(new Set(late)).toEqual(new Set(['OK']))
  client.close()
})
