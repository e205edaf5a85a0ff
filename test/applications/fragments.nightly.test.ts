import { createServer } from 'node:http'
import { join } from 'node:path'
import express from 'express'
import { rateLimit as expressRateLimit } from 'express-rate-limit'
import { expect, onTestFinished, test } from 'vitest'
import { parse } from 'yaml'
import { createClient } from '../../src/sdk/client/index.ts'
import { rateLimit } from '../../src/sdk/middleware/express.ts'
import { installPython, noPython, PYTHON_PACKAGE, pythonWith } from '../clients/python-package.ts'
import { fetchJson } from '../support/http/json-requests.ts'
import { listenLocally } from '../support/http/test-servers.ts'
import { nodesToClose } from '../support/in-process/nodes-to-close.ts'
import { example } from '../support/manual/page-examples.ts'
import { PATIENCE_MS } from '../support/patience.ts'
import { folderOfTest } from '../support/temporary-folder.ts'
import { runIn } from './install.ts'

// The examples that are only a part of a program. Each test is the rest of it.

const nodes = nodesToClose()

function runWith(variables: Readonly<Record<string, unknown>>, code: string): Promise<void> {
  const run = new Function(...Object.keys(variables), `return (async () => {\n${code}})()`)
  return run(...Object.values(variables))
}

test('the middleware before another limiter compares the decisions of both', async () => {
  const page = 'docs/tasks/migration.md'
  const rules = parse(example(page, 'yaml', 'mode: shadow'))
  const node = await nodes.create({ rules })
  const url = await node.listen('127.0.0.1:0')
  const client = createClient({ url, onFailure: 'open', deadlineMs: PATIENCE_MS })
  onTestFinished(() => client.close())
  const app = express()
  const presentLimiter = expressRateLimit({ windowMs: 3_600_000, limit: 2 })
  await runWith({ app, client, rateLimit, presentLimiter }, example(page, 'js'))
  app.get('/', (_request, response) => void response.send('hello'))
  const port = await listenLocally(createServer(app))

  for (const status of [200, 200, 429]) {
    expect((await fetch(`http://127.0.0.1:${port}/`)).status).toBe(status)
  }
  const admin = await node.listenAdmin('127.0.0.1:0')
  await expect
    .poll(() => fetchJson(`${admin}/api/v1/comparison`))
    .toMatchObject({ rules: [{ rule: 'per-user', bothAllow: 2, onlyOtherDenies: 1 }] })
})

test('two rules give one verdict, and the real cost replaces the estimate', async () => {
  const rules = [
    { name: 'per-user', limits: [{ rate: '5/month' }] },
    { name: 'tokens', limits: [{ rate: '4100/month' }] },
  ]
  const node = await nodes.create({ rules })
  const url = await node.listen('127.0.0.1:0')
  const client = createClient({ url, onFailure: 'closed', deadlineMs: PATIENCE_MS })
  onTestFinished(() => client.close())
  const app = express()
  await runWith({ app, client, rateLimit }, example('docs/applications/node.md', 'js', 'all:'))
  app.get('/', (_request, response) => {
    response.locals.tokensUsed = 200
    response.send('hello')
  })
  const port = await listenLocally(createServer(app))
  const headers = { 'x-api-key': 'ada', 'x-team': 'red' }
  const send = async () => (await fetch(`http://127.0.0.1:${port}/`, { headers })).status
  const stateOf = (rule: string, key: string) => node.check({ rule, key, cost: 0 })

  expect(await send()).toBe(200)
  await expect.poll(() => stateOf('tokens', 'red')).toMatchObject({ remaining: 3_900 })
  expect(await send()).toBe(429)
  expect(await stateOf('per-user', 'ada')).toMatchObject({ remaining: 4 })
})

test('Python checks under a plan, reserves an estimate, and settles the real cost', async ({
  skip,
}) => {
  skip(noPython !== undefined, noPython)
  const { folder } = folderOfTest()
  await installPython(folder, PYTHON_PACKAGE)
  const rules = parse(`
version: 1
tiers: { free: { limits: [{ rate: 1/h }] }, pro: { limits: [{ rate: 2/d }] } }
rules:
  - { name: api, tier: '{descriptor.plan}', tier_default: free }
  - { name: tokens, limits: [{ rate: 10000/month }] }`)
  const node = await nodes.create({ rules })
  const url = await node.listen(`unix:${join(folder, 'weir.sock')}`)
  const page = 'docs/applications/python.md'
  const check = example(page, 'python', '.check(')
  const program = `
import functools, types, weir
Client = functools.partial(weir.Client, deadline_ms=${PATIENCE_MS})
user = "ada"
generate = lambda: types.SimpleNamespace(tokens=100)
${check.repeat(3)}
${example(page, 'python', '.reserve(')}`
  // Only the third check is refused, for about half a day.
  expect(await runIn(folder, [...pythonWith(folder), '-c', program], { WEIR_URL: url })).toMatch(
    /^Try again in 4\d{4} s\n$/,
  )
  expect(await node.check({ rule: 'tokens', key: 'ada', cost: 0 })).toMatchObject({
    remaining: 9_900,
  })
})
