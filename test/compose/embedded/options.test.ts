import { afterEach, describe, expect, test, vi } from 'vitest'
import { loadConfiguration } from '../../../src/cli/server/configuration.ts'
import { readOptions } from '../../../src/compose/embedded/read-options.ts'
import { createNode, type NodeOptions } from '../../../src/index.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

const rules = [{ name: 'api', limits: [{ rate: '100/m' }] }]
const quota = [{ name: 'api', limits: [{ rate: '1000/month' }] }]
const secret = 'ab'.repeat(32)

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

test.each<[object, string]>([
  [{ rules: undefined }, 'rules: is missing: set it to the path of a rules file'],
  [{ rule: rules }, 'rule: unknown option (did you mean "rules"?)'],
  [{ cluster: { seed: ['a:1'] } }, 'cluster.seed: unknown option (did you mean "seeds"?)'],
  [{ seeds: ['a:1'] }, 'seeds: unknown option (did you mean "cluster.seeds"?)'],
  [{ peerListen: ':1' }, '(did you mean "cluster.listen"?)'],
  [{ cluster: { dataDir: 'none' } }, '(did you mean "dataDir"?)'],
  [{ snapshotFile: 'counts' }, 'snapshotFile: unknown option'],
  [{ workers: 4 }, 'workers: unknown option'],
  [{ cluster: true }, 'cluster: must be an object'],
  [{ cluster: { seeds: [undefined] } }, 'cluster.seeds: has an item that is no text'],
  [{ cluster: { seeds: ['api-peers'], secret } }, 'seed "api-peers": it has no port'],
  [{ name: 'x'.repeat(65) }, 'at most 64'],
  [{ keysMax: 2 ** 45 }, 'must be a whole number from 1000'],
  [{ cluster: { copies: 17 } }, 'cluster.copies: "17" must be a whole number from 2 to 16'],
  [{ admin: ':9090' }, 'set adminTokenFile to "admin.token"'],
  [{ listen: ':8080' }, 'set openAccess to true'],
  [{ tls: { cert: 'a.pem' } }, 'tls.cert: tls.key is missing'],
  [{ cluster: { seeds: ['api-peers:4001'], secret: undefined } }, 'cluster.secret: is not set'],
  [{ cluster: { seeds: 'api-peers:4001', secret: '' } }, 'cluster.secret: is empty'],
  [{ cluster: { listen: ':4001' } }, 'is reachable from other machines'],
  [{ cluster: { secret, secretFile: 'a.key' } }, 'remove one of the two options'],
  [{ cluster: { secret: 'change-me' } }, 'has fewer than 32 characters'],
  [{ cluster: { secret: import.meta.filename } }, 'is a path: give it as secretFile'],
  [{ cluster: { secret: '/secrets/of/this/application/cluster.key' } }, 'is a path'],
  [{ onFailure: 'close' }, 'must be "open" or "closed"'],
  [{ deadlineMs: 0 }, 'must be a whole number from 1 to 60000'],
  [{ log: {} }, 'log must be a logger with the methods'],
])('createNode explains the mistake in %j', async (options, message) => {
  await expect(createNode({ rules, ...options } as NodeOptions)).rejects.toThrow(message)
})

test.each([
  [undefined, false],
  ['open', true],
] as const)(
  'with onFailure %s, a check of an unknown rule is allowed: %s',
  async (onFailure, allowed) => {
    vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
    await using node = await createNode({
      rules,
      logLevel: 'silent',
      ...(onFailure && { onFailure }),
    })
    const answer = await node.check({ rule: 'other', key: 'alice' })
    expect(answer).toMatchObject({ allowed, failure: { code: 'unknown_rule' } })
  },
)

describe('the address for peers', () => {
  test.each([
    [['api-peers:4001'], ':4001'],
    [['127.0.0.1:4001', '10.0.0.7:5000'], ':5000'],
    [['srv:_weir._tcp.example.com'], ':4001'],
    [['localhost:4001'], '127.0.0.1:4001'],
  ])('with the seeds %j is %s, as for a server', (seeds, address) => {
    const { options } = readOptions({ rules, cluster: { seeds, secret } }, false)
    expect(options.peerListen).toEqual([address])
    const variables = { WEIR_SECRET: secret, WEIR_SEEDS: seeds.join(), WEIR_RULES: 'rules.yaml' }
    expect(loadConfiguration({ flags: {}, variables }).options.peerListen).toBe(address)
  })

  test.each<[NodeOptions['cluster'], boolean, string[]]>([
    [undefined, false, []],
    [undefined, true, ['127.0.0.1:0']],
    [false, true, []],
    [{ seeds: undefined, secret: undefined }, false, ['127.0.0.1:0']],
    [{ seeds: ['127.0.0.1:5000'] }, false, ['127.0.0.1:5000']],
    [{ listen: ['127.0.0.1:5000', '[::1]:5000'] }, false, ['127.0.0.1:5000', '[::1]:5000']],
  ])('with the cluster %j (worker: %s) is %j', (cluster, isWorker, addresses) => {
    expect(readOptions({ rules, cluster }, isWorker).options.peerListen).toEqual(addresses)
  })
})

describe('rules with a quota', () => {
  test('need a decision about dataDir in production, or with remote seeds', async () => {
    const remote = { seeds: 'api-peers.invalid:4001', listen: '127.0.0.1:0', secret }
    await expect(createNode({ rules: quota, cluster: remote })).rejects.toThrow(
      'dataDir: is not set',
    )
    vi.stubEnv('NODE_ENV', 'production')
    await expect(createNode({ rules: quota, cluster: false })).rejects.toThrow(
      'dataDir: is not set',
    )
  })

  test.each<[string, () => Partial<NodeOptions>]>([
    ['development', () => ({})],
    ['production', () => ({ dataDir: 'none' })],
    ['production', () => ({ dataDir: folderOfTest().folder })],
    ['production', () => ({ rules })],
  ])('start in %s with %s', async (environment, options) => {
    vi.stubEnv('NODE_ENV', environment)
    const node = await createNode({ rules: quota, cluster: false, ...options() })
    expect(node.readiness().ready).toBe(true)
    await node.close()
  })
})

describe('a node that no other server can find', () => {
  async function linesOf(environment: string, options: Partial<NodeOptions>) {
    vi.stubEnv('NODE_ENV', environment)
    const written = vi.spyOn(console, 'error').mockImplementation(() => undefined)
    await (await createNode({ rules, ...options })).close()
    return written.mock.calls.map(([line]) => JSON.parse(line))
  }

  test.each<Partial<NodeOptions>>([{}, { cluster: { seeds: undefined, secret } }])(
    'warns on standard error in production, with %j',
    async (options) => {
      const msg = expect.stringMatching(/counts alone.* full limit.*cluster.seeds.*cluster: false/)
      expect(await linesOf('production', options)).toMatchObject([{ event: 'lone_node', msg }])
    },
  )

  test('warns in the logger of the application, and on standard error if that throws', async () => {
    const log = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
    expect(await linesOf('production', { log })).toEqual([])
    expect(log.warn).toHaveBeenCalledExactlyOnceWith({ event: 'lone_node' }, expect.any(String))
    expect(log.info).not.toHaveBeenCalled()
    log.warn.mockImplementation(() => expect.unreachable())
    expect(await linesOf('production', { log })).toMatchObject([{ event: 'lone_node' }])
  })

  test.each<[string, Partial<NodeOptions>]>([
    ['development', {}],
    ['production', { cluster: false }],
    ['production', { mode: 'off' }],
  ])('is silent in %s with %j', async (environment, options) => {
    expect(await linesOf(environment, options)).toEqual([])
  })
})
