import { describe, expect, test } from 'vitest'
import { clientWithoutNode, openClient, startServers } from '../../support/http/test-servers.ts'
import { apps, statuses } from './apps.ts'
import { startGuarded } from './every-guard.ts'
import { collectWarnings } from './warnings.ts'

// The cases that all languages share are in scenarios.slow.test.ts.

const warnings = collectWarnings()

describe.each(apps)('%s', (_framework, start) => {
  test('onFailure decides the requests of a renamed rule, and the log names it', async () => {
    const client = openClient((await startServers()).url, { onFailure: 'open' })
    expect(await statuses(await start({ client, rule: 'old' }), 20)).toEqual(Array(20).fill(200))
    expect(client.failureCount).toBe(20)
    expect(await warnings.read()).toEqual([
      expect.stringContaining('fails open for the rule "old"'),
    ])
  })

  test.each([
    ['open', 200],
    ['closed', 503],
  ] as const)('a node in the process fails %s for an unknown rule', async (onFailure, status) => {
    const url = await start({ node: (await startServers()).library, rule: 'old', onFailure })
    expect(await statuses(url, 2)).toEqual([status, status])
    expect(await warnings.read()).toEqual([
      expect.stringContaining(`fails ${onFailure} for the rule "old"`),
    ])
  })

  test.each(['client', 'node'])(
    'with a %s, a visitor who adds an unknown step or limits is still limited',
    async (kind) => {
      const { url, library: node } = await startServers()
      const app = await start({
        ...(kind === 'node' ? { node } : { client: openClient(url) }),
        onFailure: 'open',
        onMissingKey: 'skip',
        all: [
          { rule: 'per-user', limits: ({ headers }) => (headers.plan ? 'unlimited' : undefined) },
          { rule: 'old', key: ({ headers }) => headers.team?.toString() },
        ],
      })
      expect(await statuses(app, 4, { team: 'a', plan: 'pro' })).toEqual([200, 200, 200, 429])
    },
  )
})

test.for(['Express 5', 'Fastify', 'weir/fetch'] as const)(
  'in %s, a closed limit of an open client logs only that it refuses',
  async (guard) => {
    const client = await clientWithoutNode({ onFailure: 'open' })
    const app = await startGuarded(guard, [{ client, rule: 'login', onFailure: 'closed' }])
    expect((await app.send({})).status).toBe(503)
    expect([...(await warnings.read()), ...app.logged()]).toEqual([
      expect.stringContaining('Weir fails closed'),
    ])
  },
)
