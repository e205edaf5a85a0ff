import { expect, test } from 'vitest'
import { packedWeir, runIn } from '../../applications/install.ts'
import { nodesToClose } from '../../support/in-process/nodes-to-close.ts'
import { PATIENCE_MS } from '../../support/patience.ts'
import { folderOfTest } from '../../support/temporary-folder.ts'

const nodes = nodesToClose()
const RULES = [{ name: 'limits', limits: 'unlimited', limits_from_request: true }] as const

const SPEC = `const { createClient } = require('weir/client')
const { WeirStore } = require('weir/express-rate-limit')
const { WeirThrottlerStorage } = require('weir/nestjs-throttler')

test('counts', async () => {
  const options = { url: process.env.WEIR_URL, onFailure: 'closed', deadlineMs: ${PATIENCE_MS} }
  const client = createClient(options)
  const store = new WeirStore({ client })
  store.init({ windowMs: 60000 })
  expect(await store.increment('ann')).toMatchObject({ totalHits: 1 })
  const storage = new WeirThrottlerStorage(options)
  expect(await storage.increment('ann', 60000, 5, 60000, 'default')).toMatchObject({ totalHits: 1 })
  await Promise.all([client.close(), storage.onApplicationShutdown()])
})
`

// New projects of NestJS test with Jest, whose `require` cannot load ES modules.
test.for([29, 30])('Jest %d runs the stores', { timeout: 600_000 }, async (version) => {
  const { folder, write } = folderOfTest()
  write('package.json', '{}')
  write('stores.spec.js', SPEC)
  const packages = [`jest@${version}`, await packedWeir()]
  await runIn(folder, ['npm', 'install', '--no-audit', '--no-fund', ...packages])
  const node = await nodes.create({ rules: RULES })
  const variables = { WEIR_URL: await node.listen('127.0.0.1:0') }
  const jest = ['node_modules/.bin/jest', '--json', '--cacheDirectory', 'cache']
  expect(JSON.parse(await runIn(folder, jest, variables))).toMatchObject({ numPassedTests: 1 })
})
