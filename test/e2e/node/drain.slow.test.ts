import { once } from 'node:events'
import { setTimeout as after } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { EXIT_CODES } from '../../../src/base/terminal/exit-code.ts'
import type { RealNode } from '../../support/processes/real-node.ts'
import { emptyCluster } from '../../support/processes/test-clusters.ts'

const DRAIN_MS = 1_500

async function startNode(drainMs: number): Promise<RealNode> {
  return (await emptyCluster()).launch('n1', [], ['--drain-ms', `${drainMs}`])
}

/** Each request has a connection of its own, as those of clients that have just found the node. */
async function ask(url: string, path: string): Promise<{ status: number; connection: unknown }> {
  const { status, headers } = await fetch(url + path, { headers: { connection: 'close' } })
  return { status, connection: headers.get('connection') }
}

const CHECK = '/v1/gate?rule=demo&key=ada'

test('a stopping node answers new connections for the drain time', async () => {
  const node = await startNode(DRAIN_MS)
  const exited = once(node.process, 'exit')
  const startMs = performance.now()
  node.process.kill('SIGTERM')
  while ((await ask(node.url, '/livez').catch(() => undefined))?.status === 200) await after(50)
  // A busy machine can only make this time longer.
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(DRAIN_MS)
  expect(await exited).toEqual([EXIT_CODES.ok, null])
})

test('a draining node is not ready but decides, until a second signal ends it', async () => {
  const node = await startNode(600_000)
  expect((await ask(node.url, '/readyz')).status).toBe(200)
  const exited = once(node.process, 'exit')
  node.process.kill('SIGTERM')
  await expect.poll(() => ask(node.url, '/readyz')).toMatchObject({ status: 503 })
  await expect.poll(() => ask(node.url, CHECK)).toEqual({ status: 204, connection: 'close' })
  // A repeat within a tenth of a second counts as the same signal.
  await after(150)
  node.process.kill('SIGTERM')
  expect(await exited).toEqual([128 + 15, null])
})
