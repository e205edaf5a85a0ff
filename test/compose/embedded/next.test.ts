import { Registry } from 'prom-client'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { createNode, type NodeOptions, RulesError } from '../../../src/index.ts'
import { freePorts } from '../../chaos/free-ports.ts'

// Which calls get the same node. test/applications/nextjs-node.nightly.test.ts has the real Next.js.

beforeEach(() => void vi.stubEnv('NEXT_RUNTIME', 'nodejs'))
afterEach(() => void vi.unstubAllEnvs())

const rule = (name: string, rate = '10/d') => [{ name, limits: [{ rate }] }]

async function evaluate(options: NodeOptions) {
  const node = await createNode({ cluster: false, dataDir: 'none', ...options })
  onTestFinished(() => node.close())
  return node
}

test('in production, equal options share a node, and other rules never replace its own', async () => {
  vi.stubEnv('NODE_ENV', 'production')
  const [first, again, other] = await Promise.all(
    ['10/d', '10/d', '3/d'].map((rate) =>
      evaluate({ rules: rule('api', rate), log: { ...console } }),
    ),
  )
  expect(again).toBe(first)
  expect(await first?.check({ rule: 'api', key: 'a' })).toMatchObject({ limit: 10 })
  expect(await other?.check({ rule: 'api', key: 'a' })).toMatchObject({ limit: 3 })
})

test('in development, an edit continues the node that has its rule or its port', async () => {
  vi.stubEnv('NODE_ENV', 'development')
  const admin = `127.0.0.1:${(await freePorts(1))[0]}`
  const node = await evaluate({ rules: rule('api'), admin })
  const login = await evaluate({ rules: rule('login') })
  expect(login).not.toBe(node)
  await expect(evaluate({ rules: rule('login', 'often') })).rejects.toThrow(RulesError)
  expect(await evaluate({ rules: [...rule('new'), ...rule('login')] })).toBe(login)
  expect(await evaluate({ rules: rule('renamed'), admin })).toBe(node)
  expect(await node.check({ rule: 'renamed', key: 'a' })).toMatchObject({ remaining: 9 })
})

test('a call during a close gets a new node, with the port and the registries of the former', async () => {
  const options = { rules: rule('api'), admin: `127.0.0.1:${(await freePorts(1))[0]}` }
  const registries = [new Registry(), new Registry()] as const
  const shown = () => registries.map((registry) => registry.getMetricsAsArray().length > 0)
  const node = await evaluate({ ...options, registry: registries[0] })
  await evaluate({ ...options, registry: registries[1] })
  expect(shown()).toEqual([true, true])
  void node.close()
  expect(await evaluate({ ...options, registry: registries[1] })).not.toBe(node)
  expect(shown()).toEqual([false, true])
})

test('the standalone server shares a node, also if it has not bundled Weir', async () => {
  vi.stubEnv('NEXT_RUNTIME', undefined)
  const options = { rules: rule('api') }
  expect(await evaluate(options)).not.toBe(await evaluate(options))
  vi.stubGlobal(Symbol.for('@next/router-server-methods'), {})
  onTestFinished(() => void vi.unstubAllGlobals())
  expect(await evaluate(options)).toBe(await evaluate(options))
})
