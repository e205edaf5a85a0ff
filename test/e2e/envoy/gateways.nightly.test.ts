import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { freePort } from '../../../bench/harness/program.ts'
import { envoyCommand, envoyPackage } from '../../support/envoy/envoy.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { RealCluster } from '../../support/processes/real-cluster.ts'
import { within } from '../../support/processes/real-node.ts'
import {
  envoyConfigOf,
  type GatewayRecipe,
  type RecipePorts,
  readGatewayRecipe,
} from '../../support/proxies/gateway-recipe.ts'
import { Program } from '../../support/proxies/proxy-program.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

// A real Envoy with the cluster and the filter that the recipes add, in front of a real node.

const RULES = `version: 1
rules:
  - name: per-address
    match: { domain: gateway, descriptor: { remote_address: "*" } }
    key: "{descriptor.remote_address}"
    limits: [{ rate: 2/h }]
`

const found = envoyPackage.install()

describe.each(['istio', 'envoy-gateway'])('the recipe for %s', (name) => {
  let cluster: RealCluster
  let ports: RecipePorts
  let program: Program | undefined

  beforeEach(async () => {
    cluster = new RealCluster()
    await cluster.prepare(RULES)
    ports = { clients: await freePort(), upstream: await freePort(), node: await freePort() }
  })
  afterEach(async () => {
    await program?.stop()
    await cluster.stop()
  })

  async function startEnvoy(recipe: GatewayRecipe): Promise<void> {
    const file = join(cluster.folder, 'envoy.json')
    writeFileSync(file, JSON.stringify(envoyConfigOf(recipe, ports)))
    const words = ['--use-dynamic-base-id', '--concurrency', '1', '-c', file]
    const { status, stderr } = spawnSync(envoyCommand(), [...words, '--mode', 'validate'])
    expect({ status, said: status === 0 ? '' : stderr.toString() }).toEqual({ status: 0, said: '' })
    program = new Program(envoyCommand(), words, cluster.folder)
    await program.listening(ports.clients)
  }

  const request = () => fetch(`http://127.0.0.1:${ports.clients}`)

  test('limits each address, describes its limit, and lets it pass without a node', async ({
    skip,
  }) => {
    if (found !== true) return skip(found)
    const token = 'a'.repeat(32)
    const access = ['--data-token-file', folderOfTest().write('data.token', token)]
    const node = await cluster.launch('n1', [], ['--rls', `127.0.0.1:${ports.node}`, ...access])
    await startEnvoy(readGatewayRecipe(name, (text) => text.replace('TOKEN', token)))
    await within(PATIENCE_MS, async () => (await request()).headers.has('x-ratelimit-limit'), 200)
    let refused = await request()
    // On a busy machine, some requests pass without an answer.
    await within(PATIENCE_MS, async () => {
      refused = await request()
      return refused.status === 429
    })
    expect(refused.headers.get('x-ratelimit-limit')).toBe('2, 2;w=3600')
    expect(refused.headers.get('x-ratelimit-remaining')).toBe('0')
    expect(Number(refused.headers.get('x-ratelimit-reset'))).toBeGreaterThan(0)
    node.process.kill('SIGKILL')
    await within(PATIENCE_MS, async () => (await request()).status === 200)
  })

  test("answers 500 without a node if the manual's alternative is chosen", async ({ skip }) => {
    if (found !== true) return skip(found)
    await startEnvoy(
      readGatewayRecipe(name, (text) => text.replace('# failure_mode_deny', 'failure_mode_deny')),
    )
    expect((await request()).status).toBe(500)
  })
})
