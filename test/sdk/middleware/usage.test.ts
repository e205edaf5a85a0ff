import { describe, expect, test } from 'vitest'
import { answerOf, rateLimit } from '../../../src/sdk/middleware/express.ts'
import { rateLimit as plugin } from '../../../src/sdk/middleware/fastify.ts'
import { openClient, serveHttp } from '../../support/http/test-servers.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { createFastify, serveFastify } from './apps.ts'

const nodes = nodesToClose()
const RULES = [
  { name: 'rate', limits: [{ rate: '50/d' }] },
  { name: 'quota', limits: [{ rate: '100/year' }] },
]

describe.for([
  ['Fastify', 'client'],
  ['Fastify', 'node'],
  ['Express', 'client'],
  ['Express', 'node'],
] as const)('%s with a %s', ([framework, source]) => {
  async function usedAfterTwoRequests(options: object): Promise<string> {
    const node = await nodes.create({ rules: RULES })
    const limiter =
      source === 'node'
        ? { node: node.client }
        : { client: openClient(await node.listen('127.0.0.1:0')) }
    const limit = { ...limiter, key: () => 'ann', ...options } as never
    const usedBy = (request: object) =>
      `${answerOf(request)?.usage?.map(({ rate, used }) => `${used} of ${rate}`)}`
    const app = createFastify().register(plugin, limit).get('/', usedBy)
    const url = await (framework === 'Fastify'
      ? serveFastify(app)
      : serveHttp((request, response) => {
          rateLimit(limit)(request, response, () => response.end(usedBy(request)))
        }))
    await (await fetch(url)).text()
    return (await fetch(url)).text()
  }

  test.each([
    [{ rule: 'quota' }, 'undefined'],
    [{ rule: 'quota', usage: true }, '2 of 100/year'],
    [{ rule: 'quota', usage: true, count: 'successful', maxWaitMs: 100 }, '2 of 100/year'],
    [{ all: [{ rule: 'rate' }, { rule: 'quota' }], usage: true }, '2 of 50/d,2 of 100/year'],
  ])('gives the handler the usage with %o', async (options, expected) => {
    expect(await usedAfterTwoRequests(options)).toBe(expected)
  })
})
